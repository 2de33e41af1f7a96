package python

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

func TestLongPagesAreReadWholeOrRefused(t *testing.T) {
	base := &url.URL{Scheme: "https", Host: "index.example"}
	if p, err := parseHTML([]byte(manyLinks(maxFiles)), base, "rocket-skates"); err != nil || len(p.Files) != maxFiles {
		t.Errorf("a page at the limit isn't read whole: %v", err)
	}

	for field, list := range map[string]string{
		"files":    `"files":[{}` + strings.Repeat(`,{}`, maxFiles) + `]`,
		"versions": `"files":[],"versions":["1"` + strings.Repeat(`,"1"`, maxFiles) + `]`,
	} {
		if _, err := parseJSON([]byte(`{"meta":{"api-version":"1.1"},`+list+`}`), base, "rocket-skates"); !errors.Is(err, errTooManyFiles) {
			t.Errorf("too many %s: got %v", field, err)
		}
	}
}

func TestClientsLearnThatAPageIsTooLarge(t *testing.T) {
	h := newHandler(t, Options{Transport: origins{"index.example": serveText("text/html", manyLinks(maxFiles+1))}})
	resp := do(h, hostWith(skatesProject()), new(recorder), "GET", "/simple/rocket-skates/")
	if body := read(t, resp); resp.StatusCode != http.StatusBadGateway || !strings.Contains(body, "more than 100000 files") {
		t.Errorf("got %d %.200s", resp.StatusCode, body)
	}
}
