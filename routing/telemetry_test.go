package routing_test

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
)

// telemetryGateway serves a package with a name and settings on go.acme.com. It has events at /beat, or else update checks at /check.
func telemetryGateway(t *testing.T, kind catalog.PackageType, name string, settings *catalog.Telemetry, changes ...func(*routing.Options)) *testGateway {
	routes := []catalog.Route{{IncomingPath: "/beat"}, {IncomingPath: "/beat/{instance}/{version}"}}
	if kind == catalog.File {
		routes = []catalog.Route{
			{IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.10.0"},
			{IncomingPath: "/feed/{instance}", Kind: catalog.CheckRoute, OutgoingURL: new("https://acme.test/appcast.xml")},
			{IncomingPath: "/dl/{version}/{platform}.tgz", OutgoingURL: new("https://acme.test/{version}/{platform}.tgz")},
		}
	}

	ops := rocketCatalog(catalog.Package{Routes: routes, Telemetry: settings})
	for _, op := range ops {
		if p := op.Package; p != nil && len(p.Routes) > 0 && &p.Routes[0] == &routes[0] {
			p.Type, p.Name = kind, name
		}
	}
	return newTestGateway(t, append(changes, withCatalog(t, ops), func(o *routing.Options) { o.Clients = useragent.New() })...)
}

// report sends a GET request, or a POST request if there is a body, and returns the status and the body of the response.
func (g *testGateway) report(t *testing.T, target, body string, headers ...string) string {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	resp := send(t, g, method, target, body, append(slices.Clone(headers), "Host: go.acme.com")...)
	return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(read(t, resp)))
}

func TestOnlyDeclaredVariablesAreRecorded(t *testing.T) {
	const id = "0f8fad5b-d9cb-469f-a165-70867728950e"
	named := &catalog.Telemetry{InstallationID: "instance"}
	declared := &catalog.Telemetry{InstallationID: "instance", Declared: true, Variables: []string{"nodes", "run", "instance"}}

	tests := []struct {
		name         string
		kind         catalog.PackageType // default: event
		settings     *catalog.Telemetry
		target, body string
		headers      []string
		want         string // path, version, platform and variables
		installation string
	}{
		{
			name:   "without settings, all are",
			target: "/beat/7/1.2?email=ann@example.org",
			want:   "/beat/7/1.2 1.2  [{email {email}} {instance 7} {version 1.2}]",
		},
		{
			name: "the ID leaves the path", settings: named,
			target: "/beat/7/1.2?nodes=7",
			want:   "/beat/{instance}/{version} 1.2  [{nodes 7} {version 1.2}]", installation: "7",
		},
		{
			name: "a declared list keeps its items, and the ID has none", settings: declared,
			target: "/beat?instance=7&instance=" + id + "&run=a&run=b,c&to=ann@example.org&to=bob@example.org", headers: []string{"User-Agent: tool (" + id + ")"},
			want: "/beat   [{run a} {run.1 b,c}]", installation: "7",
		},
		{
			name: "a list in place of the ID is dropped", settings: named,
			target: "/beat", body: `{"instance": ["` + id + `"], "run": [{"name": "a"}]}`,
			want: "/beat   [{run.0.name a}]",
		},
		{
			name: "a repeated credential is dropped", settings: named,
			target: "/beat?token=a&token=" + id + "&fbclid=b&fbclid=" + id + "&run=c",
			want:   "/beat   [{run c}]",
		},
		{
			name: "the ID leaves a path with an empty variable", settings: named,
			target: "/beat/" + id + "/",
			want:   "/beat/{instance}/{version}   [{version }]", installation: id,
		},
		{
			name: "an empty ID is no installation", settings: named,
			target: "/beat//1.2",
			want:   "/beat/{instance}/{version} 1.2  [{version 1.2}]",
		},
		{
			name: "an undeclared variable fills its column", settings: declared,
			target: "/beat?email=ann@example.org", body: `{"instance": "` + id + `\n", "os": "Darwin", "nodes": 3, "user": {"email": "ann@example.org"}}`,
			want: "/beat  macos [{nodes 3}]", installation: id,
		},
		{
			name: "undeclared variables make no event too large", settings: declared,
			target: "/beat", body: `{"plugins": [` + strings.Repeat(`"plugin", `, 500) + `"last"], "instance": "7", "os": "Darwin", "nodes": 3}`,
			want: "/beat  macos [{nodes 3}]", installation: "7",
		},
		{
			name: "the ID leaves other fields", settings: declared,
			target:  "/beat?instance=" + id + "&run=" + id + "-4&email=ann@example.org",
			headers: []string{"User-Agent: rocket/1.2 (" + id + ")", "Referer: https://acme.test/" + id + "?to=ann%40example.org"},
			want:    "/beat   [{run {instance}-4}]", installation: id,
		},
		{
			name: "the program's User-Agent has the version", settings: named,
			target: "/beat?instance=7", headers: []string{"User-Agent: Beat/1.2"},
			want: "/beat 1.2  []", installation: "7",
		},
		{
			name: "a missing ID is no installation", settings: declared,
			target: "/beat", body: `{"instance": "undefined", "version": "1.2"}`,
			want: "/beat 1.2  [{version 1.2}]",
		},
		{
			name: "an update check without settings has only version and platform", kind: catalog.File,
			target: "/check", body: `{"instance": "` + id + `", "$version": "1.2", "os": "linux", "nodes": 3}`,
			want: "/check 1.2 linux [{platform linux} {version 1.2}]",
		},
		{
			name: "an update check with only an ID has no other variables", kind: catalog.File, settings: named,
			target: "/check?instance=" + id + "&version=1.2&nodes=3",
			want:   "/check 1.2  [{version 1.2}]", installation: id,
		},
		{
			name: "an update check has the declared ones", kind: catalog.File, settings: declared,
			target: "/check?nodes=9&version=1.2", body: `{"instance": "` + id + `", "nodes": 3, "email": "ann@example.org"}`,
			want: "/check 1.2  [{nodes 3} {version 1.2}]", installation: id,
		},
		{
			name: "so has the request for a feed", kind: catalog.File, settings: declared,
			target: "/feed/" + id + "?nodes=3",
			want:   "/feed/{instance}   [{nodes 3}]", installation: id,
		},
		{
			name: "downloads of the same package have all", kind: catalog.File, settings: declared,
			target: "/dl/1.2/linux.tgz?from=docs",
			want:   "/dl/1.2/linux.tgz 1.2 linux [{from docs} {platform linux} {version 1.2}]",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var log bytes.Buffer
			g := telemetryGateway(t, cmp.Or(test.kind, catalog.Event), "beat", test.settings, func(o *routing.Options) {
				o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
			})
			response := g.report(t, test.target, test.body, test.headers...)

			events := g.recorder.take()
			if len(events) != 1 {
				t.Fatalf("got %d events and the response %s", len(events), response)
			}
			e := events[0]
			if got := fmt.Sprint(e.Path, " ", e.Version, " ", e.Platform, " ", e.Variables); got != test.want {
				t.Errorf("recorded event (path, version, platform, variables): got %q, want %q", got, test.want)
			}
			if !e.Countable && e.Uncounted != "update-check" {
				t.Errorf("it doesn't count: %s", e.Uncounted)
			}
			if got := g.enricher.sources[0].Installation; got != test.installation {
				t.Errorf("the installation is %q, want %q", got, test.installation)
			}

			if test.settings != nil {
				recorded := fmt.Sprintf("%+v %s", *e, &log)
				assert.NotContains(t, recorded, id, "the event and the log must omit the ID")
				assert.NotContains(t, recorded, "example.org", "the event and the log must omit the e-mail address")
			}
		})
	}
}

