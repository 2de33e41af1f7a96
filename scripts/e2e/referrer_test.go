package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestPrivateParametersOfAPageAreStoredNowhere(t *testing.T) {
	t.Parallel()
	const token, mailbox, campaign = "Jq4wT8zLm2Xc", "robin.okafor", "spring-k7Vd"
	tab := openTab(t)

	archive, passphrase := t.TempDir(), writeTemp(t, "passphrase", "correct horse battery\n")
	n := harness.StartNode(t)
	n.Apply(`{organizations: [{name: acme}], pixels: [{owner: acme, name: site, id: px-site}]}`)

	_, port, _ := strings.Cut(n.Gateway, ":")
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<!DOCTYPE html><img referrerpolicy="no-referrer-when-downgrade" src="http://static.gateway.localhost:%s/a.png?x-pxid=px-site">`, port)
	}))
	defer site.Close()

	steps(t, tab, chromedp.Navigate(site.URL+"/reset?token="+token+"&mail="+mailbox+"%40example.org&utm_campaign="+campaign))
	harness.WaitFor(t, "the view", func() error {
		if views := n.Count("select count(*) from events"); views != 1 {
			return fmt.Errorf("there are %d events", views)
		}
		return nil
	})

	files := readFiles(t, n.Dir) // too large to print
	assert.True(t, strings.Contains(files, campaign), "the data directory lacks the campaign %q", campaign)
	assert.False(t, strings.Contains(files, token), "the data directory has the token %q", token)
	assert.False(t, strings.Contains(files, mailbox), "the data directory has the address %q", mailbox)

	// Backups and archives are compressed, so they are restored to be searched.
	backup := filepath.Join(t.TempDir(), "backup")
	n.Run("backup", backup, "--passphrase-file", passphrase)
	restartWith(n, "--archive-url="+archive, "--archive-passphrase-file="+passphrase)
	awaitRound(t, n)
	n.Stop()

	for _, source := range []string{backup, archive} {
		empty := &harness.Node{Dir: t.TempDir()}
		if out, err := empty.Try("restore", source, "--passphrase-file", passphrase); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}

		rows := fmt.Sprint(harness.StartNodeWith(t, harness.NodeOptions{Dir: empty.Dir}).SQL("from events"))
		assert.Contains(t, rows, "/reset?utm_campaign="+campaign, "events restored from %s", source)
		assert.NotContains(t, rows, token, "events restored from %s", source)
		assert.NotContains(t, rows, mailbox, "events restored from %s", source)
	}
}

func TestThePixelsScriptCountsEachPageOfAnApplication(t *testing.T) {
	t.Parallel()
	tab := openTab(t)
	n := harness.StartNode(t)
	n.Apply(`{organizations: [{name: acme}], pixels: [{owner: acme, name: site, id: px-site}]}`)

	var list struct{ Pixels []struct{ SPA string } }
	require.NoError(t, n.Call(http.MethodGet, "/v1/pixels", nil, &list))
	_, port, _ := strings.Cut(n.Gateway, ":")
	script := strings.Replace(list.Pixels[0].SPA, "/a.png", ":"+port+"/a.png", 1)

	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Security-Policy", "connect-src 'none'")
		fmt.Fprint(w, "<!DOCTYPE html>"+script)
	}))
	defer site.Close()

	steps(t, tab, chromedp.Navigate(site.URL+"/?email=kim%40example.org&utm_source=news&code=Qm7x"))

	var want []string
	for _, step := range []struct{ script, view string }{
		{script: `history.replaceState(0, "", "/#/")`, view: "/?utm_source=news"},
		{script: `history.pushState(0, "", "/search")`, view: "/search"},
		{script: `history.replaceState(0, "", "?q=k"); location.hash = "usage"; history.pushState(0, "", "/guide;code=Qm7x")`, view: "/guide"},
		{script: `history.back()`, view: "/search"},
		{script: `location.hash = "/install?code=Qm7x"`, view: "/search#/install"},
		{script: `location.hash = "/install?id=2"; location.hash = "/done/code=Qm7x"`, view: "/search#/done"},
	} {
		evaluate[bool](t, tab, step.script+"; true")
		want = append(want, site.URL+step.view)

		harness.WaitFor(t, "the views after "+step.script, func() error {
			if got := n.SQL("select string_agg(page, ' ' order by time) as pages from events where counted")[0]["pages"]; got != strings.Join(want, " ") {
				return fmt.Errorf("pages of the counted views: got %v, want %s", got, want)
			}
			return nil
		})
	}
}

func TestAParameterIsErasedFromThePagesOfAPixel(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	n.Apply(`{organizations: [{name: acme}], pixels: [{owner: acme, name: site, id: px-site}]}`)

	n.Get(http.MethodGet, "static.gateway.localhost", "/a.png?x-pxid=px-site&page="+url.QueryEscape("https://a.example/?mail=kim&step=2"))
	n.AwaitEvents()

	erase := []string{"create", "erasure", "acme", "pixel=site", "variable=mail"}
	_, err := n.Try(erase...)
	require.ErrorContains(t, err, "in a URL of 1 stored event of this pixel", "an erasure without --yes")

	n.Run(append(erase, "--yes")...)
	harness.WaitFor(t, "the erasure", func() error {
		if n.Count("select count(*) from events where page = 'https://a.example/?step=2' and variables['page'] = page") != 1 {
			return fmt.Errorf("got %v", n.SQL("select page, variables from events"))
		}
		return nil
	})
}
