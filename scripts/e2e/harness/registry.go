package harness

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/stretchr/testify/require"
)

// RegistryOptions configures a docker-registry. The zero value is a registry without
// authentication, over plain HTTP on a loopback address.
type RegistryOptions struct {
	Address string // default: a free loopback address
	Cert    string // PEM file; empty: plain HTTP
	Key     string
	Name    string // host name for clients; default: Address
	Scheme  string // for clients; default: https with Cert, otherwise http

	Tokens *TokenServer // nil: no authentication
	Realm  string       // URL of Tokens

	// BlobsURL is where clients are redirected for blobs; empty: no redirects.
	BlobsURL string

	// Transport is used for pushes; default: [http.DefaultTransport].
	Transport http.RoundTripper
}

// Registry is a docker-registry process.
type Registry struct {
	Address string // host:port
	Data    string // data directory: docker/registry/v2/…

	opts    RegistryOptions
	process *Process
}

// Stop ends the registry with SIGKILL.
func (r *Registry) Stop() { r.process.Kill() }

// StartRegistry starts a docker-registry and waits until it accepts connections.
func StartRegistry(t *testing.T, opts RegistryOptions) *Registry {
	t.Helper()
	Needs(t, "docker-registry")
	if opts.Address == "" {
		opts.Address = FreeAddress(t)
	}
	if opts.Scheme == "" {
		opts.Scheme = "http"
		if opts.Cert != "" {
			opts.Scheme = "https"
		}
	}
	if opts.Name == "" {
		opts.Name = opts.Address
	}
	dir := t.TempDir()
	r := &Registry{Address: opts.Address, Data: filepath.Join(dir, "data"), opts: opts}
	var text strings.Builder
	fmt.Fprintf(&text, "version: 0.1\nlog: {level: error, accesslog: {disabled: true}}\nstorage:\n  filesystem: {rootdirectory: %s}\n", r.Data)
	fmt.Fprintf(&text, "http:\n  addr: %s\n  host: %s://%s\n", opts.Address, opts.Scheme, opts.Name)
	if opts.Cert != "" {
		fmt.Fprintf(&text, "  tls: {certificate: %s, key: %s}\n", opts.Cert, opts.Key)
	}
	if opts.Tokens != nil {
		fmt.Fprintf(&text, "auth:\n  token: {realm: '%s', service: e2e, issuer: e2e, rootcertbundle: %s}\n", opts.Realm, opts.Tokens.Bundle)
	}
	if opts.BlobsURL != "" {
		fmt.Fprintf(&text, "middleware:\n  storage:\n    - name: redirect\n      options: {baseurl: '%s'}\n", opts.BlobsURL)
	}
	config := filepath.Join(dir, "config.yml")
	require.NoError(t, os.WriteFile(config, []byte(text.String()), 0o600))
	process := StartProcess(t, "the registry "+opts.Name, exec.Command("docker-registry", "serve", config))
	r.process = process
	WaitFor(t, "the registry", func() error {
		process.Alive()
		conn, err := net.Dial("tcp", opts.Address)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return r
}

// Push uploads an index or an image as user [Pusher] and returns its digest.
func (r *Registry) Push(t *testing.T, repository, tag string, what remote.Taggable) string {
	t.Helper()
	options := []name.Option{name.WithDefaultRegistry("")}
	if r.opts.Scheme == "http" {
		options = append(options, name.Insecure)
	}
	ref, err := name.ParseReference(r.opts.Name+"/"+repository+":"+tag, options...)
	require.NoError(t, err)
	via := r.opts.Transport
	if via == nil {
		via = http.DefaultTransport
	}
	if tokens := r.opts.Tokens; tokens != nil {
		// The client library doesn't use a token server on a loopback address, so set the token
		// directly.
		via = withBearer{via, tokens.Issue(Pusher, repository, "pull", "push")}
	}
	switch what := what.(type) {
	case v1.ImageIndex:
		err = remote.WriteIndex(ref, what, remote.WithTransport(via))
	case v1.Image:
		err = remote.Write(ref, what, remote.WithTransport(via))
	default:
		err = remote.Put(ref, what, remote.WithTransport(via)) // only the manifest
	}
	require.NoError(t, err)
	digest, err := what.(interface{ Digest() (v1.Hash, error) }).Digest()
	require.NoError(t, err)
	return digest.String()
}

// withBearer adds a bearer token to every request.
type withBearer struct {
	http.RoundTripper
	token string
}

func (b withBearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.RoundTripper.RoundTrip(r)
}

var ports atomic.Int32

// FreeAddress returns a free loopback address, for programs that can't report their port or must
// keep it over restarts. The port is below the range that the system assigns, so that no other
// process gets it first.
func FreeAddress(t *testing.T) string {
	t.Helper()
	for range 1000 {
		address := fmt.Sprintf("127.0.0.1:%d", 10_000+(os.Getpid()*50+int(ports.Add(1)))%20_000)
		if l, err := net.Listen("tcp", address); err == nil {
			l.Close()
			return address
		}
	}
	t.Fatal("no free port")
	return ""
}
