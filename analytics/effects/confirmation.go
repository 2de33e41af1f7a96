package effects

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Confirmation is what the user of a page has agreed to. The zero value confirms nothing.
type Confirmation struct {
	Digest string // the [Unconfirmed.Digest] of the effects that the user has seen
	All    bool   // confirms all effects: the user has typed the name of the object to delete
}

// Unconfirmed is the error for a change that wasn't made, because its effects need a confirmation.
type Unconfirmed struct {
	Effects List   // all effects, including those that need no confirmation
	Digest  string // confirms exactly these effects; if they have changed by then, the change is refused again
}

func (u *Unconfirmed) Error() string { return "the change needs a confirmation: " + u.Effects[0].Text }

// Check returns an *[Unconfirmed] if some effects need a confirmation and c doesn't confirm exactly these effects.
func (c Confirmation) Check(list List) error {
	serious := slices.DeleteFunc(slices.Clone(list), func(e Effect) bool { return !e.needsConfirmation })
	if len(serious) == 0 || c.All {
		return nil
	}

	digests := slicesx.Map(serious, Effect.Digest)
	slices.Sort(digests)
	digest := fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", digests)))
	if digest == c.Digest {
		return nil
	}
	return &Unconfirmed{list, digest}
}

// Guard carries the user's confirmation with a request that a page sends to the API within the node. API requests without a Guard
// are [Change.Refusable] instead.
type Guard struct {
	Confirmation Confirmation
	Err          error // set if the guard has stopped the change
}

type guardKey struct{}

// WithGuard returns the context of a request whose changes need a confirmation.
func WithGuard(ctx context.Context, g *Guard) context.Context {
	return context.WithValue(ctx, guardKey{}, g)
}

// GuardOf returns the guard of a request, or nil.
func GuardOf(ctx context.Context) *Guard {
	g, _ := ctx.Value(guardKey{}).(*Guard)
	return g
}

// Allows reports whether the user has confirmed the effects.
func (g *Guard) Allows(list List) bool {
	g.Err = g.Confirmation.Check(list)
	return g.Err == nil
}