func TestUpdateChecksSayWhetherTheirVersionIsNewer(t *testing.T) {
	g := telemetryGateway(t, catalog.File, "beat", nil) // offers 1.10.0
	for installed, want := range map[string]string{
		"1.9.0": "true", "v1.9": "true", "1.10.0-rc.1": "true", "1.10.0b2": "true", "0.0.0-20261101120000-4f2a9c1e7b3d": "true",
		"1.10.0": "false", "v1.10.0": "false", "1.10": "false", "1.10.0+7": "false", "1.10.0-5-g4f2a9c1": "false", "1.11.0-beta.1": "false",
		"": "", "dev": "", "(devel)": "", "4f2a9c1": "",
	} {
		response := g.report(t, "/check", `{"version": "`+installed+`"}`)

		_, rest, _ := strings.Cut(response, `"newer":`)
		got, _, _ := strings.Cut(strings.TrimSuffix(rest, "}"), ",")
		assert.Equal(t, want, got, "from %q: field newer of %s", installed, response)
		assert.Regexp(t, `^200`, response, "from %q: status", installed)
	}
}

func TestBodiesOfUpdateChecksThatRecordNothing(t *testing.T) {
	g := telemetryGateway(t, catalog.File, "beat", &catalog.Telemetry{InstallationID: "instance"})
	for _, test := range []struct{ body, header, want string }{
		{`{"instance": "a", "version": "1.2"}`, "DNT: 1", `200 {"version":"1.10.0","newer":true}`},
		{`{"instance": "a", "version": "1.2"}`, "Sec-GPC: 1", `200 {"version":"1.10.0","newer":true}`},
		{`{"version": "1.2", "$headers": {"DNT": "1"}}`, "Accept: text/plain", "200 1.10.0"},
		{`version=1.2`, "Accept: */*", "400 The body of this update check is invalid: expected a JSON object"},
		{`{"version": "1.2"} {"version": "1.3"}`, "Accept: */*", "400 The body of this update check is invalid: expected one JSON object"},
		{`{"version": "` + strings.Repeat("1", 70_000) + `"}`, "Accept: */*", "413 "},
	} {
		if got := g.report(t, "/check", test.body, test.header); !strings.HasPrefix(got, test.want) {
			t.Errorf("%.50s with %s: got %s, want %s", test.body, test.header, got, test.want)
		}
		if events := g.recorder.take(); len(events) > 0 {
			t.Errorf("%.50s with %s was recorded", test.body, test.header)
		}
	}
}

