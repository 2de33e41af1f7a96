package node

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alecthomas/kong"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/config"
)

const (
	wiredBases  = "dl.example.net,old.example.net"
	wiredHost   = "acme.gateway.dl.example.net"
	firstGossip = "FIRST" // replaced with the gossip address of the first node
)

// world has the nodes of [TestEverySettingHasItsEffect], and the servers that they talk to.
type world struct {
	t     *testing.T
	began time.Time
	log   safeBuffer // of all servers

	first, second *testNode // a cluster
	alone         *testNode // can't record events, because its NATS server has too few peers
	lost          *testNode // other nodes couldn't reach it
	dataDir       string    // of the first node

	url                 string // of an issuer, buckets, a collector of traces and a token server
	private, privateCA  string // host of a registry and a webhook, and the file with its authority
	countries, networks string // URLs of databases
	resolver, mail      string // HOST:PORT

	nats, natsCredentials string // URL, and the file of a user
	natsUser              nkeys.KeyPair
}

func newWorld(t *testing.T) *world {
	w := &world{
		t: t, began: time.Now().UTC().Truncate(time.Second), dataDir: t.TempDir(),
		first: new(testNode), second: new(testNode), alone: new(testNode), lost: new(testNode),
	}
	public := httptest.NewTLSServer(w)
	t.Cleanup(public.Close)
	w.url = public.URL
	w.private, w.privateCA = servePrivately(t, w.ServeHTTP)
	var up *atomic.Bool
	w.countries, up = databaseOrigin(t, map[string]mmdbtype.Map{"9.9.9.0/24": {"country_code": mmdbtype.String("CH")}, "9.9.8.0/24": {"country_code": mmdbtype.String("SE")}})
	up.Store(true)
	w.networks, up = databaseOrigin(t, map[string]mmdbtype.Map{"9.9.9.0/24": {"autonomous_system_number": mmdbtype.Uint32(64500)}})
	up.Store(true)
	w.resolver, w.mail = nameServer(t, up, &w.log), mailServer(t, &w.log)
	w.startNATS(public.TLS.Certificates)
	return w
}

// day returns the start of a day, counted from today.
func (w *world) day(days int) time.Time { return w.began.Truncate(24*time.Hour).AddDate(0, 0, days) }

