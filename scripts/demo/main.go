// Command demo starts a node with a small example catalog, for `make run`. It also serves the files
// in that catalog, so that every command that it prints works without a network. Its own
// directory, .demo, also gets a year of made-up requests, through `tallygate import`. With --nodes 3, two
// more nodes join the first one.
//
//	demo [--tallygate FILE] [--nodes 3 | --data-dir DIR] [--address ADDR] [--port PORT]
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/tallygate/tallygate/scripts/sample"
)

type options struct {
	tallygate string
	nodes     int
	dataDir   string
	makeUp    bool // generate made-up events if dataDir doesn't exist yet
	sparse    bool // generate only a few events, for quick tests
	address   string
	port      int // 0: the default ports, or free ones if those are in use
}

func main() {
	o := &options{}
	flag.StringVar(&o.tallygate, "tallygate", "bin/tallygate", "`binary` of the node")
	flag.IntVar(&o.nodes, "nodes", 1, "`number` of nodes: 1, or 3 for a cluster in "+clusterDir)
	flag.StringVar(&o.dataDir, "data-dir", "", "data `directory` of the node; it gets no made-up events (default .demo, which does)")
	flag.StringVar(&o.address, "address", "127.0.0.1", "IP `address` of the gateway")
	flag.IntVar(&o.port, "port", 0, "port of the gateway; the admin pages get the tenth after it (default 8080, or a free one)")
	flag.Parse()

	// Nodes have their own process groups, so they would outlive a closed terminal.
	signals := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	defer stop()

	// If the demo runs as a background job, reading from the terminal would suspend it, and with it the origin server.
	signal.Ignore(syscall.SIGTTIN)

	code, err := 0, o.chooseDirectory()
	switch {
	case err != nil:
	case o.nodes == 1:
		code, err = run(ctx, o, os.Stdout, os.Stderr)
	default:
		err = runCluster(ctx, o, os.Stdin, os.Stdout)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo:", err)
		code = 1
	}
	os.Exit(code)
}

// chooseDirectory validates the number of nodes and, unless a data directory was given, picks the default one. Only the default
// directory gets made-up events, because any other may belong to a real node, now or later.
func (o *options) chooseDirectory() error {
	isCluster := o.nodes == len(regions)
	switch {
	case o.nodes != 1 && !isCluster:
		return fmt.Errorf("the demo can't start %d nodes: use NODES=1 or NODES=3", o.nodes)
	case isCluster && o.dataDir != "":
		return fmt.Errorf("NODES=3 can't use DATA, because the node in %s would no longer have a majority alone: leave DATA out to use %s", o.dataDir, clusterDir)
	case isCluster:
		o.dataDir, o.makeUp = clusterDir, true
	case o.dataDir == "":
		o.dataDir, o.makeUp = ".demo", true
	}
	return nil
}

// run starts the origin and the node, creates the demo at the first start, and waits until the node
// exits. It returns the exit code.
func run(ctx context.Context, o *options, stdout, stderr io.Writer) (code int, err error) {
	n := &node{options: o, log: stderr}
	if _, err := n.status(ctx); err == nil {
		return 1, fmt.Errorf("a node is running on %s already: stop it, or use another directory with make run DATA=DIR", o.dataDir)
	}
	gateway, admin, err := o.ports()
	if err != nil {
		return 1, err
	}

	origin, err := prepare(ctx, n, stdout)
	if err != nil {
		return 1, err
	}
	defer origin.Close()

	if err := n.start(aloneAt(gateway, admin)); err != nil {
		return 1, err
	}
	if err := welcomeAlone(ctx, n, origin.Addr, stdout); err != nil && ctx.Err() == nil {
		n.stop()
		return 1, err
	}

	select {
	case <-ctx.Done():
		n.stop()
	case <-n.ended:
	}
	return n.cmd.ProcessState.ExitCode(), nil
}

// prepare starts the origin and, at the first start, creates the node's directory with made-up events. The caller closes the origin.
func prepare(ctx context.Context, n *node, stdout io.Writer) (*origin, error) {
	addr, applied := readOrigin(n.catalogFile())
	until, makeUp := madeUpUntil(n.dataDir), n.makeUp && isNew(n.dataDir)
	if makeUp {
		until = time.Now()
	}
	origin, err := startOrigin(addr, applied, until)
	if err != nil {
		return nil, err
	}

	if makeUp {
		fmt.Fprintf(stdout, "Making up a year of downloads in %s ...\n", n.dataDir)
		err = createWithEvents(ctx, n, origin.Addr, until)
	}
	if err == nil {
		err = forgetLastRun(n.dataDir)
	}
	if err != nil {
		origin.Close()
		return nil, err
	}
	return origin, nil
}

// welcomeAlone sets up a single node, and prints the welcome text.
func welcomeAlone(ctx context.Context, n *node, origin string, stdout io.Writer) error {
	status, err := setUp(ctx, n, origin)
	if err != nil {
		return err
	}
	link, err := n.signInLink(ctx)
	if err != nil {
		return err
	}

	_, err = io.WriteString(stdout, welcomeText(status, n.options, link, origin))
	return err
}

// setUp waits for the node, applies the catalog if this is the first start, and returns the node's status.
// It applies the catalog only once, to keep the user's changes.
func setUp(ctx context.Context, n *node, origin string) (s status, err error) {
	s, err = n.waitReady(ctx)
	if err != nil {
		return s, err
	}
	if isNew(n.catalogFile()) {
		if err := n.applyCatalog(ctx, origin, false); err != nil {
			return s, err
		}
	}

	// Back up at each start, because the node also warns about a backup that is more than a week old.
	if !madeUpUntil(n.dataDir).IsZero() {
		if err := sample.BackUp(ctx, n.dataDir, n.command); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (n *node) catalogFile() string { return filepath.Join(n.dataDir, "demo-catalog.yaml") }

// applyCatalog applies the demo's catalog. Set madeUp if the packages will get made-up events.
func (n *node) applyCatalog(ctx context.Context, origin string, madeUp bool) error {
	draft := n.catalogFile() + ".new" // renamed once it is applied
	if err := os.WriteFile(draft, demoCatalog(origin, madeUp), 0o600); err != nil {
		return err
	}
	if _, err := n.command(ctx, "apply", "-f", draft); err != nil {
		return err
	}
	return os.Rename(draft, n.catalogFile())
}
