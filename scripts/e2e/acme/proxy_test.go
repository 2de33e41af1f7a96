package acme

import (
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// order is a request for a certificate.
type order struct{ Name, Replaces string }

// acmeProxy is a proxy for the issuer that simulates what pebble can't.
type acmeProxy struct {
	t    *testing.T
	next http.Handler

	// noRenewalInfo disables ARI, as pebble asks to renew certificates with less than two days of
	// validity at any time. Set it before the nodes start.
	noRenewalInfo bool

	mu     sync.Mutex
	limits map[string]string // error details by domain
	orders []order
}

// addProxy puts a proxy in front of the issuer. Nodes that start later use it.
func (i *issuer) addProxy() *acmeProxy {
	i.t.Helper()
	target, err := url.Parse(i.Directory)
	require.NoError(i.t, err)
	p := &acmeProxy{t: i.t, limits: make(map[string]string), next: &httputil.ReverseProxy{
		Transport: managementClient.Transport,
		Rewrite: func(r *httputil.ProxyRequest) { // keeps the host, because clients sign it
			r.Out.URL.Scheme, r.Out.URL.Host = target.Scheme, target.Host
		},
	}}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(i.t, err)
	server := &http.Server{Handler: p}
	go server.Serve(tls.NewListener(listener, i.authority.ServerConfig("localhost")))
	i.t.Cleanup(func() { server.Close() })
	i.Directory = "https://localhost:" + port(i.t, listener.Addr().String()) + "/dir"
	return p
}

// rateLimit rejects further orders for a name.
func (p *acmeProxy) rateLimit(name, detail string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limits[name] = detail
}

// distinctOrders returns all orders without repetitions, which clients send to try another
// challenge.
func (p *acmeProxy) distinctOrders() []order {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Compact(slices.Clone(p.orders))
}

func (p *acmeProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Path == "/order-plz":
		body, err := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if detail := p.recordOrder(body); detail != "" && err == nil {
			w.Header().Set("Content-Type", "application/problem+json")
			w.Header().Set("Retry-After", "3600")
			w.WriteHeader(http.StatusTooManyRequests)
			json.NewEncoder(w).Encode(map[string]any{"type": "urn:ietf:params:acme:error:rateLimited", "status": 429, "detail": detail})
			return
		}
	case r.URL.Path == "/dir" && p.noRenewalInfo:
		answer := &responseBuffer{ResponseWriter: w}
		p.next.ServeHTTP(answer, r)
		var directory map[string]any
		assert.NoError(p.t, json.Unmarshal(answer.body.Bytes(), &directory))
		delete(directory, "renewalInfo")
		w.Header().Del("Content-Length")
		json.NewEncoder(w).Encode(directory)
		return
	}
	p.next.ServeHTTP(w, r)
}

// recordOrder records an order and returns the error detail if the name is rate limited.
func (p *acmeProxy) recordOrder(body []byte) (detail string) {
	var signed struct{ Payload string }
	var in struct {
		Identifiers []struct{ Value string }
		Replaces    string
	}
	err := json.Unmarshal(body, &signed)
	payload, decodeErr := base64.RawURLEncoding.DecodeString(signed.Payload)
	err = errors.Join(err, decodeErr, json.Unmarshal(payload, &in))
	if !assert.NoError(p.t, err, "decoding the order %s", body) {
		return ""
	}
	if !assert.Len(p.t, in.Identifiers, 1, "names in the order") {
		return ""
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.orders = append(p.orders, order{in.Identifiers[0].Value, in.Replaces})
	return p.limits[in.Identifiers[0].Value]
}

// responseBuffer keeps the body instead of sending it.
type responseBuffer struct {
	http.ResponseWriter
	body bytes.Buffer
}

func (r *responseBuffer) WriteHeader(int)             {}
func (r *responseBuffer) Write(b []byte) (int, error) { return r.body.Write(b) }
