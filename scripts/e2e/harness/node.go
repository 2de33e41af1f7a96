package harness

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// NodeOptions configures a node. The zero value is a node on loopback addresses with an empty data
// directory.
type NodeOptions struct {
	Dir  string   // data directory; default: a new one
	Args []string // added to the default arguments; a later flag overrides an earlier one
	Env  []string // added to the test's environment
	Host *Host    // default: the test's own namespaces

	// ClockAhead is the offset of the node's wall clock from its first instruction on. File times
	// aren't affected.
	ClockAhead time.Duration

	Systemd *Systemd // holds the listeners that the node stores; may be nil

	Binary string // default: the binary under test

	LogFile string // if set, the output is also appended to this file, and a failed test doesn't repeat it
}

// Node is a `tallygate run` process.
type Node struct {
	Dir        string
	Gateway    string // host:port
	GatewayTLS string // host:port; empty if disabled
	Admin      string // host:port

	t       *testing.T
	opts    NodeOptions
	process *Process
	paused  bool
}

// StartNode starts a node with an empty data directory and waits until it responds.
func StartNode(t *testing.T, args ...string) *Node {
	t.Helper()
	return StartNodeWith(t, NodeOptions{Args: args})
}

// StartNodeWith starts a node and waits until it responds.
func StartNodeWith(t *testing.T, opts NodeOptions) *Node {
	t.Helper()
	if opts.Dir == "" {
		opts.Dir = t.TempDir()
	}
	n := &Node{t: t, Dir: opts.Dir, opts: opts}
	n.Start()
	return n
}

// Start starts the node, or restarts it with the same data directory after [Node.Stop] or [Node.Kill].
func (n *Node) Start() {
	n.t.Helper()
	require.NoError(n.t, n.TryStart())
}

// TryStart is [Node.Start] for a node that may exit, because its cluster refuses it.
func (n *Node) TryStart() error {
	n.t.Helper()
	cmd := n.opts.command()
	begin := cmd.Start
	if n.opts.ClockAhead != 0 {
		needsClockCode(n.t)
		begin = func() error { return startWithClock(cmd, n.opts.binary(), clockOffset{by: n.opts.ClockAhead}) }
	}
	n.process = startProcess(n.t, "the node in "+n.Dir, cmd, n.opts.LogFile, begin)

	var status struct {
		Gateway    string
		GatewayTLS string `json:"gateway_tls"`
		Admin      string
	}
	for deadline := time.Now().Add(Patience); ; time.Sleep(20 * time.Millisecond) {
		err := n.Call(http.MethodGet, "/v1/status", nil, &status)
		switch {
		case err == nil:
			n.Gateway, n.GatewayTLS, n.Admin = status.Gateway, status.GatewayTLS, status.Admin
			return nil
		case !n.Running():
			return fmt.Errorf("the node in %s exited:\n%s", n.Dir, n.Log())
		case time.Now().After(deadline):
			return fmt.Errorf("the node in %s doesn't respond on its socket: %w", n.Dir, err)
		}
	}
}

func (o NodeOptions) binary() string {
	if o.Binary == "" {
		return Binary()
	}
	return o.Binary
}

func (o NodeOptions) command() *exec.Cmd {
	flags := append([]string{
		"--data-dir", o.Dir, "--gateway-listen", "127.0.0.1:0", "--admin-listen", "127.0.0.1:0",
		"--gossip-listen", "127.0.0.1:0", "--cluster-listen", "127.0.0.1:0", "--nats-listen", "127.0.0.1:0",
		"--allow-private-origins",
	}, o.Args...)
	args := append([]string{o.binary(), "run"}, withoutOverridden(flags)...)
	if o.Systemd != nil {
		args = withListenPID(args)
	}

	cmd := o.Host.command(context.Background(), args...)
	// No server listens on port 1, so domain checks don't leave this machine.
	cmd.Env = append(append(os.Environ(), "TALLYGATE_DNS_RESOLVER=127.0.0.1:1", "TALLYGATE_PUBLIC_COUNTS=false"), o.Env...)
	if o.Systemd != nil {
		o.Systemd.passTo(cmd)
	}
	return cmd
}

// ExpectRefusal starts a node that must exit with an error on its own, and returns its output.
func ExpectRefusal(t *testing.T, opts NodeOptions) string {
	t.Helper()
	if opts.Dir == "" {
		opts.Dir = t.TempDir()
	}
	p := StartProcess(t, "a node that should be refused", opts.command())
	p.AwaitExit(1, 2)
	return p.Log.String()
}

// AwaitExit waits until the node exits on its own, with one of these codes.
func (n *Node) AwaitExit(codes ...int) {
	n.t.Helper()
	n.process.AwaitExit(codes...)
}

// Options returns the options of the node.
func (n *Node) Options() NodeOptions { return n.opts }

// ChangeOptions changes the options for the next start.
func (n *Node) ChangeOptions(change func(*NodeOptions)) { change(&n.opts) }

// OpenFiles returns the number of the node's open files and connections.
func (n *Node) OpenFiles() int {
	n.t.Helper()
	all, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.process.cmd.Process.Pid))
	require.NoError(n.t, err)
	return len(all)
}

// Stop ends the node with SIGTERM and waits until it has exited.
func (n *Node) Stop() {
	n.t.Helper()
	if code := n.process.Stop(); code != 0 {
		n.t.Fatalf("the node exited with %d:\n%s", code, n.process.Log)
	}
}

// Kill ends the node with SIGKILL, even if it is paused.
func (n *Node) Kill() {
	n.process.Kill()
	n.paused = false
}

// Running reports whether the node's process is running, and not paused.
func (n *Node) Running() bool { return !n.process.hasExited() && !n.paused }

