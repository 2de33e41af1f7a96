package releases

import (
	"context"
	"errors"
	"slices"

	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// Peek returns the newest releases of a project that no package has yet, newest first. It stores nothing, and works on
// every node. Without public releases, the error is [webapi.ErrMissing].
func (r *Reader) Peek(ctx context.Context, p Project) ([]Release, error) {
	if err := r.requirePublic(ctx, p); err != nil {
		return nil, err
	}

	afterOnePage := func([]Release) bool { return true }
	list, _, err := readReleases(ctx, r.client(p), p, afterOnePage)
	return withoutDrafts(list), err
}

// requirePublic returns [webapi.ErrMissing] unless everybody can see a project's releases. The operator's token may see more.
func (r *Reader) requirePublic(ctx context.Context, p Project) error {
	_, _, _, err := r.look(ctx, p)
	if errors.Is(err, errNoReleases) {
		return webapi.ErrMissing
	}
	return err
}

func withoutDrafts(list []Release) []Release {
	return slices.DeleteFunc(list, func(r Release) bool { return r.draft })
}
