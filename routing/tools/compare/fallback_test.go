package compare

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

// redirectsTo returns an [Options.Preview] of a gateway that redirects to one target.
func redirectsTo(location string) func(context.Context, []Request) ([]Preview, error) {
	return func(context.Context, []Request) ([]Preview, error) {
		return []Preview{{Owner: "acme", Route: "/*", Answer: Answer{Status: http.StatusFound, Location: location}}}, nil
	}
}

func TestRedirectsToTheSecondName(t *testing.T) {
	for _, tt := range []struct {
		logged, target string
		want           Verdict
	}{
		{"/a 404", "https://old.acme.test/a", ToOldServer},
		{"/a 301", "https://old.acme.test/a", ToOldServer},
		{"/a 301 /a/", "https://old.acme.test/a", ToOldServer},
		{"/a+b?c=1 302 https://files.acme.test/a", "https://OLD.acme.test/a%2Bb?c=1", ToOldServer},
		{"/a 200", "https://old.acme.test/a", IsFallback},
		{"/a 200", "https://old.acme.test/typo/a", IsRedirect},
		{"/a?c=1 200", "https://old.acme.test/a", IsRedirect},
		{"/a 404", "https://old.acme.test:8443/a", IsServed},
		{"/a 404", "https://files.acme.test/a", IsServed},
	} {
		c := newComparison(t, "")
		c.secondName, c.opts.Preview = "old.acme.test", redirectsTo(tt.target)

		if got := verdictsOf(run(t, c, logLines(tt.logged)...)); !slices.Equal(got, []Verdict{tt.want}) {
			t.Errorf("%s, then %s: got %q, want %q", tt.logged, tt.target, got, tt.want)
		}
	}
}

func TestFallbackIsComparedWithTheOldServer(t *testing.T) {
	mux := http.NewServeMux()
	mux.Handle("/folder/", sends("text/html", "a listing", false))
	mux.Handle("/loop", http.RedirectHandler("http://get.acme.test/loop", http.StatusFound))
	old := httptest.NewServer(mux)
	defer old.Close()

	for path, want := range map[string]Verdict{"/missing": ToOldServer, "/folder": ToOldServer, "/folder/": IsFallback, "/loop": LeadsBack} {
		c := newComparison(t, old.URL)
		c.secondName, c.opts.Preview = "old.acme.test", redirectsTo("https://old.acme.test"+path)
		c.opts.Targets = otherHosts(mux.ServeHTTP)

		if got := verdictsOf(run(t, c, "get.acme.test"+path)); !slices.Equal(got, []Verdict{want}) {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}

func TestParseSecondName(t *testing.T) {
	for name, want := range map[string]string{
		"old.acme.test":              "old.acme.test",
		"http://old.acme.test:8080/": "old.acme.test:8080",
		"old.acme.test/*":            "",
		"old acme":                   "",
	} {
		got, err := ParseSecondName(name)
		assert.Equal(t, want, got, name)
		assert.Equal(t, want != "", err == nil, "whether %q is accepted: %v", name, err)
	}
}
