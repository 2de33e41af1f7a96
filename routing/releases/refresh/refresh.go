// Package refresh lets a release job wait until the gateway serves its release, or learn why it doesn't.
package refresh

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// Waiter waits for releases. It is safe for concurrent use.
type Waiter struct {
	Lists        *releases.Lists
	Repositories repository.Kinds

	// Versions returns what the index of a Python package or the registry of an image lists.
	Versions func(context.Context, *catalog.Package) ([]withdraw.Release, error)

	// HasTag reports whether the registry of an image has the tag of a version. See [withdraw.Finder.HasTag].
	HasTag func(ctx context.Context, p *catalog.Package, version string) bool
}

// Served is a release that the gateway serves.
type Served struct {
	Version string `json:"version"`
	Latest  string `json:"latest,omitempty" doc:"The version to which latest leads. Only for files"`
}

// The pause between two attempts doubles, because each attempt counts against the host's rate limit.
const (
	firstPause = time.Second
	maxPause   = 30 * time.Second

	indexPause = 250 * time.Millisecond // between two looks at this node's copy of an index
)

// final wraps an error that further waiting can't resolve.
type final struct{ error }

// Wait polls the releases of a package until this node serves a version, which may be given as its tag. If the context ends first,
// the error explains why the version isn't served. Wait fails immediately if a person must act.
func (w *Waiter) Wait(ctx context.Context, p *catalog.Package, version string) (Served, error) {
	if withdrawal := versioning.Withdrawal(p, version); withdrawal != nil {
		return Served{}, withdrawn(withdrawal)
	}
	attempt := w.attemptListed
	if p.Type == catalog.File {
		attempt = w.attemptFiles
	}

	var reason error
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		served, err := attempt(ctx, p, version)
		if _, isFinal := errors.AsType[final](err); isFinal || err == nil {
			return served, err
		}

		// Keep the previous reason if this attempt merely timed out.
		if reason == nil || !errors.Is(err, context.DeadlineExceeded) {
			reason = err
		}
		if loop.Sleep(ctx, shortened(ctx, pause)) != nil {
			return Served{}, reason
		}
	}
}

// shortened returns a pause that leaves time for a last attempt before the context ends.
func shortened(ctx context.Context, pause time.Duration) time.Duration {
	const lastAttempt = 3 * time.Second
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) > lastAttempt+firstPause {
		return min(pause, time.Until(deadline)-lastAttempt)
	}
	return pause
}

// attemptListed looks for a version of a Python package or an image.
func (w *Waiter) attemptListed(ctx context.Context, p *catalog.Package, version string) (Served, error) {
	// A list of tags can take minutes. It is needed only for a release whose tags all have a prefix or a variant.
	if p.Type == catalog.Docker && w.HasTag(ctx, p, version) {
		return Served{Version: versioning.OfTag(versioning.InTag(version))}, nil
	}

	listed, err := w.Versions(ctx, p)
	if err != nil {
		return Served{}, fmt.Errorf("cannot read the versions at its origin: %w", err)
	}
	for _, r := range listed {
		if r.Has(p, version) {
			return Served{Version: r.Version}, nil
		}
	}
	return Served{}, errors.New("its origin doesn't list this version; publish it there first")
}

func withdrawn(w *catalog.Withdrawal) error {
	return final{fmt.Errorf("it was withdrawn (%s); publish a higher version, or let an admin undo the withdrawal", w.Reason)}
}

var errNoProject = errors.New("the package has no route to releases on GitHub, GitLab, Gitea or Forgejo, so there is nothing to refresh")

// attemptFiles refreshes each of a package's projects once, and checks the first release that it finds with the given version.
func (w *Waiter) attemptFiles(ctx context.Context, p *catalog.Package, version string) (Served, error) {
	products := releases.Products(p)
	var pages []string
	var failure error
	results := map[releases.Project]error{}
	for i, product := range products {
		if !product.Project.IsFirstChoice(p) {
			continue
		}
		err, done := results[product.Project]
		if !done {
			err = w.Lists.Refresh(ctx, product.Project)
			results[product.Project] = err
			pages = append(pages, product.Project.Page())
		}
		if err != nil {
			failure = unread(product.Project, err)
			continue
		}

		k := releases.Known{Package: p, Product: product, List: w.Lists.List(product.Project)}
		if r := find(k, version); r != nil {
			return w.check(ctx, k, r, i == 0)
		}
	}

	switch {
	case failure != nil:
		return Served{}, failure
	case len(pages) == 0:
		return Served{}, final{errNoProject}
	}
	return Served{}, fmt.Errorf("%s has no release of this version with a tag that fits the package's routes; publish it first; drafts don't count",
		strings.Join(pages, " or "))
}

func unread(p releases.Project, err error) error {
	if errors.Is(err, releases.ErrNotLeader) {
		return errors.New("the cluster has no leader that this node can reach; see `tallygate members`")
	}
	return fmt.Errorf("cannot read %s: %w", p.Page(), err)
}

// find returns a product's release with the given version or tag, or nil.
func find(k releases.Known, version string) *releases.Release {
	if r := k.List.Release(version); r != nil && !r.Gone && k.Version(r.Tag) != "" {
		return r
	}
	return k.Release(version)
}
