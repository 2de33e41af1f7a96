package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// madeUpFigures leaves out the test's own downloads.
const madeUpFigures = `SELECT package, company, count(*) FROM downloads WHERE version IS DISTINCT FROM '7.7' GROUP BY ALL ORDER BY ALL`

func TestClusterSurvivesTheLossOfItsLeader(t *testing.T) {
	o := clusterOptions(t)
	c := startCluster(t, o)
	c.awaitText("Ctrl-C")

	leader, survivor := c.awaitComplete(), "ap1"
	if leader == survivor {
		survivor = "us1"
	}
	figures := c.awaitOutput("eu1", "hello-cli", "sql", madeUpFigures)

	t.Log("another node does the work of the killed leader")
	c.kill(leader)
	c.download(survivor)
	if got := c.awaitOutput(survivor, "", "sql", madeUpFigures); got != figures {
		t.Errorf("%s has the figures\n%s\nwant\n%s", survivor, got, figures)
	}
	c.addOrganization(survivor, "added-later")
	c.awaitSignIn(survivor)

	t.Log("the killed node returns on its ports, and catches up")
	fmt.Fprintln(c.stdin)
	c.awaitText(leader + " is starting again")
	c.awaitComplete()
	c.awaitOutput(leader, "added-later", "export")
	c.awaitOutput(leader, "7.7", "sql", "SELECT DISTINCT version FROM downloads")
	c.download(leader)

	t.Log("a second demo leaves the running one alone")
	err := runCluster(t.Context(), &o, strings.NewReader(""), io.Discard)
	assert.ErrorContains(t, err, "already", "a second demo must report the running node")
	c.interrupt()

	t.Log("the next run works, even on other ports")
	o.port = freeClusterPort(t, o.port+len(regions))
	c = startCluster(t, o)
	c.awaitText("Ctrl-C")
	c.download(leader)
	if got := c.awaitOutput(leader, "", "sql", madeUpFigures); got != figures {
		t.Errorf("the next run has the figures\n%s\nwant\n%s", got, figures)
	}
	c.interrupt()
}

func TestInterruptedImportLeavesNoNode(t *testing.T) {
	c := startCluster(t, clusterOptions(t))
	c.awaitOutput("eu1", "", "status")
	c.interrupt()
}

func TestFailedNodeShowsItsLog(t *testing.T) {
	o := clusterOptions(t)
	o.tallygate = filepath.Join(t.TempDir(), "failing")
	require.NoError(t, os.WriteFile(o.tallygate, []byte("#!/bin/sh\necho the disk is full\nexit 1\n"), 0o700))

	err := runCluster(t.Context(), &o, strings.NewReader(""), io.Discard)
	assert.ErrorContains(t, err, "the disk is full", "the error must quote the node's log")
}

func TestRefusedOptionsNameARemedy(t *testing.T) {
	for remedy, o := range map[string]options{
		"NODES=1 or NODES=3": {nodes: 2},
		"leave DATA out":     {nodes: 3, dataDir: ".demo"},
	} {
		assert.ErrorContains(t, o.chooseDirectory(), remedy, "%+v", o)
	}
}

func TestClusterAvoidsADefaultPortInUse(t *testing.T) {
	o := &options{address: "127.0.0.1"}
	taken := o.addressesFrom(defaultPort + 2).nats
	if listener, err := net.Listen("tcp", taken); err == nil { // otherwise another program has it
		defer listener.Close()
	}

	all, err := o.clusterPorts()
	require.NoError(t, err)
	assert.NotEqual(t, taken, all[2].nats, "the third node's NATS port must avoid the port in use")
}

func clusterOptions(t *testing.T) options {
	t.Helper()
	// These ports lie between the range that harness.FreeAddress uses and the system's ephemeral ports.
	port := freeClusterPort(t, 30_000+os.Getpid()%40*50)
	return options{tallygate: harness.Binary(), dataDir: t.TempDir(), makeUp: true, sparse: true, address: "127.0.0.1", port: port}
}

func freeClusterPort(t *testing.T, from int) int {
	t.Helper()
	o := &options{address: "127.0.0.1"}
	for port := from; port < from+700; port += 50 {
		if _, err := o.clusterPortsFrom(port); err == nil {
			return port
		}
	}
	t.Fatal("no free ports")
	return 0
}

// runningCluster is a demo of three. Like a user, it knows their addresses and processes only from the demo's output.
type runningCluster struct {
	t       *testing.T
	options options
	stdin   io.Writer
	stdout  harness.Log
	cancel  func()
	ended   chan struct{}
}

