package node

import (
	"cmp"
	"net/http"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/stretchr/testify/assert"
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
		{name: "find packages as a member", tool: "find_packages", session: kim, arguments: map[string]any{}, want: `"name":"rocket"`},
		{
			name:      "find packages of another organization",
			tool:      "find_packages",
			session:   kim,
			arguments: map[string]any{"query": "zep"},
			want:      `{"results":[]}`,
		},
		{
			name:      "find packages by another owner",
			tool:      "find_packages",
			session:   kim,
			arguments: map[string]any{"owner": "orbit"},
			want:      `{"results":[]}`,
		},
		{
			name:      "find packages as an operator",
			tool:      "find_packages",
			session:   operator,
			arguments: map[string]any{"query": "zep"},
			want:      "zeppelin-file",
		},
		{
			name:      "totals",
			tool:      "report",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "report": "totals", "package": "rocket"},
			want:      `"downloads":0`,
		},
		{
			name:      "ranking with filters",
			tool:      "report",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "report": "top", "by": "version", "limit": 5, "compare": true, "filter": []string{"country=DE", "client!=curl"}},
			want:      `"results":[]`,
		},
		{
			name:      "totals of another organization",
			tool:      "report",
			session:   kim,
			arguments: map[string]any{"owner": "orbit", "report": "totals"},
			failed:    true,
			want:      "not found",
		},
		{
			name:      "unknown dimension",
			tool:      "report",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "report": "top", "by": "nation"},
			failed:    true,
			want:      "valid ones are arch, city",
		},
		{
			name:      "report without an owner",
			tool:      "report",
			session:   kim,
			arguments: map[string]any{"report": "totals"},
			failed:    true,
			want:      "owner is missing",
		},
		{
			name:      "SQL",
			tool:      "sql",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "query": "select 7 * count(*) + 7 as n from events"},
			want:      "n\n7\n",
		},
		{
			name:      "SQL with many rows",
			tool:      "sql",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "query": "from range(501)"},
			want:      "only the first 500 rows",
		},
		{
			name:      "SQL with long rows",
			tool:      "sql",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "query": "select x, x from (select '" + strings.Repeat("x", 40000) + "' as x)"},
			failed:    true,
			want:      "the limit is 64 kB",
		},
		{name: "SQL schema", tool: "sql", session: kim, arguments: map[string]any{}, want: "whether reports count it"},
		{
			name:      "SQL that writes",
			tool:      "sql",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "query": "drop table events"},
			failed:    true,
			want:      "only read-only statements",
		},
		{
			name:      "SQL over another organization's events",
			tool:      "sql",
			session:   kim,
			arguments: map[string]any{"owner": "orbit", "query": "from events"},
			failed:    true,
			want:      "owner not found",
		},
		{
			name:      "SQL over all events",
			tool:      "sql",
			session:   kim,
			arguments: map[string]any{"query": "from events"},
			failed:    true,
			want:      "set it to your organization",
		},
		{
			name:      "SQL without the scope",
			tool:      "sql",
			session:   reader,
			arguments: map[string]any{"owner": "acme", "query": "from events"},
			failed:    true,
			want:      "a token with the scope sql",
		},
		{
			name:      "route",
			tool:      "explain",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "url": "https://get.example/dl/1.tgz"},
			want:      "https://origin.example/1.tgz",
		},
		{
			name:      "route of another organization",
			tool:      "explain",
			session:   kim,
			arguments: map[string]any{"owner": "acme", "url": orbit},
			want:      "no route of acme serves this URL",
		},
		{
			name:      "route without an owner",
			tool:      "explain",
			session:   kim,
			arguments: map[string]any{"url": orbit},
			failed:    true,
			want:      "requires an operator",
		},
		{
			name:      "route without an owner, as an operator",
			tool:      "explain",
			session:   operator,
			arguments: map[string]any{"url": orbit},
			want:      "zeppelin-origin",
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			result, err := tt.session.CallTool(t.Context(), &mcp.CallToolParams{Name: tt.tool, Arguments: tt.arguments})
			require.NoError(t, err)
			text := result.Content[0].(*mcp.TextContent).Text
			assert.Equal(t, tt.failed, result.IsError, "whether the tool failed; result: %s", text)
			assert.Contains(t, text, tt.want, "result")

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
		{name: "with a token", authorization: valid, body: list, want: http.StatusOK},
		{name: "through a proxy on this machine", authorization: valid, header: "Host", value: "gate.example", body: list, want: http.StatusOK},
		{name: "without a token", body: list, want: http.StatusUnauthorized},
		{name: "with a wrong token", authorization: "Bearer tgt_x", body: list, want: http.StatusUnauthorized},
		{name: "without the scope read", authorization: "Bearer " + n.token("operator", `"write"`), body: list, want: http.StatusForbidden},
		{name: "cross-site request", authorization: valid, header: "Origin", value: "http://evil.example", body: list, want: http.StatusForbidden},
		{name: "in a batch", authorization: valid, body: " [" + list + "]", want: http.StatusBadRequest},
		{name: "with a large body", authorization: valid, body: strings.Repeat(" ", 1<<20+1), want: http.StatusRequestEntityTooLarge},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			send(t, nil, "POST", "http://"+n.AdminAddress()+"/v1/mcp", tt.body, "Content-Type", "application/json", "Accept", "application/json, text/event-stream",
				"Authorization", tt.authorization, cmp.Or(tt.header, "X-Other"), tt.value).expect(t, tt.want, "")
		})
	}
}
