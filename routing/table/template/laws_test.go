package template

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/yosida95/uritemplate/v3"
	"pgregory.net/rapid"
)

// Templates and values are made of few characters, so that they often match.
var (
	literalGen    = rapid.SampledFrom([]string{"/", "/", "/", "a", "b", "-", ".", ",", "+", "%2F", "%25", "é", "%E9", " ", "/a", "-b", ";"})
	expressionGen = rapid.SampledFrom([]string{"{v}", "{w}", "{x}", "{+p}", "{v,w}", "{/v}", "{.w}", "{;v}", "{/v,w}", "{+p,q}", "{v}-{w}", "{version}-{platform}", "{version}{arch}"})
	queryGen      = rapid.SampledFrom([]string{"", "", "", "{?v}", "{?y,z}", "?a=1", "?a={y}", "?a=x{y}b&c=2{&z}", "?a&b={+p}", "?k={v},{w}"})
	charGen       = rapid.SampledFrom([]string{"a", "b", "1", "-", ".", "/", ",", "+", "%", "2F", "é", " ", "?", "#", "&", "=", ";", "\xff", "日"})
)

func drawIncoming(t *rapid.T) *Incoming {
	s := "/"
	for range rapid.IntRange(0, 5).Draw(t, "pieces") {
		if rapid.Bool().Draw(t, "variable") {
			s += expressionGen.Draw(t, "expression")
		} else {
			s += literalGen.Draw(t, "literal")
		}
	}
	in, err := ParseIncoming(s + queryGen.Draw(t, "query"))
	if err != nil {
		t.Skip("not a template")
	}
	return in
}

func drawValues(t *rapid.T, in *Incoming, chars *rapid.Generator[string]) map[string]string {
	values := map[string]string{}
	for _, n := range in.Names() {
		values[n] = strings.Join(rapid.SliceOfN(chars, 1, 4).Draw(t, n), "")
	}
	return values
}

// drawURL draws a URL that the template may match: one of its expansions, or one with changes
// that clients make.
func drawURL(t *rapid.T, in *Incoming) string {
	url, err := in.Expand(drawValues(t, in, charGen))
	require.NoError(t, err)
	switch rapid.IntRange(0, 4).Draw(t, "client") {
	case 0:
		url = strings.NewReplacer("%2F", "%2f", "%C3%A9", "é").Replace(url)
	case 1:
		url = strings.NewReplacer("%2B", "+", "%2C", ",", "-", "%2D").Replace(url)
	case 2:
		i := rapid.IntRange(1, len(url)).Draw(t, "at")
		url = url[:i] + rapid.SampledFrom([]string{"a", "-", "/", "%2F", "+", "%41", "é"}).Draw(t, "inserted") + url[i:]
	}
	return url
}

// TestExpandReversesMatch checks that the values found in a URL expand to the same URL, after
// decoding both.
func TestExpandReversesMatch(t *testing.T) {
	matched := 0
	rapid.Check(t, func(t *rapid.T) {
		in := drawIncoming(t)
		url := drawURL(t, in)
		values, ok := matchURL(in, url)
		if !ok {
			return
		}
		matched++
		again, err := in.Expand(values)
		require.NoError(t, err)
		if !within(again, url) {
			t.Fatalf("%s: found %q in %s, which expand to %s", in, values, url, again)
		}
	})
	if matched == 0 {
		t.Error("no URL matched")
	}
}

// within reports whether whole is the same as url after decoding both. It may have more query
// parameters, in any order.
func within(url, whole string) bool {
	path, params := decoded(url)
	wholePath, rest := decoded(whole)
	for _, p := range params {
		i := slices.Index(rest, p)
		if i < 0 {
			return false
		}
		rest = slices.Delete(rest, i, i+1)
	}
	return path == wholePath
}

// decoded returns a URL's path, decoded by segment, and its query parameters.
func decoded(url string) (path string, params [][2]string) {
	path, query, _ := strings.Cut(url, "?")
	b, _, _ := canonical(nil, nil, path, false)
	for p := range strings.SplitSeq(query, "&") {
		if p == "" {
			continue
		}
		name, value, _ := strings.Cut(p, "=")
		name, _ = decodeQuery(name)
		value, _ = decodeQuery(value)
		params = append(params, [2]string{name, value})
	}
	return string(b), params
}

