package webapi

import (
	"cmp"
	"iter"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const (
	// unusedAge is how long after its last change a value is kept if no package uses it.
	unusedAge = 90 * 24 * time.Hour

	// unusedGrace is how long even an old value must be unused before it is deleted. It lets the data of a project that rarely
	// releases survive a brief mistake in a package.
	unusedGrace = 24 * time.Hour
)

// Sweeper decides when the values of a [Store] that no package uses can be deleted. Each term of a leader begins with the zero
// value, because a package may have used them in the meantime. It is not safe for concurrent use.
type Sweeper struct {
	unusedSince map[string]time.Time // by the secret's name
}

// Expired notes which of the stored values are unused, and returns the ones to delete. isUsed gets the name of a secret.
func (s *Sweeper) Expired(stored iter.Seq[*catalog.Secret], now time.Time, isUsed func(name string) bool) (expired []*catalog.Secret) {
	unusedSince := map[string]time.Time{}
	for secret := range stored {
		if isUsed(secret.Name) {
			continue
		}
		unusedSince[secret.Name] = cmp.Or(s.unusedSince[secret.Name], now)

		isOld := now.Sub(secret.UpdatedAt) > unusedAge
		if isOld && now.Sub(unusedSince[secret.Name]) > unusedGrace {
			expired = append(expired, secret)
		}
	}

	s.unusedSince = unusedSince
	return expired
}
