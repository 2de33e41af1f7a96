package document

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// flags reads each of the [catalog.PackageFlags] that the package's type allows.
func (e entry) flags(k *Package) {
	for _, flag := range catalog.PackageFlags {
		if !k.Type.Allows(flag.Key) {
			continue
		}

		e.mark(flag.Key, flag.Key)
		if value := e.Bool(flag.Key); value != nil {
			*flag.Of(&k.Package) = *value
			k.givenFlags = append(k.givenFlags, flag.Key)
		}
	}
}

// keepFlags copies the current value of each flag that the file omits to the desired package, if the flag is marked with
// [catalog.PackageFlag.Stays].
func keepFlags(k *Package, current, desired *catalog.Package) {
	for _, flag := range catalog.PackageFlags {
		if flag.Stays && k.Type.Allows(flag.Key) && !slices.Contains(k.givenFlags, flag.Key) {
			*flag.Of(desired) = *flag.Of(current)
		}
	}
}

func (ks *keys) flags(k *catalog.Package) {
	for _, flag := range catalog.PackageFlags {
		ks.flag(flag.Key, *flag.Of(k))
	}
}
