package catalog

import (
	"testing"

	"pgregory.net/rapid"
)

func TestPlainDomainsAreCanonicalByIDNA(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, name := range rapid.SliceOfN(rapid.StringMatching(`(xn--|0x)?[anx01-]{1,5}(\.(xn--|0x)?[anx01-]{1,5}){0,3}`), 20, 20).Draw(t, "names") {
			if mapped, err := mapDomain(name); isPlainDomain(name) && (err != nil || mapped != name) {
				t.Fatalf("%q counts as plain, but IDNA returns %q, %v", name, mapped, err)
			}
		}
	})
}
