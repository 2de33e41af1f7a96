package document

import (
	"strings"
	"testing"
)

func listing(domains string) string {
	return "organizations: [{name: acme}]\npackages: [{owner: acme, name: p, type: file, routes: [], domains: [" + domains + "]}]\n"
}

func TestFilesListTheDefaultHost(t *testing.T) {
	w := newTestCatalog(t)
	w.opts.BaseDomain = "base.test"
	for _, step := range []struct {
		domains string
		want    bool
	}{{"acme.gateway.base.test, a.test", true}, {"a.test", false}, {"a.test, default_host", true}, {"default_host", false}} {
		w.apply(listing(step.domains))
		if got := strings.Contains(w.export(), "default_host"); got != step.want {
			t.Errorf("after %s: got the export %s", step.domains, w.export())
		}
	}
}

func TestDomainsAfterTheDefaultHostKeepTheirPosition(t *testing.T) {
	_, problems := newTestCatalog(t).plan(listing("default_host, 'no domain'"))
	assertOneProblem(t, problems, "domains[1]", "an invalid second domain")
}