func startCluster(t *testing.T, o options) *runningCluster {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	reader, writer := io.Pipe()
	c := &runningCluster{t: t, options: o, stdin: writer, cancel: cancel, ended: make(chan struct{})}

	go func() {
		defer close(c.ended)
		defer reader.Close()
		if err := runCluster(ctx, &o, reader, &c.stdout); err != nil {
			t.Errorf("the demo failed: %v", err)
		}
	}()

	t.Cleanup(func() {
		<-c.ended
		if t.Failed() {
			c.printLogs()
		}
	})
	return c
}

func (c *runningCluster) printLogs() {
	c.t.Logf("the demo printed:\n%s", &c.stdout)
	files, _ := filepath.Glob(filepath.Join(c.options.dataDir, "*.log"))
	for _, file := range files {
		log, _ := os.ReadFile(file)
		c.t.Logf("%s:\n%s", file, log)
	}
}

// interrupt does what Ctrl-C does, and checks that no process with the demo's directory remains.
func (c *runningCluster) interrupt() {
	c.t.Helper()
	c.cancel()
	<-c.ended

	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		args, _ := os.ReadFile(file)
		if strings.Contains(string(args), c.options.dataDir) {
			c.t.Errorf("a process remains: %q", args)
		}
	}
}

func (c *runningCluster) awaitText(want string) {
	c.t.Helper()
	harness.WaitUpTo(c.t, startTimeout+joinTimeout, "the demo to print "+want, func() error {
		select {
		case <-c.ended:
			c.t.Fatal("the demo has ended")
		default:
		}

		if !strings.Contains(c.stdout.String(), want) {
			return errors.New("it hasn't yet")
		}
		return nil
	})
}

func (c *runningCluster) member(name string) *member {
	return newMember(c.options, strings.TrimSuffix(name, "1"))
}

// awaitOutput repeats a command on a node until it succeeds, and its output contains want.
func (c *runningCluster) awaitOutput(name, want string, args ...string) (output string) {
	c.t.Helper()
	harness.WaitFor(c.t, fmt.Sprintf("%q on %s", args, name), func() (err error) {
		output, err = c.member(name).command(c.t.Context(), args...)
		if err == nil && !strings.Contains(output, want) {
			return fmt.Errorf("got %q, want %q in it", output, want)
		}
		return err
	})
	return output
}

// awaitComplete waits until all nodes vote and have all events, and returns the name of the leader.
func (c *runningCluster) awaitComplete() string {
	c.t.Helper()
	observer := &cluster{options: &c.options, stdout: io.Discard}
	for _, region := range regions {
		observer.members = append(observer.members, newMember(c.options, region))
	}

	leader, err := observer.waitComplete(c.t.Context())
	require.NoError(c.t, err)
	return leader.name
}

// row returns what the welcome text says about a node.
func (c *runningCluster) row(name string) (gateway string, pid int) {
	c.t.Helper()
	match := regexp.MustCompile(name + ` +\w+ +(http://\S+) .* kill -9 (\d+)`).FindStringSubmatch(c.stdout.String())
	if match == nil {
		c.t.Fatalf("the welcome text has no row for %s", name)
	}
	pid, _ = strconv.Atoi(match[2])
	return match[1], pid
}

func (c *runningCluster) kill(name string) {
	c.t.Helper()
	_, pid := c.row(name)
	require.NoError(c.t, syscall.Kill(pid, syscall.SIGKILL))
	c.awaitText(name + " has stopped")
}

func (c *runningCluster) download(name string) {
	c.t.Helper()
	gateway, _ := c.row(name)
	if status, _ := get(c.t, gateway+"/dl/7.7/linux.tgz"); status != http.StatusOK {
		c.t.Errorf("download from %s: status %d", name, status)
	}
}

// addOrganization uses a catalog file, which can be applied again if an election interrupts the change.
func (c *runningCluster) addOrganization(name, organization string) {
	c.t.Helper()
	file := filepath.Join(c.t.TempDir(), "catalog.yaml")
	require.NoError(c.t, os.WriteFile(file, []byte("organizations:\n  - name: "+organization+"\n"), 0o600))
	c.awaitOutput(name, "", "apply", "-f", file)
}

// awaitSignIn signs in on a node, and opens its Cluster page. On a slow disk, an election can interrupt an attempt.
func (c *runningCluster) awaitSignIn(name string) {
	c.t.Helper()
	harness.WaitFor(c.t, "the Cluster page of "+name, func() error {
		p := signInWith(c.t, firstLine(c.awaitOutput(name, "", "user", "sign-in-link")))
		page := text(p.open("/cluster"), "main")
		if !strings.Contains(page, name) {
			return fmt.Errorf("got %q", page)
		}
		return nil
	})
}
