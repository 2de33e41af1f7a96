package imports

import (
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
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

// KeyID returns the [Import.KeyID] of a key.
func KeyID(key string) string {
	if key == "" {
		return ""
	}
	return IDOf("", "", key)
}

// keys returns the key of the body, and those of its beginnings.
func (r *Request) keys() []string {
	if r.Key == "" {
		return nil
	}
	return append(slicesx.Map(r.Continues, func(key string) string { return strings.TrimSuffix(key, CutLine) }), r.Key)
}

// keyMatcher returns a function that reports whether an import has one of some keys, whatever its owner and target.
func (r *Request) keyMatcher(keys ...string) func(*Import) bool {
	ids := map[string]bool{}
	for _, key := range keys {
		for _, id := range append(r.idsOf(key), KeyID(key)) {
			ids[id] = true
		}
	}

	return func(i *Import) bool {
		if i.KeyID != "" {
			return ids[i.KeyID]
		}

		// In states of earlier releases, only the ID tells.
		isElsewhere := i.keyed() && (i.Owner != r.Owner || i.Target != r.Target)
		givesID := func(key string) bool { return IDOf(i.Owner, i.Target, key) == i.ID }
		return ids[i.ID] || isElsewhere && slices.ContainsFunc(keys, givesID)
	}
}

// hasDestinationOf reports whether the lines of an import went where those of the request go: to the same package or pixel,
// whoever owned it, or to the same owner. Other people may have had one of its names before.
func (r *Request) hasDestinationOf(i *Import) bool {
	sameOwner := slices.Contains(r.names(), i.Owner) && !i.CreatedAt.Before(r.Since[i.Owner])
	return i.Target == r.Target && (r.Target != "" || sameOwner)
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