// file returns the path of a new file, which can be a program.
func (w *world) file(text string) string {
	path := filepath.Join(w.t.TempDir(), "file")
	require.NoError(w.t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

// parseFlags returns the configuration with the defaults of `tallygate run`.
func parseFlags(t *testing.T, flags ...string) *config.Config {
	t.Helper()
	c := new(config.Config)
	_, err := kong.Must(c, kong.KindMapper(reflect.Slice, config.Lists()), kong.KindMapper(reflect.String, config.Paths())).Parse(flags)
	require.NoError(t, err)
	return c
}

// start starts the nodes with their settings, and makes them send messages.
func (w *world) start(wires []wiring) {
	t := w.t
	w.prepare()
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "10")
	for _, n := range []*testNode{w.first, w.second, w.alone, w.lost} {
		flags := []string{"--name=n1", "--data-dir=" + t.TempDir(), "--analytics=" + fmt.Sprint(n == w.first || n == w.second)}
		for _, listener := range []string{"gateway", "admin", "gossip", "cluster", "nats"} {
			flags = append(flags, "--"+listener+"-listen=127.0.0.1:0")
		}
		var variables []string
		for _, row := range wires {
			flag := "--" + row.setting + "=" + row.value
			switch {
			case row.on != n || slices.Contains(flags, flag):
			case row.setting == strings.ToUpper(row.setting):
				t.Setenv(row.setting, row.value)
				variables = append(variables, row.setting)
			case row.value == firstGossip:
				flags = append(flags, "--"+row.setting+"="+w.first.cluster.GossipAddress())
			default:
				flags = append(flags, flag)
			}
		}
		settings, err := parseFlags(t, flags...).Validate()
		require.NoError(t, err)
		*n = *startWith(t, withoutInternet(settings))
		for _, name := range variables {
			t.Setenv(name, "")
		}
	}
	t.Cleanup(func() { _ = w.alone.Stop() }) // it can't save its events
	const subscriptions = "/v1/users/operator/notifications"
	w.first.post(subscriptions, `{"owner": "acme", "channel": "email", "address": "kim@example.org"}`)
	w.alone.post(subscriptions, `{"owner": "orbit", "channel": "email", "address": "kim@example.org"}`)
	webhook := w.first.post(subscriptions, `{"owner": "acme", "channel": "slack", "address": "https://`+w.private+`/webhook"}`)
	w.first.post(subscriptions+"/"+webhook.ID+"/test", "")
}

// prepare gives the first node a catalog and old events, because it exports and archives events when it starts.
func (w *world) prepare() {
	n := startTestNode(w.t, func(c *config.Config) { c.DataDir, c.Name = w.dataDir, "oslo-1" })
	n.apply(`
owner: acme
organizations: [{name: acme}]
packages:
  - {id: p-rocket, name: rocket, type: file, public_counts: ["npm:rocket"], incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}
  - {name: own, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}
  - {name: mirrored, type: file, routes: [{incoming_path: "/mirror/{version}", outgoing_url: "https://origin.example/{version}", mirrors: [{for: [CH], origin: "https://ch.example/{version}"}]}]}
  - {name: py, type: python, repository_url: "https://` + w.private + `/simple/", mirrors: [{for: [CH], origin: "https://` + w.private + `/swiss/"}]}
  - {name: telemetry, type: event, incoming_path: /events}
  - {name: app, type: docker, backend_registry: "` + w.private + `", repository_name: app, serve_with_stored_credentials: true}
`)
	beforeLastMonth := w.day(1-w.began.Day()).AddDate(0, -1, -1)
	for _, day := range []time.Time{w.day(-4), beforeLastMonth} {
		n.must("POST", "/v2/packages/acme/p-rocket/import", `{"$time":"`+day.Format(time.DateOnly)+`"}`)
	}
	n.awaitEvents(2)
	n.propose(
		catalog.Op{Domain: &catalog.Domain{ID: "d-failing", Owner: "acme", Name: "failing.acme.test", State: catalog.Failing}},
		catalog.Op{DomainCheck: &catalog.DomainCheck{ID: "d-failing", Misses: 3, FailingSince: w.began, Next: w.began.Add(time.Hour)}})
	require.NoError(w.t, n.Stop())
}

// ServeHTTP logs a request, and responds just enough for the node to show all its settings.
func (w *world) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // what is missing fails the test
	login := r.Header.Get("Authorization")
	if user, password, ok := r.BasicAuth(); ok {
		login = user + ":" + password
	}
	if r.Header.Get("Content-Type") == "application/x-protobuf" {
		body = nil
	}
	if line := fmt.Sprintf("%s %s as %s %s\n", r.Method, r.URL.Path, login, unwrapJWS(body)); !strings.Contains(w.log.String(), line) {
		fmt.Fprint(&w.log, line)
	}
	out.Header().Set("Content-Type", "application/json")
	out.Header().Set("Replay-Nonce", "nonce")
	out.Header().Set("Location", w.url+r.URL.Path+"/1")
	status, text := http.StatusOK, ""
	switch path := r.URL.Path; {
	case path == "/token":
		text = `{"access_token": "from-server", "token_type": "Bearer"}`
	case path == "/acme":
		text = `{"newNonce": "URL/nonce", "newAccount": "URL/account", "newOrder": "URL/order"}`
	case path == "/acme/account" && strings.Contains(unwrapJWS(body), "onlyReturnExisting"):
		out.Header().Set("Content-Type", "application/problem+json")
		status, text = http.StatusBadRequest, `{"type": "urn:ietf:params:acme:error:accountDoesNotExist", "status": 400}`
	case path == "/acme/account":
		text = `{"status": "valid"}`
	case path == "/acme/order":
		text = `{"status": "pending", "authorizations": ["URL/authorization"], "finalize": "URL/finalize"}`
	case path == "/acme/authorization":
		text = `{"status": "pending", "identifier": {"type": "dns", "value": "docker.dl.example.net"}, "challenges": [{"type": "dns-01", "url": "URL/challenge", "token": "t"}]}`
	case strings.HasPrefix(path, "/v2/") && login == "":
		out.Header().Set("WWW-Authenticate", `Basic realm="registry"`)
		status = http.StatusUnauthorized
	case strings.HasPrefix(path, "/cold"), strings.HasPrefix(path, "/daily"), strings.HasPrefix(path, "/v2/"):
		status = http.StatusForbidden
	}
	out.WriteHeader(status)
	fmt.Fprint(out, strings.ReplaceAll(text, "URL", w.url+"/acme"))
}

