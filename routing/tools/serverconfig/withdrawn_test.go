package serverconfig

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/routingtest"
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
		if r.code == gone && !strings.HasSuffix(r.text, `was withdrawn: a "b" $c {d} \ <e>`) {
			t.Errorf("got the text %s, want the plain reason", r.text)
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
	p := &catalog.Package{Withdrawn: []catalog.Withdrawal{{Version: "1", UndoneAt: time.Now()}, {Version: "v2.0+a"}}}
	got := slicesx.Map(withdrawals(&table.Rule{Package: p}), func(w *catalog.Withdrawal) string { return versionExpr(w.Version) })

	assert.Equal(t, []string{"(?i:v?2[.]0(?:[+_]|%2B)a)"}, got, "expressions for withdrawn versions")
}

func TestExportsRefuseWhatTheGatewayRefuses(t *testing.T) {
	// Each name belongs to the withdrawn 3.4.0, or to another version.
	refused := strings.Fields(`
		kite-3.4.0.tgz kite-v3.4.0.zip kite3.4.0.zip 3.4.0.zip kite.3.4.0.nupkg kite-3.4.0.7z kite-3.4.0-64bit.exe kite-3.4.0.64bit.exe
		Kite%20Setup%203.4.0.exe Kite%203.4.0%20Portable.zip Kite_3.4.0_x64-setup.exe Kite-3.4.0-full.nupkg kite-3.4.0-devel-linux.zip
		kite-3.4.0-prebuilt.zip kite-3.4.0+k3s1.tar.gz kite-3.4.0%2Bk3s1.7z kite-cuda-12.1.0-3.4.0.zip kite-ubuntu22.04-3.4.0.tar.gz
		kite-3.4.0-py3-none-any.whl kite-3.4.0-1.el9.x86_64.rpm kite-2.0-libs-3.4.0-1.x86_64.rpm kite-3.4.0-r0.apk kite-3.4.0.gem
		pool/kite_3.4.0-1_amd64.deb kite_3.4.0%7Ejammy_all.deb kite_3.4.0+deb12u1_all.deb libkite1.0.0_3.4.0-1_amd64.deb
		kite-3.4.0-1-x86_64.pkg.tar.zst kite--3.4.0.arm64_sequoia.bottle.tar.gz linux-64/kite-3.4.0-py312_0.conda
		acme.test/kite/@v/v3.4.0.zip kite/-/kite-3.4.0.tgz org/kite_2.13/3.4.0/kite_2.13-3.4.0.jar
		3.4.0/linux.tgz v3.4.0/arm64/kite.dmg kite-3.4.0/linux.tgz cli@3.4.0/linux.tgz 3.4.0-1/kite.zip 3.4.0/kite-cuda12.1.tgz
		linux.tgz?version=3.4.0`)
	served := strings.Fields(`
		kite-3.4.1.tgz kite-13.4.0.tgz kite-0.3.4.0.zip kite-3.4.0.1.zip kite-3.4.01.zip kite-3.4.0-rc.1.tgz kite-3.4.0rc1.tar.gz
		kite-3.4.0b2.zip kite-3.4.0-beta-linux.zip kite-3.4.0.dev0.tar.gz kite-5.0.0-compat-3.4.0.zip kite_3.4.0~rc1_all.deb
		kite-3.4.0.post1-py3-none-any.whl kite-3.4.0%2Bcpu-py3-none-any.whl 3.4.0-rc.1/linux.tgz 13.4.0/linux.tgz linux.tgz?version=3.4.1`)

	rules := tableOf(t, `
organizations: [{name: acme}]
packages:
  - owner: acme
    name: kite
    type: file
    domains: [get.acme.test]
    withdrawn: [{version: 3.4.0, reason: Broken}]
    routes:
      - {incoming_path: "/all/*", outgoing_url: "https://o.test/*"}
      - {incoming_path: "/kite-3.4.0.tgz", outgoing_url: "https://o.test/kite-3.4.0.tgz"}
      - {incoming_path: "/download", outgoing_url: "https://o.test/kite-3.4.0.zip"}
      - {incoming_path: "/3.4.0/{file}", outgoing_url: "https://o.test/old/{file}"}
      - {incoming_path: "/for/{platform}", outgoing_url: "https://o.test/kite-3.4.0-{platform}.zip"}
      - {incoming_path: "/previous", outgoing_url: "https://o.test/kite-3.3.0.zip"}
`)
	want := map[string]bool{
		"/kite-3.4.0.tgz": true, "/download": true, "/download/": true, "/3.4.0/linux.tgz": true, "/for/linux": true, "/previous": false,
	}
	for _, name := range slices.Concat(refused, served) {
		want["/all/"+name] = slices.Contains(refused, name)
	}

	gateway, err := routing.New(routingtest.Options(t, rules))
	require.NoError(t, err)
	exported := caddyOf(t, rules)

	for uri, isGone := range want {
		answer := httptest.NewRecorder()
		gateway.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "http://get.acme.test"+uri, nil))
		assert.Equal(t, isGone, answer.Code == http.StatusGone, "whether the gateway refuses %s", uri)

		status, _ := exported.respond(http.MethodGet, uri)
		assert.Equal(t, isGone, status == http.StatusGone, "whether the export refuses %s", uri)
	}
	for _, r := range exported.responses {
		assert.Less(t, len(r.expr), maxNginxText, "length of an expression for %s", r.about)
	}
}
