package serverconfig

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

func TestWithdrawnVersionsAreGone(t *testing.T) {
	rules := tableOf(t, routes+`      - {incoming_path: /fixed.zip, outgoing_url: "https://github.com/acme/cli/releases/download/v1.4.2/cli.zip"}
      - {incoming_path: "^/nested/(?<name>(?:a|bc)+)/(?<version>(?:[0-9]+[.]?)+)/x$", kind: regexp, outgoing_url: "https://o.test/{name}/{version}"}
      - {incoming_path: "/two/{name}/{version}", outgoing_url: "https://o.test/{name}/{version}"}
    withdrawn: [{version: 1.4.2, reason: 'a "b" $c {d} \ <e>'}]
`)
	c := caddyOf(t, rules)
	for _, r := range c.responses {
		if r.code == gone && strings.ContainsAny(r.text, `"${}\<>`) {
			t.Errorf("unsafe text %s", r.text)
		}
	}
	for uri, want := range map[string]bool{
		"/dl/1.4.2/linux.tgz": true, "/dl/v1.4.2/linux.tgz?a=1": true, "/rel/1.4.2/app-1.4.2.zip": true, "/rocket-1.4.2-linux.zip": true,
		"/find?v=1.4.2&os=linux": true, "/old/1.4.2/rocket": true, "/get/a/cli-1.4.2.tgz": true, "/docs/v1.4.2/cli.tgz": true, "/fixed.zip": true,
		"/nested/abc/1.4.2/x": true, "/nested/abc/1.4.3/x": false, "/two/a/1.4.2": true, "/two/1.4.2/1.5": false,
		"/dl/1.4.20/linux.tgz": false, "/dl/1.4.2-rc.1/linux.tgz": false, "/dl/1x4y2/linux.tgz": false, "/get/cli-11.4.2.tgz": false,
		"/get/cli-1.4.2.1.tgz": false, "/rocket-1.4.2-rc.1-linux.zip": false,
	} {
		status, _ := c.respond(http.MethodGet, uri)
		assert.Equal(t, want, status == http.StatusGone, "whether %s is gone (status %d)", uri, status)
		assert.NotEqual(t, http.StatusNotFound, status, "%s: status", uri)
	}
}

func TestUndoneWithdrawalsAreLeftOut(t *testing.T) {
	var got []string
	for expr := range withdrawals(&table.Rule{Package: &catalog.Package{Withdrawn: []catalog.Withdrawal{{Version: "1", UndoneAt: time.Now()}, {Version: "v2.0+a"}}}}) {
		got = append(got, expr)
	}

	assert.Equal(t, []string{"(?i:v?2[.]0(?:[+_]|%2B)a)"}, got, "expressions for withdrawn versions")
}
