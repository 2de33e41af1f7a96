package python

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestLongPagesAreReadWholeOrRefused(t *testing.T) {
	base := &url.URL{Scheme: "https", Host: "index.example"}
	p, err := parseHTML([]byte(manyLinks(maxFiles)), base, "rocket-skates")
	require.NoError(t, err, "page at the limit")
	assert.Equal(t, maxFiles, len(p.Files), "files read from a page at the limit")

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
	body := read(t, resp)
	assert.Equal(t, http.StatusBadGateway, resp.StatusCode, "status")
	assert.Contains(t, body, "more than 100000 files")
}
