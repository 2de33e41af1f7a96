package imports

import (
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// names returns the names of the owner, the current one first.
func (r *Request) names() []string { return append([]string{r.Owner}, r.Former...) }

// IDOf returns the ID of the import with a key.
func IDOf(owner, target, key string) string {
	return uuid.NewSHA1(uuid.Nil, []byte(owner+"\x00"+target+"\x00"+key)).String()
}

// idOf returns the ID for a key under one of the owner's names. It differs from the ID for other people
// who had the name before.
func (r *Request) idOf(owner, key string) string {
	if since, taken := r.Since[owner]; taken {
		owner += "@" + since.UTC().Format(time.RFC3339Nano)
	}
	return IDOf(owner, r.Target, key)
}

// idsOf returns the IDs that an import with a key may have.
func (r *Request) idsOf(key string) (ids []string) {
	for _, owner := range r.names() {
		ids = append(ids, r.idOf(owner, key), IDOf(owner, r.Target, key)) // released versions ignore Since
	}
	return slices.Compact(ids)
}

// withoutPreviousOwners removes the imports of other people who had one of the owner's names before.
func (r *Request) withoutPreviousOwners(list []Match) []Match {
	return slices.DeleteFunc(list, func(i Match) bool { return i.CreatedAt.Before(r.Since[i.Owner]) })
}

// hasContentKey reports whether the key is a hash of the body.
func (r *Request) hasContentKey() bool { return strings.HasPrefix(r.Key, ContentKey) }

// matchesByLines reports whether the request may continue an interrupted import that it doesn't name, but whose first
// lines it has.
func (r *Request) matchesByLines() bool { return r.Key == "" || r.hasContentKey() }

// keyed reports whether the import's ID is from a key. Others are random.
func (i *Import) keyed() bool {
	id, err := uuid.Parse(i.ID)
	return err == nil && id.Version() != 7
}