// Pause stops the node's process with SIGSTOP, like a machine that hangs.
func (n *Node) Pause() {
	n.process.signal(syscall.SIGSTOP)
	n.paused = true
}

// Resume continues a paused process. It does nothing if the process isn't paused.
func (n *Node) Resume() {
	if n.paused {
		n.paused = false
		n.process.signal(syscall.SIGCONT)
	}
}

// PeakMemory returns the node's highest resident memory since its start, in bytes. It doesn't work
// for nodes on a [Host].
func (n *Node) PeakMemory() int64 { return n.process.PeakMemory() }

// Log returns the node's output since its last start.
func (n *Node) Log() string { return n.process.Log.String() }

// Try runs a command of the product against the node and returns its standard output.
func (n *Node) Try(args ...string) (string, error) { return n.TryWithInput("", args...) }

// TryWithInput is [Node.Try] with standard input.
func (n *Node) TryWithInput(stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, binaryFor(args), append(args, "--data-dir", n.Dir)...)
	cmd.Stdin = strings.NewReader(stdin)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		return stdout.String(), fmt.Errorf("tallygate %s: %w\n%s", strings.Join(args, " "), err, stderr.String())
	}
	return stdout.String(), nil
}

// Call sends a request to the node's socket, as its commands do, and decodes the response. It takes
// a hundredth of a command's CPU time, so use it for polling.
func (n *Node) Call(method, path string, in, answer any) error {
	data, err := n.Fetch(method, path, in)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, answer)
}

// Fetch is [Node.Call] for a response of any format.
func (n *Node) Fetch(method, path string, in any) ([]byte, error) {
	body, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequest(method, "http://node"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	client := &http.Client{Timeout: Patience, Transport: n.Socket()}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 != 2 || resp.Trailer.Get("Tallygate-Truncated") != "" {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, resp.Status, data)
	}
	return data, nil
}

// Socket returns a transport that sends all requests to the node's socket.
func (n *Node) Socket() *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(n.Dir, "admin.sock"))
		},
		DisableKeepAlives: true,
	}
}

// Run is [Node.Try] for a command that must succeed.
func (n *Node) Run(args ...string) string {
	n.t.Helper()
	out, err := n.Try(args...)
	require.NoError(n.t, err)
	return out
}

// Catalog returns the exported catalog without its first line. That line has the version, which may
// still change while the leader stores secrets.
func (n *Node) Catalog() string {
	n.t.Helper()
	_, text, _ := strings.Cut(n.Run("export"), "\n")
	return text
}

// Apply applies a catalog file.
func (n *Node) Apply(catalog string) {
	n.t.Helper()
	if out, err := n.TryWithInput(catalog, "apply", "-f", "-"); err != nil {
		n.t.Fatalf("%v\n%s", err, out)
	}
}

// SQL runs a query and returns its rows.
func (n *Node) SQL(query string, args ...any) []map[string]any {
	n.t.Helper()
	rows, err := n.TrySQL(fmt.Sprintf(query, args...))
	require.NoError(n.t, err)
	return rows
}

// TrySQL is [Node.SQL] for a query that may fail.
func (n *Node) TrySQL(query string) ([]map[string]any, error) {
	var rows []map[string]any
	err := n.Call(http.MethodPost, "/v1/sql", map[string]string{"query": query, "format": "json"}, &rows)
	return rows, err
}

// Count runs a query that returns a single number.
func (n *Node) Count(query string, args ...any) int {
	n.t.Helper()
	rows := n.SQL(query, args...)
	require.Len(n.t, rows, 1, "%s must return a single number", query)
	require.Len(n.t, rows[0], 1, "%s must return a single number", query)

	for _, v := range rows[0] {
		f, ok := v.(float64)
		if !ok {
			n.t.Fatalf("%s: got %v, want a number", query, v)
		}
		return int(f)
	}
	return 0
}

// AwaitEvents waits until all recorded events are stored. Call it before checking that a count
// didn't change.
func (n *Node) AwaitEvents() {
	n.t.Helper()
	WaitFor(n.t, "recorded events to be stored", func() error {
		var s struct {
			Recording struct {
				Recorder struct{ Waiting int }
				Spool    struct{ Pending int }
			}
		}
		if err := n.Call(http.MethodGet, "/v1/status", nil, &s); err != nil {
			return err
		}
		if s.Recording.Recorder.Waiting > 0 || s.Recording.Spool.Pending > 0 {
			return fmt.Errorf("not stored yet: %+v", s.Recording)
		}
		return nil
	})
}

// Get sends a request to the gateway for a host. It doesn't follow redirects.
func (n *Node) Get(method, host, path string, headers ...string) *http.Response {
	n.t.Helper()
	return n.do("http://"+n.Gateway+path, method, host, headers...)
}

// GetAdmin sends a GET request to the admin listener.
func (n *Node) GetAdmin(path string) (status int, body string) {
	n.t.Helper()
	resp := n.do("http://"+n.Admin+path, http.MethodGet, "")
	data, err := io.ReadAll(resp.Body)
	require.NoError(n.t, err)
	return resp.StatusCode, string(data)
}

func (n *Node) do(url, method, host string, headers ...string) *http.Response {
	n.t.Helper()
	req, err := http.NewRequest(method, url, nil)
	require.NoError(n.t, err)
	req.Host = host
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	resp, err := noRedirects.Do(req)
	require.NoError(n.t, err)
	body, err := io.ReadAll(resp.Body)
	resp.Body.Close()
	require.NoError(n.t, err)
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp
}

var noRedirects = &http.Client{
	Timeout:       Patience,
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}
