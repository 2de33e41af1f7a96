package template

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRegexpsFindTheValuesOfTheTemplate(t *testing.T) {
	for source, urls := range map[string]string{
		"/f/{v}.zip":               "/f/1.zip /f/1xzip /f/1/2.zip /f/.zip",
		"/f/{+p}/x":                "/f/a/b/x /f/a?b/x",
		"/A_~%2F{v}":               "/A_~%2F1 /A_~%2f1 /A_~/1",
		"/q?p=a%2Bb/{v}":           "/q?p=a%2Bb%2F1 /q?p=a%2bb/1 /q?p=a+b/1",
		"/a+b/%C3%A9@{v}":          "/a+b/%C3%A9@1 /a%2bb/%c3%a9%401 /aab/%C3%A9@1",
		"/r-{version}-{os}-{arch}": "/r-1.2-rc.1-linux-x86-64 /r-v1-darwin-arm64 /r-a-b-c",
		"/get?v={v}&c=a%20b&beta":  "/get?v=1&c=a+b&beta /get?beta=&x=1&c=a%20b&v=1&y /get?xv=1&c=a+b&beta /get?v=1&c=a+b",
	} {
		in := mustIncoming(t, source)
		list, _, err := in.Regexps(false)
		require.NoError(t, err)
		for url := range strings.FieldsSeq(urls) {
			got := map[string]string{}
			for _, re := range list {
				if groups := regexp.MustCompile(re.Expr + "$").FindStringSubmatch(url); groups != nil {
					for i, v := range re.Groups {
						got[in.Name(v)] = groups[i+1]
					}
					break
				}
			}
			if want, _ := matchURL(in, url); !maps.Equal(got, want) {
				t.Errorf("%s at %s: got %v from %v, want %v", source, url, got, list, want)
			}
		}
	}
}

func TestLimitsOfRegexps(t *testing.T) {
	list, exact, _ := mustIncoming(t, "/{a}/{b}/{b}").Regexps(true)
	assert.True(t, exact, "the expression for a repeated variable must be exact")
	assert.Equal(t, `[{^/([^/?]+)/([^/?]+)/\2 [0 1]}]`, fmt.Sprint(list), "expressions for a repeated variable")

	if _, exact, _ := mustIncoming(t, "/{version}-{os}").Regexps(true); exact {
		t.Error("values that are divided by their shapes are said to be exact")
	}
	if _, _, err := mustIncoming(t, "/{?a,b,c,d}").Regexps(true); !errors.Is(err, ErrNoRegexp) {
		t.Errorf("four parameters: got %v", err)
	}
}

func TestReplacement(t *testing.T) {
	for source, want := range map[string]struct {
		url, fragment      string
		hasQuery, noRegexp bool
	}{
		"/$/{a}{/b}":   {url: "/%24/$0/$1"},
		"/{?a,b}#{a}":  {url: "/?a=$0&b=$1", fragment: "#$0", hasQuery: true},
		"/x{;a}?c{&b}": {url: "/x;a=$0?c&b=$1", hasQuery: true},
		"/{a:2}":       {url: "/$0", noRegexp: true},
	} {
		t.Run(source, func(t *testing.T) {
			out, err := ParseOutgoing("https://o.test"+source, []string{"a", "b"})
			require.NoError(t, err)

			url, fragment, query, err := out.Replacement(func(v int) string { return fmt.Sprint("$", v) })
			assert.Equal(t, "https://o.test"+want.url, url, "URL")
			assert.Equal(t, want.fragment, fragment, "fragment")
			assert.Equal(t, want.hasQuery, query, "whether the URL has a query")
			assert.Equal(t, want.noRegexp, errors.Is(err, ErrNoRegexp), "whether the error is ErrNoRegexp: %v", err)
		})
	}
}

func TestEscapePath(t *testing.T) {
	if got, want := EscapePath("/a b/%2F%/é+@?"), "/a%20b/%2F%25/%C3%A9+@%3F"; got != want {
		t.Errorf("escaped path: got %s, want %s", got, want)
	}
}
