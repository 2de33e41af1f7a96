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
	_, _, _, err := r.look(ctx, p) // the operator's token may also see private repositories
	if errors.Is(err, errNoReleases) {
		return nil, webapi.ErrMissing
	}
	if err != nil {
		return nil, err
	}

	afterOnePage := func([]Release) bool { return true }
	list, _, err := readReleases(ctx, r.client(p), p, afterOnePage)
	return slices.DeleteFunc(list, func(r Release) bool { return r.draft }), err
}
