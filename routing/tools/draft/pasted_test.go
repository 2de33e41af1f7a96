package draft

import (
	"strings"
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

func TestAFailingPullOrPipLineNamesWhereTheGatewayAsks(t *testing.T) {
	image := &catalog.Package{Type: catalog.Docker, Image: &catalog.Image{Registry: "registry.test", Repository: "acme/rokcet"}}
	image.Withdrawn = []catalog.Withdrawal{{Version: "1.4.2"}}
	project := &catalog.Package{Type: catalog.Python, Index: &catalog.PythonProject{Project: "rocket", RepositoryURL: "https://index.test/simple/"}}

	for _, tt := range []struct {
		p                     *catalog.Package
		path, place, sentence string
	}{
		{image, "/v2/rocket/manifests/1.0", "registry.test/acme/rokcet", "asks registry.test for the repository acme/rokcet. If that is wrong"},
		{project, "/simple/rocket/", "index.test/simple/rocket/", "asks the index https://index.test/simple/ for the project rocket. If that is wrong"},
		{image, "/v2/rocket/manifests/1.4.2", "", ""},
	} {
		e := table.Explanation{URL: "https://get.test" + tt.path, Package: tt.p, Fails: true, Status: 404}
		addWhereAsked(&e)

		v := Judge(t.Context(), e, nil)
		assert.Equal(t, tt.place, v.LeadsTo, tt.path)
		assert.Contains(t, v.Detail, tt.sentence, tt.path)
		assert.Equal(t, tt.place != "", strings.Contains(e.Summary, "History"), tt.path)
	}
}
