package node

import (
	"cmp"
	"net/http"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/stretchr/testify/require"
)

// withToken adds an API token to requests.
type withToken string

func (token withToken) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(token))
	return http.DefaultTransport.RoundTrip(r)
}

func TestMCPToolsRespectTheTokensRights(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	const served = `packages: [{owner: acme, name: probe, type: file, domains: [get.example], routes: [{incoming_path: "/dl/{version}.tgz", outgoing_url: "https://origin.example/{version}.tgz"}]}]`
	n.apply(othersCatalog)
	n.apply(served)
	n.post("/v1/users", `{"name":"kim"}`)
	n.post("/v2/organizations/acme/members", `{"username":"kim","role":"member"}`)
	connect := func(token string) *mcp.ClientSession {
		t.Helper()
		client := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil)
		session, err := client.Connect(t.Context(), &mcp.StreamableClientTransport{
			Endpoint: "http://" + n.AdminAddress() + "/v1/mcp", HTTPClient: &http.Client{Transport: withToken(token)},
		}, nil)
		require.NoError(t, err)
		t.Cleanup(func() { session.Close() })
		return session
	}
	kim, reader, operator := connect(n.token("kim", `"read","sql"`)), connect(n.token("kim", `"read"`)), connect(n.token("operator", `"read","sql"`))
	const orbit = `http://air.example/air/1.tgz`
	tests := []struct {
		name, tool string
		session    *mcp.ClientSession
		arguments  map[string]any
		failed     bool
		want       string // part of the result
	}{
		{"find packages as a member", "find_packages", kim, map[string]any{}, false, `"name":"rocket"`},
		{"find packages of another organization", "find_packages", kim, map[string]any{"query": "zep"}, false, `{"results":[]}`},
		{"find packages by another owner", "find_packages", kim, map[string]any{"owner": "orbit"}, false, `{"results":[]}`},
		{"find packages as an operator", "find_packages", operator, map[string]any{"query": "zep"}, false, "zeppelin-file"},
		{"totals", "report", kim, map[string]any{"owner": "acme", "report": "totals", "package": "rocket"}, false, `"downloads":0`},
		{"ranking with filters", "report", kim, map[string]any{"owner": "acme", "report": "top", "by": "version", "limit": 5, "compare": true, "filter": []string{"country=DE", "client!=curl"}}, false, `"results":[]`},
		{"totals of another organization", "report", kim, map[string]any{"owner": "orbit", "report": "totals"}, true, "not found"},
		{"unknown dimension", "report", kim, map[string]any{"owner": "acme", "report": "top", "by": "nation"}, true, "valid ones are arch, city"},
		{"report without an owner", "report", kim, map[string]any{"report": "totals"}, true, "owner is missing"},
		{"SQL", "sql", kim, map[string]any{"owner": "acme", "query": "select 7 * count(*) + 7 as n from events"}, false, "n\n7\n"},
		{"SQL with many rows", "sql", kim, map[string]any{"owner": "acme", "query": "from range(501)"}, false, "only the first 500 rows"},
		{"SQL with long rows", "sql", kim, map[string]any{"owner": "acme", "query": "select x, x from (select '" + strings.Repeat("x", 40000) + "' as x)"}, true, "the limit is 64 kB"},
		{"SQL schema", "sql", kim, map[string]any{}, false, "whether reports count it"},
		{"SQL that writes", "sql", kim, map[string]any{"owner": "acme", "query": "drop table events"}, true, "only read-only statements"},
		{"SQL over another organization's events", "sql", kim, map[string]any{"owner": "orbit", "query": "from events"}, true, "owner not found"},
		{"SQL over all events", "sql", kim, map[string]any{"query": "from events"}, true, "set it to your organization"},
		{"SQL without the scope", "sql", reader, map[string]any{"owner": "acme", "query": "from events"}, true, "a token with the scope sql"},
		{"route", "explain", kim, map[string]any{"owner": "acme", "url": "https://get.example/dl/1.tgz"}, false, "https://origin.example/1.tgz"},
		{"route of another organization", "explain", kim, map[string]any{"owner": "acme", "url": orbit}, false, "no route of acme serves this URL"},
		{"route without an owner", "explain", kim, map[string]any{"url": orbit}, true, "requires an operator"},
		{"route without an owner, as an operator", "explain", operator, map[string]any{"url": orbit}, false, "zeppelin-origin"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			result, err := tt.session.CallTool(t.Context(), &mcp.CallToolParams{Name: tt.tool, Arguments: tt.arguments})
			require.NoError(t, err)
			text := result.Content[0].(*mcp.TextContent).Text
			if result.IsError != tt.failed || !strings.Contains(text, tt.want) {
				t.Errorf("failed: %t, want %t with %q: %s", result.IsError, tt.failed, tt.want, text)
			}
			if tt.session != operator && strings.Contains(text, "zeppelin") {
				t.Errorf("the result contains another organization's data: %s", text)
			}
		})
	}
}

func TestMCPRequestsAreAuthenticated(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, noStore)
	const list = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
	valid := "Bearer " + n.token("operator", `"read"`)
	tests := []struct {
		name, authorization, header, value, body string
		want                                     int
	}{
		{"with a token", valid, "", "", list, http.StatusOK},
		{"through a proxy on this machine", valid, "Host", "gate.example", list, http.StatusOK},
		{"without a token", "", "", "", list, http.StatusUnauthorized},
		{"with a wrong token", "Bearer tgt_x", "", "", list, http.StatusUnauthorized},
		{"without the scope read", "Bearer " + n.token("operator", `"write"`), "", "", list, http.StatusForbidden},
		{"cross-site request", valid, "Origin", "http://evil.example", list, http.StatusForbidden},
		{"in a batch", valid, "", "", " [" + list + "]", http.StatusBadRequest},
		{"with a large body", valid, "", "", strings.Repeat(" ", 1<<20+1), http.StatusRequestEntityTooLarge},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			send(t, nil, "POST", "http://"+n.AdminAddress()+"/v1/mcp", tt.body, "Content-Type", "application/json", "Accept", "application/json, text/event-stream",
				"Authorization", tt.authorization, cmp.Or(tt.header, "X-Other"), tt.value).expect(t, tt.want, "")
		})
	}
}
