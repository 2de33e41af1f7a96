package helm

import (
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
		assert.Contains(t, got, `version: "1.10"`, "%s: the index must keep the other entries", name)
		assert.Contains(t, got, "fast", "%s: the index must keep the other entries", name)
	}
}