func TestAProgramIsNoBotInItsOwnPackage(t *testing.T) {
	const googlebot = "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)"
	tests := []struct {
		pkg, agent, query string
		client            string // empty: a bot
	}{
		{pkg: "uptime-kuma", agent: "Uptime-Kuma/1.23", client: "Uptime-Kuma"},
		{pkg: "node-exporter-telemetry", agent: "node_exporter/1.23", client: "node_exporter"},
		{pkg: "kube-monitor", agent: "kube-monitor", query: "?version=1.23", client: "kube-monitor"},
		{pkg: "beat", agent: "kube-monitor/1.23", query: "?nodes=3&version=1.23", client: "kube-monitor"},
		{pkg: "beat", agent: "musicbot/1.23", query: "?platform=linux", client: "musicbot"},
		{pkg: "beat", agent: "Uptime-Kuma/1.23", query: "?version=v1.23", client: "Uptime-Kuma"},
		{pkg: "beat", agent: "Uptime-Kuma/1.23", query: "?instance=7", client: "Uptime-Kuma"},

		{pkg: "beat", agent: "Uptime-Kuma/1.23", query: "?version=1.0"},
		{pkg: "beat", agent: "beat-healthcheck/1.23"},
		{pkg: "beat", agent: "Googlebot-Image/1.0", query: "?version=1.23"},
		{pkg: "googlebot", agent: googlebot, query: "?instance=7"},
	}
	for _, test := range tests {
		for kind, path := range map[catalog.PackageType]string{catalog.Event: "/beat", catalog.File: "/check"} {
			t.Run(fmt.Sprintf("%s at %s%s of %s", test.agent, path, test.query, test.pkg), func(t *testing.T) {
				g := telemetryGateway(t, kind, test.pkg, &catalog.Telemetry{InstallationID: "instance"})
				g.report(t, path+test.query, "", "User-Agent: "+test.agent)

				e := g.recorder.take()[0]
				if test.client == "" {
					assert.True(t, e.Bot, "want a bot, got the client %q", e.Client)
					return
				}

				assert.False(t, e.Bot, "the program must not be a bot")
				assert.Equal(t, test.client, e.Client, "Client")
				assert.Empty(t, e.Sender, "Sender")
				assert.Empty(t, e.Variable("crawler_kind"), "variable crawler_kind")
				if kind == catalog.File {
					assert.Equal(t, "1.23", catalog.BareVersion(e.Version), "Version")
				}
			})
		}
	}

	g := telemetryGateway(t, catalog.File, "uptime-kuma", nil)
	g.report(t, "/dl/1.2/linux.tgz", "", "User-Agent: Uptime-Kuma/1.23")
	if e := g.recorder.take()[0]; !e.Bot {
		t.Error("a monitor that requests its own file should stay a bot")
	}
}

func TestUndeclaredVariablesTakeNoRoomFromDeclaredOnes(t *testing.T) {
	var settings, plugins, query []string
	for i := range 100 {
		settings, plugins = append(settings, fmt.Sprintf(`"setting_%d":true`, i)), append(plugins, fmt.Sprintf(`"p%d"`, i))
		query = append(query, fmt.Sprintf("setting_%d=1&plugins=p%d", i, i))
	}
	g := telemetryGateway(t, catalog.Event, "beat", &catalog.Telemetry{Declared: true, Variables: []string{"plugins"}})

	for target, body := range map[string]string{
		"/beat/7/1.2": "{" + strings.Join(settings, ",") + `,"plugins":[` + strings.Join(plugins, ",") + "]}",
		"/beat/7/1.2?" + strings.Join(query, "&"): "",
	} {
		g.report(t, target, body)
		kept := slices.DeleteFunc(g.recorder.take()[0].Variables, func(v event.Variable) bool { return !strings.HasPrefix(v.Name, "plugins") })
		assert.Len(t, kept, 100, "with a body: %t", body != "")
	}
}
