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

		if value := e.flagOrDefault(catalog.KindPackage, flag.Key, statedOfPackages); value != nil {
			*flag.Of(&k.Package) = *value
			k.givenFlags = append(k.givenFlags, flag.Key)
		}
	}
}

// keepFlags copies the current value of each flag that the entry gives no value. A manifest can't give any.
func keepFlags(k *Package, current, desired *catalog.Package) {
	for _, flag := range catalog.PackageFlags {
		if k.Type.Allows(flag.Key) && !slices.Contains(k.givenFlags, flag.Key) {
			*flag.Of(desired) = *flag.Of(current)
		}
	}
}

func (ks *keys) flags(k *catalog.Package) {
	for _, flag := range catalog.PackageFlags {
		ks.flag(flag.Key, *flag.Of(k))
	}
}
