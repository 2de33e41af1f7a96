package catalog

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestPlainDomainsAreCanonicalByIDNA(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, name := range rapid.SliceOfN(rapid.StringMatching(`(xn--|0x)?[anx01-]{1,5}(\.(xn--|0x)?[anx01-]{1,5}){0,3}`), 20, 20).Draw(t, "names") {
			mapped, err := mapDomain(name)
			if isPlainDomain(name) {
				require.NoError(t, err, "IDNA form of the plain domain %q", name)
				require.Equal(t, name, mapped, "IDNA form of a plain domain")
			}
		}
	})
}
