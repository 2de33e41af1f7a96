package document

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestFlagsFollowTheirDeclaration(t *testing.T) {
	const file = "organizations: [{name: harbor}]\npackages: [{owner: harbor, id: g, name: glider, type: %s, %s}]\n"
	for _, flag := range catalog.PackageFlags {
		w := newTestCatalog(t)
		on := flag.Key + ": true"
		for _, step := range []struct {
			key  string
			want bool
		}{{on, true}, {"", slices.Contains(StayingKeys("package"), flag.Key)}, {on, true}, {flag.Key + ": false", false}} {
			w.apply(fmt.Sprintf(file, "file, routes: []", step.key))
			if got := strings.Contains(w.export(), on); got != step.want {
				t.Errorf("%s after %q: got %t, want %t", flag.Key, step.key, got, step.want)
			}
		}

		_, problems := newTestCatalog(t).plan(fmt.Sprintf(file, "npm", on))
		assertOneProblem(t, problems, "can't have "+flag.Key, flag.Key+" of an npm package")
	}
}
