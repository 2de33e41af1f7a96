package collect

import (
	"bytes"
	"encoding/json"
	"strconv"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// FuzzParse checks that the parser respects its limits, and reads single objects like
// encoding/json.
func FuzzParse(f *testing.F) {
	for _, s := range []string{
		`{"a":1}{"a":2}`, `[{"a":[1,{"b":null}]}]`, "{\"a\":\"\\ud83d\\ude00\xff\"}", `{"$time":1795521600,"$headers":{"a":["b"]}}`,
		`{"a":-1.5e+3,"b":{}}`, "\uFEFF{}", `{"":1}`, `{"a":{"":1}}`, `{"a":"\u0000"}`,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		limits := DefaultLimits()
		objects, fault := Parse(body, nil, limits, now)
		if len(objects) > limits.Objects {
			t.Fatalf("got %d objects, want at most %d", len(objects), limits.Objects)
		}
		if fault != nil {
			require.GreaterOrEqual(t, fault.At, int64(0), "offset of the fault %q", fault.Reason)
			require.LessOrEqual(t, fault.At, int64(len(body)), "offset of the fault %q", fault.Reason)
			require.NotEmpty(t, fault.Reason, "reason of the fault")
			require.GreaterOrEqual(t, fault.Status, 400, "status of the fault %q", fault.Reason)
			require.LessOrEqual(t, fault.Status, 499, "status of the fault %q", fault.Reason)
		}

		for _, o := range objects {
			if len(o.Variables) > limits.Keys {
				t.Fatalf("got %d values, want at most %d", len(o.Variables), limits.Keys)
			}
			for _, v := range o.Variables {
				require.NotEmpty(t, v.Name, "name of the variable with value %q", v.Value)
				require.LessOrEqual(t, len(v.Name), variables.MaxName, "length of the name %q", v.Name)
				require.LessOrEqual(t, len(v.Value), variables.MaxValue, "length of the value of %q", v.Name)
				require.True(t, utf8.ValidString(v.Name+v.Value), "invalid UTF-8 in %q = %q", v.Name, v.Value)
			}
			if !o.Time.IsZero() {
				require.WithinRange(t, o.Time, now.Add(-limits.Past), now.Add(maxAhead), "time of the object")
			}
		}

		if bytes.HasPrefix(body, []byte("\uFEFF")) {
			return
		}
		var want map[string]any
		d := json.NewDecoder(bytes.NewReader(body))
		d.UseNumber()
		if err := d.Decode(&want); err != nil || want == nil {
			if len(objects) == 1 && fault == nil && !bytes.HasPrefix(bytes.TrimSpace(body), []byte("[")) {
				t.Fatalf("accepted %q, which encoding/json rejects: %v", body, err)
			}
			return
		}
		if len(objects) == 0 {
			if fault == nil {
				t.Fatalf("got neither an object nor a fault for %q", body)
			}
			return // over a limit, or an invalid property
		}
		// If names repeat, callers choose which value counts.
		last := map[string]string{}
		for _, v := range objects[0].Variables {
			last[v.Name] = v.Value
		}
		if len(last) != len(objects[0].Variables) {
			return
		}
		checkValues(t, "", want, last)
	})
}

// checkValues checks that got has the flattened value under name.
func checkValues(t *testing.T, name string, value any, got map[string]string) {
	t.Helper()
	leaf := ""
	switch v := value.(type) {
	case nil:
		return
	case map[string]any:
		for k, child := range v {
			full := k
			if name != "" {
				full = name + "." + k
			} else if len(k) > 1 && k[0] == '$' {
				if _, ok := got[k]; !ok { // a special property
					continue
				}
			}
			checkValues(t, full, child, got)
		}
		if len(v) > 0 || name == "" {
			return
		}
		leaf = "{}"
	case []any:
		for i, child := range v {
			full := strconv.Itoa(i)
			if name != "" {
				full = name + "." + full
			}
			checkValues(t, full, child, got)
		}
		if len(v) > 0 {
			return
		}
		leaf = "[]"
	case bool:
		leaf = strconv.FormatBool(v)
	case json.Number:
		leaf = v.String()
	case string:
		leaf = v
	}
	if name == "" {
		return
	}
	require.Contains(t, got, name, "parsed variables")
	require.Equal(t, event.Cut(leaf, variables.MaxValue), got[name], "variable %q", name)
}
