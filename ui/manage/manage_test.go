package manage

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

func TestPagesOfAList(t *testing.T) {
	for _, c := range []struct {
		items, number int
		want          string
	}{
		{0, 1, "[] { }"},
		{2, 0, "[1 2] { }"},
		{3, -1, "[1 2] { /x?q=a&page=2}"},
		{5, 2, "[3 4] {/x?q=a&page=1 /x?q=a&page=3}"},
		{5, 9, "[5] {/x?q=a&page=2 }"},
	} {
		if got := fmt.Sprint(pageOf([]int{1, 2, 3, 4, 5}[:c.items], c.number, 2, "/x", [2]string{"q", "a"})); got != c.want {
			t.Errorf("page %d of %d items: got %s, want %s", c.number, c.items, got, c.want)
		}
	}
}

func TestRefusedSignInsSayHowLongToWait(t *testing.T) {
	for err, want := range map[error]struct{ retryAfter, wait string }{
		&access.WaitError{After: time.Millisecond}:        {"1", "a second"},
		&access.WaitError{After: 1001 * time.Millisecond}: {"2", "2 seconds"},
		&access.WaitError{After: 89 * time.Second}:        {"89", "89 seconds"},
		&access.WaitError{After: 121 * time.Second}:       {"121", "3 minutes"},
		access.ErrBusy: {"5", "5 seconds"},
	} {
		w := httptest.NewRecorder()
		status, message := PasswordRefusal(w, err)
		assert.Equal(t, http.StatusTooManyRequests, status, "status for a wait of %s", want.wait)
		assert.Equal(t, want.retryAfter, w.Header().Get("Retry-After"), "Retry-After for a wait of %s", want.wait)
		assert.Contains(t, message, "Wait "+want.wait+" and", "message")
	}
}

func TestBrowserNames(t *testing.T) {
	for agent, want := range map[string]string{
		"Mozilla/5.0 (Windows NT 10.0) Chrome/140.0 Safari/537.36 Edg/140.0": "Edge on Windows",
		"Mozilla/5.0 (Linux; Android 16) Chrome/140.0 Safari/537.36":         "Chrome on Android",
		"Mozilla/5.0 (iPhone; like Mac OS X) Safari/604.1":                   "Safari on iPhone",
		"curl/8.5.0": "curl", "Lynx (Linux)": "Browser on Linux", "": "Unknown browser",
	} {
		if got := browserName(agent); got != want {
			t.Errorf("%q: got %q, want %q", agent, got, want)
		}
	}
}

func TestMistakesNameTheirField(t *testing.T) {
	var m mistakes
	for _, field := range []string{"routes[0].outgoing_url", "domains[1].name", "image.mirrors[2].origin", "image.mirrors[0].for", "routes[0].outgoing_url"} {
		m.add(field, "wrong")
	}
	want := []mistake{
		{"wrong-routes-0-outgoing-url", "Route 1, redirect URL", "Wrong."},
		{"wrong-domains-1-name", "Domain 2", "Wrong."},
		{"wrong-image-mirrors-2-origin", "Mirrors", "Wrong."},
		{"wrong-image-mirrors-0-for", "Mirrors", "Wrong."},
	}
	require.Equal(t, want, m.List, "mistakes")
	assert.Same(t, &m.List[2], m.Below("image.mirrors"), "first mistake below image.mirrors")
	assert.Nil(t, m.Below("index.mirrors"), "first mistake below index.mirrors")
}

func TestSnippetsOfBadgesEscapeTheWebsite(t *testing.T) {
	got := snippets("https://gate.example/b?a&b", "downloads", `https://x.example/(a) "b"`)
	for i, want := range []string{
		`[![downloads](https://gate.example/b?a&b)](https://x.example/%28a%29%20"b")`,
		`<a href="https://x.example/(a) &quot;b&quot;"><img alt="downloads" src="https://gate.example/b?a&amp;b"></a>`,
	} {
		if got[i].Text != want {
			t.Errorf("got  %s\nwant %s", got[i].Text, want)
		}
	}
}

// A field that the comparison misses makes a different package look like a form that was sent twice.
func TestVersionsOfAPackageDifferInEachField(t *testing.T) {
	forms := map[catalog.PackageType][]string{
		catalog.Docker: {"owner", "name", "description", "about", "website", "domain", "registry", "repository", "pulled_as", "registries", "mirrors", "proxied"},
		catalog.Python: {"index", "indexes", "mirrors"},
		catalog.File:   {"route_path", "route_url", "route_others", "route_mirrors", "route_status", "route_domain"},
		catalog.Event:  {"restricted"},
	}
	for typ, fields := range forms {
		for _, field := range fields {
			v := url.Values{"type": {string(typ)}, "route_path": {"/"}, "route_url": {"https://x.example"}}
			before := readPackageForm(v)
			v.Set(field, "301")
			after := readPackageForm(v)
			if len(differences(factsOf(before.packageOf(nil), after.packageOf(nil)))) == 0 {
				t.Errorf("%s: no difference in %s", typ, field)
			}
		}
	}
}

func TestPythonProjectsKeepANameOfTheirOwn(t *testing.T) {
	base := &catalog.Package{Type: catalog.Python, Name: "old", Index: &catalog.PythonProject{Project: "on-pypi"}}
	form := packageForm{Name: "new"}
	if got := form.packageOf(base).Index.Project; got != "on-pypi" {
		t.Errorf("got %s after renaming the package", got)
	}
}

func TestRefusedNotificationsSayWhy(t *testing.T) {
	for err, want := range map[error]page.Refused{
		&notify.Mistake{Field: "kind", Message: "Select one."}: {Part: "new", Wrong: "kind", Message: "Select one."},
		&notify.DeliveryError{Err: io.EOF}:                     {Part: "new", Wrong: "address", Message: "The message was not delivered: EOF."},
		notify.ErrTooMany:                                      {Part: "new", Message: "You have sent too many messages. Try again in an hour."},
	} {
		if got := notificationRefused(err, "new"); !reflect.DeepEqual(got, &want) {
			t.Errorf("%v: got %#v, want %#v", err, got, want)
		}
	}
}

func TestOwnedObjectsAreCountedUpToALimit(t *testing.T) {
	for n, want := range map[int]string{0: "", 1: "1 pixel", 1000: "1,000 pixels", 1001: "1,000 or more pixels"} {
		if got := quantity("pixel", "pixels", slices.Values(make([]int, n))); got != want {
			t.Errorf("%d: got %q, want %q", n, got, want)
		}
	}
}

func TestExamplesOfPatterns(t *testing.T) {
	for pattern, want := range map[string]string{"{ a, b}/{c,d}/**": "a/c/IMAGE", "{a,b/*": "{a,b/IMAGE"} {
		if got := exampleImage(pattern); got != want {
			t.Errorf("%s: got %s, want %s", pattern, got, want)
		}
	}
}
