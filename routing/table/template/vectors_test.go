package template

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// vectorDir has the test vectors of RFC 6570 and their extensions. They are outside of the
// repository because of their license.
const vectorDir = "../../../../shared/reference/uri-template-vectors"

type vectorGroup struct {
	Level     int                        `json:"level"`
	Variables map[string]json.RawMessage `json:"variables"`
	Cases     [][]json.RawMessage        `json:"testcases"`
}

func readVectors(t *testing.T, name string) map[string]vectorGroup {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(vectorDir, name))
	if errors.Is(err, fs.ErrNotExist) {
		t.Skipf("test vectors not found: %v", err)
	}
	require.NoError(t, err)
	var groups map[string]vectorGroup
	if err := json.Unmarshal(b, &groups); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return groups
}

// TestVectors expands the vectors whose values are text. Values from URLs always are.
func TestVectors(t *testing.T) {
	tried := 0
	for _, file := range []string{"spec-examples.json", "spec-examples-by-section.json", "extended-tests.json"} {
		for name, group := range readVectors(t, file) {
			t.Run(file+"/"+name, func(t *testing.T) {
				texts := decodeValues(t, group.Variables)
				for _, c := range group.Cases {
					tmpl, want := decodeCase(t, c)
					names, ok := variablesOf(t, tmpl, texts)
					if !ok {
						continue
					}
					tried++
					if got := expandOutgoing(t, tmpl, names, texts); !slices.Contains(want, got) {
						t.Errorf("%q expands to %q, want one of %q", tmpl, got, want)
					}
				}
			})
		}
	}
	if !t.Failed() && tried < 100 {
		t.Errorf("%d vectors were tested, want at least 100", tried)
	}
}

func TestNegativeVectors(t *testing.T) {
	for name, group := range readVectors(t, "negative-tests.json") {
		texts := decodeValues(t, group.Variables)
		for _, c := range group.Cases {
			tmpl, _ := decodeCase(t, c)
			// These fail only for composite values, which outgoing templates don't have.
			if tmpl == "{keys:1}" || tmpl == "{+keys:1}" {
				continue
			}
			names := slices.Collect(func(yield func(string) bool) {
				for n := range texts {
					if !yield(n) {
						return
					}
				}
			})
			if _, err := expander(tmpl, append(names, "list", "keys", "default-graph-uri")); err == nil {
				t.Errorf("%s: %q: got no error", name, tmpl)
			}
		}
	}
}

// decodeValues returns the variables that are text. Undefined ones are nil.
func decodeValues(t *testing.T, raw map[string]json.RawMessage) map[string]*string {
	t.Helper()
	texts := map[string]*string{}
	for name, b := range raw {
		var v any
		require.NoError(t, json.Unmarshal(b, &v))
		switch v := v.(type) {
		case nil:
			texts[name] = nil
		case string:
			texts[name] = &v
		case float64:
			s := string(b)
			texts[name] = &s
		}
	}
	return texts
}

func decodeCase(t *testing.T, c []json.RawMessage) (tmpl string, want []string) {
	t.Helper()
	require.NoError(t, json.Unmarshal(c[0], &tmpl))
	var one string
	if json.Unmarshal(c[1], &one) == nil {
		return tmpl, []string{one}
	}
	_ = json.Unmarshal(c[1], &want) // false: no expansion
	return tmpl, want
}

// variablesOf returns a template's variables, and whether all are text or undefined.
func variablesOf(t *testing.T, tmpl string, texts map[string]*string) ([]string, bool) {
	t.Helper()
	tokens, err := tokenize(nil, tmpl)
	require.NoError(t, err)
	var names []string
	for _, tok := range tokens {
		if tok.name == "" {
			continue
		}
		if _, ok := texts[tok.name]; !ok && tok.name != "undef" {
			return nil, false
		}
		names = append(names, tok.name)
	}
	return names, true
}

func expandOutgoing(t *testing.T, tmpl string, names []string, texts map[string]*string) string {
	t.Helper()
	o, err := expander(tmpl, names)
	if err != nil {
		t.Fatalf("%q: %v", tmpl, err)
	}
	var c Captures
	c.Reset(len(names))
	for i, n := range names {
		if v := texts[n]; v != nil {
			c.vars[i] = textCapture(*v)
		}
	}
	return string(o.append(nil, o.all(), c.vars, ""))
}

// textCapture returns a capture whose value does not come from a URL.
func textCapture(s string) capture { return capture{text: s, from: fromQuery, set: true} }
