package importexport

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

// storeRecorder records a gateway's events in the store of a [testEnv].
type storeRecorder struct{ *testEnv }

func (r storeRecorder) Store(ctx context.Context, events []*event.Event) error {
	return r.put(ctx, events)
}

func (r storeRecorder) Record(e *event.Event) {
	require.NoError(r.t, r.put(r.t.Context(), []*event.Event{e}))
}

// startCollecting creates the packages tool and pulse. It returns a function that posts to one as a trusted server would with curl.
func (env *testEnv) startCollecting() (post func(pkg, body string)) {
	for name, p := range map[string]*catalog.Package{
		"tool":  {Type: catalog.File},
		"pulse": {Type: catalog.Event, Telemetry: &catalog.Telemetry{InstallationID: "machine", Declared: true, Variables: []string{"runtime"}}},
	} {
		p.ID, p.Owner, p.Name, p.Routes = name, "acme", name, []catalog.Route{{ID: name, IncomingPath: "/" + name}}
		env.apply(catalog.Op{Package: p})
	}

	rules, err := table.Build(env.catalog.View(), table.Options{BaseDomain: "gate.test"})
	require.NoError(env.t, err)
	opts := routingtest.Options(env.t, rules)
	opts.Recorder, opts.Enricher = storeRecorder{env}, env.handler.opts.Enricher
	opts.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	gateway, err := routing.New(opts)
	require.NoError(env.t, err)

	return func(pkg, body string) {
		r, w := httptest.NewRequest("POST", "/"+pkg, strings.NewReader(body)), httptest.NewRecorder()
		r.Host = "acme.gateway.gate.test"
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")

		gateway.ServeHTTP(w, r)
		assert.Equal(env.t, http.StatusOK, w.Code, "status of the gateway for %.200s; body: %s", body, w.Body)
	}
}

func TestAnObjectGivesTheSameRowSentOrImported(t *testing.T) {
	env := newTestEnv(t)
	post := env.startCollecting()

	var undeclared string
	for n := range 200 {
		undeclared += fmt.Sprintf(`"extra%d":1,`, n)
	}

	for name, c := range map[string]struct{ pkg, members, want string }{
		"a resumed download":     {"tool", `"$headers":{"Range":"bytes=900000-"}`, "uncounted = 'range'"},
		"the first of its parts": {"tool", `"$user_agent":"Microsoft BITS/7.8","$headers":{"Range":"bytes=0-99"}`, "counted"},
		"a cached copy":          {"tool", `"$headers":{"If-None-Match":"x"}`, "uncounted = 'conditional'"},
		"a type as pages say it": {"tool", `"$type":"Download"`, "type = 'binary-download'"},
		"a program's own type":   {"pulse", `"$type":"download"`, "type = 'download'"},
		"hyphens of a log":       {"tool", `"$user_agent":"-","$referrer":"-","$headers":{"DNT":"-"}`, "coalesce(user_agent, referer, page, client) IS NULL"},
		"a bot":                  {"tool", `"$headers":{"User-Agent":"Googlebot/2.1"}`, "bot"},
		"details of a client":    {"tool", `"$user_agent":"pip/24.0 {\"ci\":true}","os":"darwin"`, "sender = 'automation' AND platform = 'macos'"},
		"$version comes first":   {"pulse", `"$version":"2","version":"1","$user_agent":"pulse/3"`, "version = '2'"},
		"many undeclared":        {"pulse", undeclared + `"runtime":"8.0.4.1","machine":"m1"`, "variables::VARCHAR = '{runtime=8.0.4.1}' AND origin_id = endpoint_id"},
		"an opt-out in words":    {"tool", `"$headers":{"Sec-GPC":"true"}`, ""},
	} {
		env.query("DELETE FROM events_raw")
		object := `{"$time":"` + yesterday() + `T10:00:00Z","$remote_address":"203.0.113.8",` + c.members
		post(c.pkg, object+"}")
		env.importBody("/v2/packages/acme/"+c.pkg+"/import", object+"}", nil)
		env.importBody(importPath, object+`,"$package":"`+c.pkg+`"}`, nil)

		// The columns that are left out describe the way itself.
		const rows = "(SELECT * EXCLUDE (id, domain, path, status, node, region, unique_id) FROM events) e"
		query, want := "SELECT count(*) || ' rows, ' || count(DISTINCT e) || ' distinct' FROM "+rows+" WHERE "+c.want, "3 rows, 1 distinct"
		if c.want == "" {
			query, want = query+"true", "0 rows, 0 distinct"
		}
		if got := env.query(query); got != want {
			t.Errorf("%s: got %s with %q, want %s:\n%s", name, got, c.want, want, env.query("SELECT coalesce(string_agg(e::VARCHAR, '\n'), '') FROM "+rows))
		}
	}
}

func TestAFormIsAnEvent(t *testing.T) {
	env := newTestEnv(t)
	post := env.startCollecting()

	post("tool", "step=two+words%21&done=100%&%24version=1.10\n")
	if got, want := env.query("SELECT version || ' ' || variables::VARCHAR FROM events"), "1.10 {done=100%, step=two words!}"; got != want {
		t.Errorf("event stored from a form (version, variables): got %s, want %s", got, want)
	}
}