// unwrapJWS returns the header and payload of a signed request (RFC 7515), and of the account binding in it. It returns
// other bodies unchanged.
func unwrapJWS(body []byte) string {
	var signed struct{ Protected, Payload string }
	if json.Unmarshal(body, &signed) != nil || signed.Protected == "" {
		return string(body)
	}
	header, _ := base64.RawURLEncoding.DecodeString(signed.Protected)
	payload, _ := base64.RawURLEncoding.DecodeString(signed.Payload)
	var account struct{ ExternalAccountBinding json.RawMessage }
	_ = json.Unmarshal(payload, &account) // it may be empty
	return string(header) + string(payload) + unwrapJWS(account.ExternalAccountBinding)
}

// startNATS starts a JetStream server that logs its clients, and the streams that they ask for.
func (w *world) startNATS(certificates []tls.Certificate) {
	var err error
	w.natsUser, err = nkeys.CreateUser()
	require.NoError(w.t, err)
	seed, err := w.natsUser.Seed()
	require.NoError(w.t, err)
	w.natsCredentials = w.file("-----BEGIN NATS USER JWT-----\na.b.c\n------END NATS USER JWT------\n" +
		"-----BEGIN USER NKEY SEED-----\n" + string(seed) + "\n------END USER NKEY SEED------\n")
	server, err := natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, NoSigs: true, JetStream: true, StoreDir: w.t.TempDir(), AlwaysEnableNonce: true,
		TLSConfig: &tls.Config{Certificates: certificates, ClientAuth: tls.RequestClientCert}, TLSTimeout: testwait.Timeout.Seconds(), AuthTimeout: testwait.Timeout.Seconds(),
		CustomClientAuthentication: w,
	})
	require.NoError(w.t, err)
	server.Start()
	w.t.Cleanup(func() { server.Shutdown(); server.WaitForShutdown() })
	if !server.ReadyForConnections(testwait.Timeout) {
		w.t.Fatal("the NATS server has not started")
	}
	w.nats = server.ClientURL()
	conn, err := nats.Connect(w.nats, nats.Timeout(testwait.Timeout))
	require.NoError(w.t, err)
	w.t.Cleanup(conn.Close)
	_, err = conn.Subscribe("$JS.API.STREAM.>", func(m *nats.Msg) { fmt.Fprintf(&w.log, "stream %s\n", m.Data) })
	require.NoError(w.t, err)
	require.NoError(w.t, conn.FlushTimeout(testwait.Timeout))
}

// Check implements [natsserver.Authentication].
func (w *world) Check(c natsserver.ClientAuthentication) bool {
	signature, _ := base64.RawURLEncoding.DecodeString(c.GetOpts().Sig) // else it is wrong
	fmt.Fprintln(&w.log, "signed by the user:", w.natsUser.Verify(c.GetNonce(), signature) == nil)
	for _, certificate := range c.GetTLSConnectionState().PeerCertificates {
		fmt.Fprintln(&w.log, "certificate", certificate.DNSNames)
	}
	return true
}
