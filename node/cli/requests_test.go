package cli

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

// These commands only translate flags to requests, and responses to text.
func TestRequestsOfCommands(t *testing.T) {
	var requests []string
	var answer string
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		requests = append(requests, strings.TrimSpace(fmt.Sprintf("%s %s %s", r.Method, r.URL.RequestURI(), body)))
		if r.Method == "DELETE" || r.Method == "PUT" || strings.HasSuffix(r.URL.Path, "/test") {
			w.WriteHeader(http.StatusNoContent)
		} else if strings.Contains(answer, `"errors"`) {
			w.WriteHeader(http.StatusUnprocessableEntity)
		}
		fmt.Fprint(w, cmp.Or(answer, `{"id":"x1"}`))
	}))
	defer node.Close()
	const (
		link          = `{"url":"https://gate.example.org/sign-in/link?secret=x","user":"kim"}`
		users         = `{"users":[{"name":"kim","email":"kim@example.org","password":true,"second_factor":true,"sessions":2},{"name":"lou","operator":true,"disabled":true}]}`
		domains       = `{"results":[{"id":"d1","name":"a.test","owner":"acme"}],"name":"a.test","todo":"Add it.","records":[{"type":"TXT","name":"_t.a.test","value":"code"}]}`
		notifications = "/v1/users/operator/notifications"
		address       = `{"name":"get.acme.org","done":%t,"checks":[{"title":"Name","state":"done"}]}`
	)
	for _, tt := range []struct {
		args, stdin, answer string
		requests            string // separated by semicolons; … stands for any text
		output              string // a part, with single spaces
		code                int
	}{
		{args: "user create kim --email kim@example.org", answer: link, requests: `POST /v1/users {"name":"kim","email":"kim@example.org"}; POST /v1/sign-in-links {"user":"kim"}`, output: "/link?secret=x"},
		{args: "user create kim --operator --password-stdin", stdin: "hush\n", requests: `POST /v1/users {"name":"kim","operator":true,"password":"hush"}`, output: "x1"},
		{args: "user create kim --password-stdin", code: exitUsage},
		{args: "user list", answer: users, requests: "GET /v1/users", output: "kim kim@example.org no password, code 2 enabled lou"},
		{args: "user list --output json", answer: users, requests: "GET /v1/users", output: `"name": "lou"`},
		{args: "user password kim --password-stdin", stdin: "\uFEFFhush hush\r\n", requests: `PATCH /v1/users/kim {"password":"hush hush"}`},
		{args: "user password kim --password-stdin", stdin: "Stra\xdfe 12\r\n", output: "save the file as UTF-8", code: exitUsage},
		{args: "user password kim --reset", answer: link, requests: "POST /v1/users/kim/reset", output: "/link?secret=x"},
		{args: "user password kim", code: exitUsage},
		{args: "user password kim --reset --password-stdin", code: exitUsage},
		{args: "user email kim kim@example.org", requests: `PATCH /v1/users/kim {"email":"kim@example.org"}`},
		{args: "user email kim", requests: `PATCH /v1/users/kim {"email":""}`},
		{args: "user disable kim", answer: `{"only_owner_of":["acme"]}`, requests: `PATCH /v1/users/kim {"disabled":true}`, output: "any more tallygate: acme has no other owner"},
		{args: "user disable ../tokens", requests: `PATCH /v1/users/..%2Ftokens {"disabled":true}`},
		{args: "user enable kim", requests: `PATCH /v1/users/kim {"disabled":false}`},
		{args: "token create ci --user kim --scopes read,sql", answer: `{"secret":"tgt_x"}`, requests: `POST /v1/tokens {"name":"ci","user":"kim","secret":"","scopes":["read","sql"]}`, output: "tgt_x"},
		{args: "token create ci --expires 720h", requests: `POST /v1/tokens {"name":"ci","user":"operator","secret":"","scopes":null,"expires_at":"2…`},
		{args: "token create ci --expires=-90m", output: "--expires -1h30m0s", code: exitUsage},
		{args: "token revoke t1", requests: "DELETE /v1/tokens/t1"},
		{args: "create note acme rocket text=a text=b", output: "text is given twice", code: exitUsage},
		{args: "create note acme rocket shared=no shared:=true", output: "shared is given twice", code: exitUsage},

		{args: "apply -f -", stdin: "a: b", requests: "POST /v1/apply?dry_run=false&format=catalog&name=stdin&owner=&prune=false a: b"},
		{args: "apply -f - --dry-run --owner acme --format manifest", requests: "POST /v1/apply?dry_run=true&format=manifest&name=stdin&owner=acme&prune=false"},
		{args: "apply -f - --prune", answer: `{"title":"refused","errors":[{"message":"no"}]}`, requests: "POST /v1/apply?dry_run=false&format=catalog&name=stdin&owner=&prune=true", output: "nothing was applied", code: exitRefused},
		{args: "export --format nginx", requests: "GET /v1/export?format=nginx"},
		{args: "explain a.test --method HEAD --client CN", requests: "GET /v1/explain?client=CN&format=text&method=HEAD&url=a.test"},
		{args: "sql --owner acme --format csv", stdin: "from events", requests: `POST /v1/sql {"format":"csv","owner":"acme","query":"from events"}`},
		{args: "profile mutex --for 7s --file -", requests: "GET /debug/pprof/mutex?seconds=7"},

		{args: "drain", requests: `POST /v1/cluster/drain {"off":false}`, output: "node drained"},
		{args: "drain --off", requests: `POST /v1/cluster/drain {"off":true}`, output: "accepts new clients again"},
		{args: "leave", requests: `POST /v1/cluster/leave {"force":false}`},
		{args: "leave --force", answer: `{"lost":"5 events"}`, requests: `POST /v1/cluster/leave {"force":true}`, output: "has lost events: 5 events"},
		{args: "remove n2", requests: `POST /v1/cluster/remove {"force":false,"node":"n2"}`},
		{args: "remove n2 --force", answer: `{"lost":"5 events"}`, requests: `POST /v1/cluster/remove {"force":true,"node":"n2"}`, output: "has lost events: 5 events"},
		{args: "key rotate", answer: `{"key_generation":7}`, requests: `POST /v1/cluster/key/rotate {"force":false}`, output: "generation 7"},
		{args: "key rotate --force", requests: `POST /v1/cluster/key/rotate {"force":true}`},
		{args: "backup -", output: "needs a passphrase", code: exitUsage},

		{
			args: "credential set --registry ghcr.io --username kim --owner acme --token-host t.test --serve-private --password-stdin", stdin: "hush\n", output: "x1",
			requests: `POST /v1/credentials {"id":"","owner":"acme","registry":"ghcr.io","username":"kim","token_host":"t.test","serve_private":true,"password":"hush"}`,
		},
		{args: "credential list", answer: `{"credentials":[{"id":"c1","registry":"ghcr.io","username":"kim"}]}`, requests: "GET /v1/credentials", output: "c1 (operator) ghcr.io kim no"},
		{args: "credential delete c1", requests: "DELETE /v1/credentials/c1"},
		{args: "domain add a.test --owner acme", answer: domains, requests: `POST /v1/domains {"name":"a.test","owner":"acme"}`, output: "Add it. TYPE NAME VALUE FOUND TXT _t.a.test code -"},
		{args: "domain check a.test", answer: domains, requests: "GET /v1/domains?name=a.test&owner=&per_page=1000; POST /v1/domains/d1/check", output: "Add it."},
		{args: "domain remove a.test --owner acme", answer: domains, requests: "GET /v1/domains?name=a.test&owner=acme&per_page=1000; DELETE /v1/domains/d1"},
		{args: "domain remove b.test --owner acme", requests: "GET /v1/domains?name=b.test&owner=acme&per_page=1000", output: "acme has no domain", code: exitRefused},
		{args: "certificate list", answer: `{"certificates":[{"domain":"a.test","problem":"no order"}]}`, requests: "GET /v1/certificates", output: "- no order"},
		{args: "certificate renew a.test", answer: `{"serial":"7","nodes":[{"node":"n2","text":"is behind"}]}`, requests: `POST /v1/certificates/a.test/renew {"revoke":false}`, output: "node n2 is behind"},
		{args: "certificate renew a.test --revoke", requests: `POST /v1/certificates/a.test/renew {"revoke":true}`, output: "is revoked"},
		{args: "certificate delete a.test", requests: "DELETE /v1/certificates/a.test"},

		{args: "notifications create --owner acme --email a@b.test --kinds new-company", requests: "POST " + notifications + ` {"owner":"acme",…"new-company"…"a@b.test"…`, output: "opened the link"},
		{args: "notifications create --package p --channel slack --webhook-stdin", stdin: "https://c.test\n", requests: "POST " + notifications + ` {"package_id":"p",…"slack"…"https://c.test"…`},
		{args: "notifications create --segment s --channel slack --email a@b.test", output: "is a secret", code: exitUsage},
		{args: "notifications list --user kim", answer: `{"results":[{"id":"n1"}]}`, requests: "GET /v1/users/kim/notifications?per_page=1000", output: "not confirmed"},
		{args: "notifications test n1", requests: "POST " + notifications + "/n1/test"},
		{args: "notifications delete n1", requests: "DELETE " + notifications + "/n1"},

		{args: "setup get.acme.org", stdin: "n\n", answer: fmt.Sprintf(address, true), requests: `GET /v1/address; PUT /v1/address {"name":"get.acme.org"…:false…; GET /v1/address`, output: "People reach"},
		{args: "setup get.acme.org --ip 192.0.2.7", stdin: "\n", answer: fmt.Sprintf(address, true), requests: `GET /v1/address; PUT …"192.0.2.7"…:true…; GET /v1/address`},
		{args: "setup get.acme.org", requests: "GET /v1/address", output: "missing answer", code: exitUsage}, // nobody has accepted the terms
		{args: "setup --wait 0s", answer: fmt.Sprintf(address, false), requests: "GET /v1/address", output: "not all checks pass", code: exitRefused},
		{args: "setup --local", requests: `PUT /v1/address …"local":true…`},
	} {
		requests, answer = nil, tt.answer
		code, stdout, stderr := runWithInput(t, tt.stdin, append(strings.Fields(tt.args), "--addr", node.URL, "--token", "t")...)
		if output := strings.Join(strings.Fields(stdout+" "+stderr), " "); code != tt.code || !strings.Contains(output, tt.output) {
			t.Errorf("%s: got exit code %d and %q, want %d and %q", tt.args, code, output, tt.code, tt.output)
		}
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(tt.requests), "…", ".*") + "$"
		if got := strings.Join(requests, "; "); !regexp.MustCompile(pattern).MatchString(got) {
			t.Errorf("%s: got requests %s, want %s", tt.args, got, tt.requests)
		}
	}
}
