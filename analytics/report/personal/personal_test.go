package personal

import (
	"strings"
	"testing"
)

func TestKindOf(t *testing.T) {
	for _, test := range []struct {
		name, values string
		want         Kind
	}{
		{"user", "none anonymous ann@example.org", Email},
		{"page", "https://example.org/?to=ann@example.org", Email},
		{"plugin", "rocket@1.2.0 @acme/rocket rocket@2.0.0-beta.next", ""},

		{"server", "db1.example.org nas.local https://git.example.de:8443/acme", Host},
		{"machine", "ip-10-0-3-17 DESKTOP-4K2J9QX anns-macbook-pro", Host},
		{"host_name", "pluto mars", Host},
		{"is_host", "true false", ""},
		{"page", "https://example.org/docs", ""},
		{"event", "dag.run app.start sync.ok", ""},
		{"file", "main.py index.js", ""},
		{"library", "1.2.dev 2.0.rc", ""},

		{"instance", "0f8fad5b-d9cb-469f-a165-70867728950e", ID},
		{"machine", "4c9e1b7a0d3f48a2b6c5e8f1a2d3c4b5 inst_9a8b7c6d5e4f3a2b 02:42:ac:11:00:02", ID},
		{"run", "01J9ZK3V7Q8R2M5N6P4T0W1XYA", ID},
		{"userId", "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20", ID},
		{"plan_id", "1 2 3", ""},
		{"git_commit", "4c9e1b7a0d3f48a2b6c5e8f1a2d3c4b54c9e1b7a", ""},
		{"started", "1790000000000000000", ""},
		{"target", "x86_64-unknown-linux-musl KubernetesPodOperator2 aarch64-apple-darwin", ""},
		{"status", "", ""},
	} {
		if got := KindOf(test.name, strings.Fields(test.values)); got != test.want {
			t.Errorf("%s = %s: got %q, want %q", test.name, test.values, got, test.want)
		}
	}
}
