package releases

import (
	"context"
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
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	tags, _, err := p.Feed(ctx, r.opts.Pages, r.opts.Now())
	if err != nil || tags != nil {
		return err
	}

	// A host may have its feeds switched off.
	marked, err := p.Marked(ctx, r.opts.Pages)
	if err == nil && marked == "" {
		return webapi.ErrMissing
	}
	return err
}

func withoutDrafts(list []Release) []Release {
	return slices.DeleteFunc(list, func(r Release) bool { return r.draft })
}
