package draft

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

func TestLikeliestURLOfAPastedText(t *testing.T) {
	for text, want := range map[string]string{
		"https://get.acme.org/a;b$c":                 "https://get.acme.org/a;b$c",
		"https://kim:secret@get.acme.org/a":          "https://get.acme.org/a",
		"https://bücher.test/a":                      "https://xn--bcher-kva.test/a",
		"curl -fL https://get.acme.org/a | sh":       "https://get.acme.org/a",
		"docker pull get.acme.org/acme/rocket:1.2":   "https://get.acme.org/v2/acme/rocket/manifests/1.2",
		"helm repo add acme https://charts.acme.org": "https://charts.acme.org/index.yaml",
		"nonsense": "nonsense",
	} {
		assert.Equal(t, want, urlsIn(text)[0], text)
	}
}

func TestPinnedVersionFailsIfItIsWithdrawn(t *testing.T) {
	p := &catalog.Package{Name: "rocket", Type: catalog.Python, Index: &catalog.PythonProject{Project: "rocket"}}
	p.Withdrawn = []catalog.Withdrawal{{Version: "1.2.0", Reason: "Broken"}}

	for command, fails := range map[string]bool{
		"pip install rocket==1.2.0": true, "pip install 'rocket[cli]==1.2'": true, "pip install rocket==1.1": false,
		"pip install rocket requests==1.2.0": false, `pip install requests==2.0 "Rocket == 1.2"`: true, "pip install rocket>=1.2.0": false,
	} {
		e := table.Explanation{Package: p}
		addPinnedVersion(&e, command)
		assert.Equal(t, fails, e.Fails, command)
	}
}

func TestEachProjectOfAPipCommandIsACandidate(t *testing.T) {
	urls := urlsIn("pip install --extra-index-url https://get.acme.org/simple/ ./local requests 'Rocket_Skates[cli]==1.2'")
	assert.Subset(t, urls, []string{"https://get.acme.org/simple/requests/", "https://get.acme.org/simple/rocket-skates/"})
}