// TestExpandedURLsRoundTripExactly checks that URLs expanded by RFC 6570 match and expand to the
// same bytes. It excludes characters that {+v} does not encode and that change the meaning of the
// URL: the delimiters of query and fragment, "+" for a space in a query, and "%" before two hex
// digits. It also excludes ",", because {v},{w} can split "a,,b" in two ways.
func TestExpandedURLsRoundTripExactly(t *testing.T) {
	chars := charGen.Filter(func(c string) bool { return !strings.Contains("?#&+,", c) })
	matched := 0
	rapid.Check(t, func(t *rapid.T) {
		in := drawIncoming(t)
		put := drawValues(t, in, chars)
		if strings.Contains(in.String(), "{+") && anyTriplet(put) {
			return
		}
		url, err := in.Expand(put)
		require.NoError(t, err)
		values, ok := matchURL(in, url)
		if !ok {
			return
		}
		matched++
		again, err := in.Expand(values)
		require.NoError(t, err)
		if again != url {
			t.Fatalf("%s: found %q in %s, which expand to %s", in, values, url, again)
		}
	})
	if matched < 20 {
		t.Errorf("%d URLs matched, want at least 20", matched)
	}
}

// anyTriplet reports whether a value has an escape, such as %2F, which {+v} does not encode.
func anyTriplet(values map[string]string) bool {
	for _, v := range values {
		for i := range len(v) {
			if _, ok := triplet(v, i); ok {
				return true
			}
		}
	}
	return false
}

// TestMatchReversesExpand checks that matching an expanded URL returns the same values. It excludes
// values with characters of the template's literals, or with escapes under {+v}.
func TestMatchReversesExpand(t *testing.T) {
	for _, tmpl := range []string{
		"/f/{v}", "/f/{v}/app-{v}.zip", "/{a}-{b}-{c}", "/{a,b}", "/x{/a,b}", "/x{.a,b}", "/x{;a,b}", "/x{?a,b}", "/x?k=1{&a}",
		"/f/{+p}/end", "/f/{+p}", "/get?file=app-{v}.zip&p={p}", "/{v}?v={v}", "/{a}-{b}?q={c}.{d}",
	} {
		in := mustIncoming(t, tmpl)
		t.Run(tmpl, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				literals := tmpl
				for _, n := range in.Names() {
					literals = strings.ReplaceAll(literals, n, "")
				}
				chars := rapid.SampledFrom([]string{"1", "2", "Z", "_", "~", "é", "日", " ", "%", "+", ":", "@", "!", "\xff", "\"", "<", "|"}).
					Filter(func(c string) bool { return !strings.Contains(literals, c) })
				values := drawValues(t, in, chars)
				if strings.Contains(tmpl, "{+") && anyTriplet(values) {
					return
				}
				url, err := in.Expand(values)
				require.NoError(t, err)
				got, ok := matchURL(in, url)
				require.True(t, ok, "the template must match %s, its expansion of %q", url, values)
				require.Equal(t, values, got, "values found in %s", url)
			})
		})
	}
}

// TestOutgoingExpandsLikeURITemplate compares our expansions with the uritemplate library's. It
// excludes text outside ASCII and escapes under {+v}, which the library expands incorrectly.
func TestOutgoingExpandsLikeURITemplate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tmpl := ""
		for range rapid.IntRange(1, 6).Draw(t, "pieces") {
			tmpl += rapid.SampledFrom([]string{
				"a", "/", "-", "%41", "{v}", "{+v}", "{#v}", "{.v}", "{/v}", "{;v}", "{?v}", "{&v}", "{v,w}", "{+v,w}", "{#v,w}",
				"{.v,w}", "{/v,w}", "{;v,w}", "{?v,w}", "{&v,w}", "{v:2}", "{+v:3}", "{/v:1,w}", "{?v:2}", "{v*}", "{?w*}",
			}).Draw(t, "piece")
		}
		values := map[string]string{}
		library := uritemplate.Values{}
		for _, n := range []string{"v", "w"} {
			if rapid.IntRange(0, 3).Draw(t, "defined") > 0 {
				values[n] = rapid.StringOfN(rapid.RuneFrom([]rune("ab1-./,+:?#&= \"<~!*'()")), 0, 6, -1).Draw(t, n)
				library.Set(n, uritemplate.String(values[n]))
			}
		}
		names := []string{"v", "w"}
		o, err := expander(tmpl, names)
		require.NoError(t, err)
		var c Captures
		c.Reset(len(names))
		for i, n := range names {
			if v, ok := values[n]; ok {
				c.vars[i] = textCapture(v)
			}
		}
		got := string(o.append(nil, o.all(), c.vars, "sig=")) // which keeps a "+"
		want, err := uritemplate.MustNew(tmpl).Expand(library)
		require.NoError(t, err)
		if got != want {
			t.Fatalf("%q with %q expands to %q, in the library to %q", tmpl, values, got, want)
		}
	})
}
