package refresh

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/releases"
)

// maxNamed limits how many files an error message names.
const maxNamed = 5

// check returns the served version of a listed release, or an error that explains why the release isn't served. The parameter
// "installed" is true for the product that installers and repositories use.
func (w *Waiter) check(ctx context.Context, k releases.Known, r *releases.Release, installed bool) (Served, error) {
	err := checkFiles(k, r)
	if err == nil && installed && k.Package.Installer != nil {
		err = w.prepareInstaller(ctx, k, r)
	}
	for _, kind := range k.Package.Repositories() {
		if err == nil && installed {
			err = w.awaitListed(ctx, kind, k, r)
		}
	}
	if err != nil {
		return Served{}, err
	}

	served := Served{Version: r.Version()}
	if latest := k.Latest(nil); latest != nil {
		served.Latest = latest.Version()
	}
	return served, nil
}

func checkFiles(k releases.Known, r *releases.Release) error {
	if withdrawal := k.Withdrawal(r); withdrawal != nil {
		return withdrawn(withdrawal)
	}
	if r.Trimmed {
		return final{errors.New("its files don't fit into the gateway's list, which is filled by the files of newer releases")}
	}
	for i := range r.Files {
		if f := &r.Files[i]; k.HeldBack(r, f) {
			return final{fmt.Errorf("%q was replaced after the release; an admin must confirm it on the package's page", f.Name)}
		}
	}

	if len(r.Names()) == 0 && !slices.ContainsFunc(k.Package.Routes, leadsToSources) {
		if r.Immutable {
			return final{errors.New("it has no files, and is immutable; upload the files of the next release to its draft, and publish it after that")}
		}
		return errors.New("it has no files; upload them")
	}

	before, lacking := k.List.Lacking(r)
	if !r.Uploading || len(lacking) == 0 {
		return nil
	}
	names := fmt.Sprintf("%q", lacking[:min(len(lacking), maxNamed)])
	if names = strings.Trim(names, "[]"); len(lacking) > maxNamed {
		names += fmt.Sprintf(" and %d more", len(lacking)-maxNamed)
	}
	return fmt.Errorf("it lacks files that %s has: %s; upload them, or wait until the release is an hour old", before.Version(), names)
}

// leadsToSources reports whether a route leads to archives of the sources, which every release has.
func leadsToSources(r catalog.Route) bool {
	return r.OutgoingURL != nil && strings.Contains(*r.OutgoingURL, "/archive/")
}

// prepareInstaller adds the digests that install scripts need, so that the first client doesn't wait for them.
func (w *Waiter) prepareInstaller(ctx context.Context, k releases.Known, r *releases.Release) error {
	var chosen []*releases.File
	for _, system := range install.Systems {
		if f := k.Choose(r, system); f != nil && !slices.Contains(chosen, f) {
			chosen = append(chosen, f)
		}
	}
	if len(chosen) == 0 && r.Immutable {
		return final{errors.New("it has no file for the installer, and is immutable; choose the files on the installer's page, or publish another release")}
	}
	if len(chosen) == 0 {
		return errors.New("it has no file for the installer; upload one, or choose the files on the installer's page")
	}

	for _, f := range chosen {
		if f.SHA256 != "" {
			continue
		}
		if err := w.Lists.AddDigest(ctx, k.Project, r, f); err != nil {
			return fmt.Errorf("cannot download %q for its checksum: %w", f.Name, err)
		}
	}
	return nil
}

var errNotListed = errors.New("doesn't list it yet; the package's page about apt and rpm shows its state")

// awaitListed waits a while for the leader to list a release in the package's repositories of a kind. Without keys or package
// files, there is nothing to wait for.
func (w *Waiter) awaitListed(ctx context.Context, kind catalog.Repository, k releases.Known, r *releases.Release) error {
	if !w.Repositories[kind].Takes(r) {
		return nil
	}
	if keys, err := w.Repositories[kind].Keys(k.Package.Owner); err != nil || keys.Private == "" {
		return err
	}

	for waited := time.Duration(0); ; waited += indexPause {
		err := w.checkListed(kind, k, r)
		if !errors.Is(err, errNotListed) || waited >= maxPause || loop.Sleep(ctx, indexPause) != nil {
			return err
		}
	}
}

// checkListed returns nil if the repository on each of the package's domains has a file of a release.
func (w *Waiter) checkListed(kind catalog.Repository, k releases.Known, r *releases.Release) error {
	for _, domain := range k.Package.DomainNames() {
		index, err := w.Repositories[kind].Index(k.Package.Owner, domain)
		if err != nil {
			return fmt.Errorf("cannot read the %s repository: %w", kind, err)
		}
		entries := slices.DeleteFunc(slices.Clone(index.Entries), func(e repository.Entry) bool { return e.PackageID != k.Package.ID || e.Tag != r.Tag })
		if len(entries) == 0 {
			return fmt.Errorf("the %s repository %w", kind, errNotListed)
		}
		if i := slices.IndexFunc(entries, func(e repository.Entry) bool { return e.Invalid != "" }); i >= 0 {
			return fmt.Errorf("the %s repository leaves out %s: %s", kind, entries[i].File, entries[i].Invalid)
		}
		if !slices.ContainsFunc(entries, func(e repository.Entry) bool { return e.Omitted == "" }) {
			return fmt.Errorf("the %s repository leaves it out: %s", kind, entries[0].Omitted)
		}
	}
	return nil
}
