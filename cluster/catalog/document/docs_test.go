package document

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Applies all examples in docs/reference/catalog.md, and in the guide for moving a domain.
func TestDocumentedExamplesAreValid(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/catalog.md")
	require.NoError(t, err)
	guide, err := os.ReadFile("../../../docs/guides/move-a-domain.md")
	require.NoError(t, err)

	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllSubmatch(append(text, guide...), -1)
	if len(examples) < 10 {
		t.Fatalf("found %d examples, want at least 10", len(examples))
	}
	for _, m := range examples {
		example := string(m[1])
		if strings.HasPrefix(example, "  - ") {
			example = "packages:\n" + example
		}
		w := newTestCatalog(t)
		w.apply("organizations: [{name: acme}]\npackages: [{owner: acme, name: rocket, type: npm}]\n")
		w.opts.Owner = "acme"
		w.apply(example)
		w.applyUnchanged(example)
	}
}

func TestDocumentationMentionsAllKeys(t *testing.T) {
	text, err := os.ReadFile("../../../docs/reference/catalog.md")
	require.NoError(t, err)
	for _, m := range regexp.MustCompile(`(?m)^[ {-]*([a-z_]+):`).FindAllStringSubmatch(fullFile, -1) {
		if key := m[1]; !strings.Contains(string(text), key+":") && !strings.Contains(string(text), "`"+key+"`") {
			t.Errorf("docs/reference/catalog.md doesn't mention %q", key)
		}
	}
}
