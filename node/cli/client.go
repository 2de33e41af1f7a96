package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/config"
)

// remote holds the flags that select a node: the data directory with its socket, or the
// URL of the admin listener and a token.
type remote struct {
	DataDir string `name:"data-dir" default:"${data}" help:"Data directory of a node on this machine, to connect through its admin.sock." placeholder:"DIR"`
	Addr    string `name:"addr" help:"URL of a node's admin listener, to connect over the network instead." placeholder:"URL"`
	Token   string `name:"token" help:"API token for --addr." placeholder:"TOKEN"`

	warnings io.Writer // for warnings of the node; nil: not shown
	changing bool      // the command decides on a change by what it reads, so it needs the leader's catalog
}

// AfterApply is called before the command runs.
func (c *remote) AfterApply(env *environment) error {
	c.warnings = env.stderr
	return nil
}

// errNoNode is returned if no node runs on the data directory.
var errNoNode = errors.New("can't connect to a node")

// tokenRejected returns the error for status 401.
func tokenRejected(token string) error {
	if config.Quoted(token) {
		return errors.New("the node rejected the API token: it " + config.QuotesKept)
	}
	return errors.New("the node rejected the API token: it is invalid, expired or revoked; create a new one with `tallygate token create` on a machine that runs a node")
}

// do sends a request and returns the response, whatever its status. The caller must close its
// body. header consists of names and values.
func (c *remote) do(ctx context.Context, method, path string, query url.Values, body io.Reader, header ...string) (*http.Response, error) {
	client, base, err := c.client()
	if err != nil {
		return nil, err
	}
	target := base + path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return nil, err
	}
	if c.Token != "" {
		req.Header.Set("Authorization", "Bearer "+c.Token)
	}
	req.Header.Set("Prefer", "handling=strict") // reject unknown fields instead of ignoring them
	if c.changing {
		req.Header.Add("Prefer", api.PreferCurrent)
	}
	for i := 0; i+1 < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, c.explain(err)
	}
	if c.Addr != "" {
		if err := proxyError(resp); err != nil {
			resp.Body.Close()
			return nil, err
		}
	}
	return resp, nil
}

// proxyError returns what a response means that a proxy in front of the node has written, or nil for one of the
// node: these are neither web pages nor redirects, and their errors are JSON.
func proxyError(r *http.Response) error {
	kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
	page := kind == "text/html"
	ours := kind == "application/json" || kind == "application/problem+json"
	remedy := ""
	switch code := r.StatusCode; {
	case code == http.StatusRequestEntityTooLarge && !ours:
		remedy = "raise its limit for request bodies (nginx: client_max_body_size 0;), or run the command on a machine with a node, without --addr"
	case code == http.StatusGatewayTimeout && !ours:
		remedy = "raise its time limit for responses (nginx: proxy_read_timeout 1h;), or run the command on a machine with a node, without --addr"
	case code == http.StatusBadGateway && !ours, code == http.StatusServiceUnavailable && page:
		remedy = "it can't reach the node: check that the node is running, and that the proxy sends requests to the address in --admin-listen"
	case code >= 300 && code < 400 && r.Header.Get("Location") != "":
		to, err := r.Location()
		if err != nil {
			return nil
		}
		to.RawQuery, to.Fragment = "", ""
		remedy = "it redirects to " + to.String() + "; use the final URL in --addr, and let requests with a token pass without signing in"
	case page:
		remedy = "let requests below /v1/ and /v2/ pass to the node, or correct --addr"
	default:
		return nil
	}
	return fmt.Errorf("a proxy in front of the node answered %s: %s", r.Status, remedy)
}

// send is like do, but returns an *api.Error if the node rejects the request.
func (c *remote) send(ctx context.Context, method, path string, query url.Values, body io.Reader, header ...string) (*http.Response, error) {
	resp, err := c.do(ctx, method, path, query, body, header...)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < 400 {
		for _, w := range resp.Header["Warning"] {
			if text, err := strconv.Unquote(strings.TrimPrefix(w, "299 - ")); err == nil && c.warnings != nil {
				fmt.Fprintln(c.warnings, "warning:", text)
			}
		}
		return resp, nil
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusUnauthorized {
		return nil, tokenRejected(c.Token)
	}
	data, _ := io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	refused := &api.Error{}
	if json.Unmarshal(data, refused) != nil || refused.Error() == "" {
		return nil, fmt.Errorf("the node returned %s: %s", resp.Status, strings.TrimSpace(string(data)))
	}
	return nil, refused
}

// ask sends in as JSON, if it isn't nil, and decodes the response to out.
func (c *remote) ask(ctx context.Context, method, path string, query url.Values, in, out any) error {
	_, err := c.askIf(ctx, "", method, path, query, in, out)
	return err
}

// askIf is like ask for an object that must still have an ETag, unless that is empty. It returns the
// response's header.
func (c *remote) askIf(ctx context.Context, ifMatch, method, path string, query url.Values, in, out any) (http.Header, error) {
	var body io.Reader
	var header []string
	if in != nil {
		encoded, err := json.Marshal(in)
		if err != nil {
			return nil, err
		}
		body, header = bytes.NewReader(encoded), []string{"Content-Type", "application/json"}
	}
	if ifMatch != "" {
		header = append(header, "If-Match", ifMatch)
	}
	resp, err := c.send(ctx, method, path, query, body, header...)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNoContent {
		return resp.Header, nil
	}
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil {
		return nil, fmt.Errorf("invalid response from the node: %w", err)
	}
	return resp.Header, nil
}

// show copies a response to w.
func (c *remote) show(ctx context.Context, w io.Writer, method, path string, query url.Values, body io.Reader) error {
	resp, err := c.send(ctx, method, path, query, body)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(w, resp.Body)
	return err
}

func (c *remote) client() (*http.Client, string, error) {
	c.Token = strings.TrimSpace(text.SecretVariable(c.Token))
	if c.Addr != "" {
		u, err := url.Parse(c.Addr)
		if err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
			return nil, "", usage("--addr %q: must be a URL, such as https://gate.example.org:8090", c.Addr)
		}
		if c.Token == "" {
			return nil, "", usage("--addr requires --token or TALLYGATE_TOKEN")
		}
		return &http.Client{CheckRedirect: noRedirects}, strings.TrimSuffix(c.Addr, "/"), nil
	}
	socket := filepath.Join(c.DataDir, "admin.sock")
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		},
		DisableKeepAlives: true,
	}
	return &http.Client{Transport: transport, CheckRedirect: noRedirects}, "http://node", nil
}

// noRedirects prevents the token from being sent to another host after a redirect.
func noRedirects(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

func (c *remote) explain(err error) error {
	if c.Addr == "" && errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%s belongs to another user; run this command with sudo, or use --addr and --token", c.DataDir)
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return fmt.Errorf("%s doesn't use TLS; set --addr to the URL of the node's --admin-tls-listen or of a TLS proxy, or use http:// on this machine", c.Addr)
	}
	var op *net.OpError
	if c.Addr == "" && errors.As(err, &op) && op.Op == "dial" {
		return fmt.Errorf("%w at %s; start one with `tallygate run`, or select a running one with --data-dir, or with --addr and --token", errNoNode, filepath.Join(c.DataDir, "admin.sock"))
	}
	return err
}
