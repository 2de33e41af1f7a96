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

// idOf returns the import ID for a key under one of the owner's names. A previous holder of the name gets a
// different ID for the same key.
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

// keys returns the keys in [Request.Continues] and the body's own key. It returns nil for a request without a key.
func (r *Request) keys() []string {
	if r.Key == "" {
		return nil
	}
	return append(slicesx.Map(r.Continues, func(key string) string { return strings.TrimSuffix(key, CutLine) }), r.Key)
}

// keyMatcher returns a function that reports whether an import used any of the keys, regardless of its owner and target.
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

		// States of 0.4.0 and older lack KeyID, so compare the import ID, which is derived from the key.
		isElsewhere := i.keyed() && (i.Owner != r.Owner || i.Target != r.Target)
		givesID := func(key string) bool { return IDOf(i.Owner, i.Target, key) == i.ID }
		return ids[i.ID] || isElsewhere && slices.ContainsFunc(keys, givesID)
	}
}

// hasDestinationOf reports whether the request sends its lines to the same place as import i. With a target, the place is the
// package or pixel, regardless of who owned it. Without a target, the place is the owner; imports by a previous holder of the
// owner's name don't match.
func (r *Request) hasDestinationOf(i *Import) bool {
	sameOwner := slices.Contains(r.names(), i.Owner) && !i.CreatedAt.Before(r.Since[i.Owner])
	return i.Target == r.Target && (r.Target != "" || sameOwner)
}

// hasContentKey reports whether the key is a hash of the body.
func (r *Request) hasContentKey() bool { return strings.HasPrefix(r.Key, ContentKey) }

// matchesByLines reports whether the request may continue an interrupted import just because both begin with the same lines.
func (r *Request) matchesByLines() bool { return r.Key == "" || r.hasContentKey() }

// keyed reports whether the import's ID is derived from a key. Imports without a key get a random version 7 UUID.
func (i *Import) keyed() bool {
	id, err := uuid.Parse(i.ID)
	return err == nil && id.Version() != 7
}

// hasKey reports whether a later request can name the import by a key. A body without one gets its [ContentKey] when it has ended.
func (i *Import) hasKey() bool { return i.keyed() || i.KeyID != "" }
