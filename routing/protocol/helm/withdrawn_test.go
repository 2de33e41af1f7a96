package helm

import (
	"strings"
	"testing"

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
		if strings.Contains(got, "2.0.0") || !strings.Contains(got, `version: "1.10"`) || !strings.Contains(got, "fast") {
			t.Errorf("%s: got\n%s", name, got)
		}
	}
}
