package helm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestIndexLacksWithdrawnCharts(t *testing.T) {
	for name, file := range map[string]string{
		"YAML": `entries:
  rocket:
  - {version: 2.0.0+b1, urls: [rocket-2.0.0.tgz], keywords: &words [fast]}
  - {version: 1.10, urls: [rocket-1.10.tgz], keywords: *words}
`,
		"JSON": `{"entries":{"rocket":[{"version":"2.0.0","urls":["rocket-2.0.0.tgz"]},{"version":"1.10","keywords":["fast"]}]}}`,
	} {
		x := parse([]byte(file), "")
		if x.Without(&catalog.Package{Withdrawn: []catalog.Withdrawal{{Version: "0.1"}}}) != x {
			t.Errorf("%s: the withdrawal of an unlisted version changed the index", name)
		}

		got := string(x.Without(&catalog.Package{Withdrawn: []catalog.Withdrawal{{Version: "2.0.0"}}}).Body)
		assert.NotContains(t, got, "2.0.0", "%s: the index lists the withdrawn version", name)
		assert.Regexp(t, `version"?: ?"1.10"`, got, "%s: the index must keep the other entries", name)
		assert.Contains(t, got, "fast", "%s: the index must keep the other entries", name)
	}
}

func TestLinesAndParserRemoveTheSameCharts(t *testing.T) {
	const helm = `apiVersion: v1
entries:
  kite:
  - description: |
      version: 1.0.0

      - version: 3.0.0
    version: 2.0.0
  # the newest first
  rocket:
  - dependencies:
    - name: kite
      version: 1.0.0
    version: "2.0.0"
  - dependencies:
    - name: kite
      version: 2.0.0
    version: 1.0.0
  - version: '2.0.0'
    urls:
    - rocket-2.0.0.tgz
  sail: []
generated: "2026-03-01T10:00:00Z"
`
	for name, tt := range map[string]struct {
		index   string
		byLines bool
	}{
		"as Helm writes it":      {helm, true},
		"from Windows":           {strings.ReplaceAll(helm, "\n", "\r\n"), true},
		"with indented lists":    {"entries:\n  a:\n    - version: 2.0.0\n      urls:\n        - a\n    - version: 1.0.0", true},
		"without a last newline": {"entries:\n  a:\n  - version: 1.0.0\n  b:\n  - version: 2.0.0", true},
		"with a deeper list":     {"entries:\n  a:\n  - version: 1.0.0\n  b:\n      - version: 2.0.0\n", false},
		"with a shallower list":  {"entries:\n  a:\n    - version: 1.0.0\n  b:\n  - version: 2.0.0\n", false},
		"with a list in a line":  {"entries:\n  a:\n  - version: 1.0.0\n  b: [{version: 2.0.0}]\n", false},
		"with an anchor":         {"entries:\n  a:\n  - version: 2.0.0\n    home: &home x\n  - version: 1.0.0\n    home: *home\n", false},
		"with unindented text":   {"entries:\n  a:\n  - version: 3.0.0\n    description: \"One\nnote: two\"\n  - version: 2.0.0\n", false},
		"with a comment":         {"entries:\n  a:\n  - version: 2.0.0 # broken\n", false},
	} {
		isWithdrawn := func(version string) bool { return version == "2.0.0" }
		_, byLines := withoutLines([]byte(tt.index), isWithdrawn)
		assert.Equal(t, tt.byLines, byLines, name)

		got := parse([]byte(tt.index), "").Without(&catalog.Package{Withdrawn: []catalog.Withdrawal{{Version: "2.0.0"}}}).Body
		assert.YAMLEq(t, string(withoutNodes([]byte(tt.index), isWithdrawn)), string(got), name)
	}
}
