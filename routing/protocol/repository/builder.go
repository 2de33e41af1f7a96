package repository

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

// Builder keeps the indexes of one kind of repository up to date for one term of the leader. Files are read in the background, so that no slow host
// delays a withdrawal.
type Builder struct {
	*Repositories
	Term     uint64
	Lists    *releases.Lists
	Download DownloadFunc
	Hosts    http.RoundTripper // asks the hosts of releases for the time, and for parts of files

	// AwaitView returns when the catalog has reached the given version, or the context ends.
	AwaitView func(ctx context.Context, version uint64) error

	files  *files
	builds map[string]*build // the last build of each index, by the index's name

	sweeper webapi.Sweeper
}

// build records the last build of an index, so that the builder doesn't repeat work.
type build struct {
	from    sources
	at      time.Time
	ended   uint64 // the value of [files.ended] when the build began
	reading bool   // files are being read, or will be soon
	missing bool   // files are unread, or have failed

	offered []Entry // the entries of all candidates
	entries []Entry // the entries that fit into the index
}

// sources identifies the inputs from which an index is built, except for the content of the package files.
type sources struct {
	index, keys uint64 // versions of their secrets
	known       []releases.Known
}

func (s sources) equal(o sources) bool {
	same := func(a, b releases.Known) bool {
		return a.Package.ID == b.Package.ID && a.Package.Version == b.Package.Version && a.List == b.List // a list is immutable
	}
	return s.index == o.index && s.keys == o.keys && slices.EqualFunc(s.known, o.known, same)
}

// retryTime is how often the builder checks for failed work that it should retry.
const retryTime = 20 * time.Second

// Run keeps the indexes up to date until ctx ends. Only the leader runs it.
func (b *Builder) Run(ctx context.Context) error {
	b.files, b.builds = newFiles(b.format, b.Download, b.Hosts), map[string]*build{}
	defer b.files.close()

	for {
		if err := loop.Sleep(ctx, time.Second); err != nil {
			return err
		}

		view := b.store.View()
		if reading := b.round(ctx, view); !reading {
			idle, cancel := context.WithTimeout(ctx, retryTime)
			_ = b.AwaitView(idle, view.Version()+1)
			cancel()
		}
	}
}

// round updates all indexes, and deletes old unused indexes. It reports whether files are being read.
func (b *Builder) round(ctx context.Context, view *catalog.View) (reading bool) {
	used := map[string]bool{}
	for _, p := range view.RepositoryPackages(b.kind) {
		for _, domain := range p.DomainNames() {
			name := b.indexName(p.Owner, domain)
			if used[name] {
				continue
			}
			used[name] = true

			if err := b.update(ctx, p.Owner, domain); err != nil && ctx.Err() == nil {
				b.store.Logger.Warn("cannot update a repository; trying again later", "kind", b.kind, "owner", p.Owner, "domain", domain, "err", err)
			}
			reading = reading || b.builds[name] != nil && b.builds[name].reading
		}
	}

	maps.DeleteFunc(b.builds, func(name string, _ *build) bool { return !used[name] })
	b.deleteUnused(ctx, view, used)
	return reading
}

// deleteUnused deletes the indexes that no package uses, once they have expired.
func (b *Builder) deleteUnused(ctx context.Context, view *catalog.View, used map[string]bool) {
	isUsed := func(name string) bool { return used[name] }
	for _, secret := range b.sweeper.Expired(view.Secrets(b.kind.Indexes()), time.Now(), isUsed) {
		_ = b.store.Delete(ctx, b.Term, secret) // the next round tries again
	}
}

// update stores the index of a repository if it has changed, and starts to read the files that it lacks.
func (b *Builder) update(ctx context.Context, owner, domain string) error {
	name := b.indexName(owner, domain)
	last := b.builds[name]
	delete(b.builds, name) // after a failure, the next round starts over

	keys, keysErr := b.Keys(owner)
	old, indexErr := b.Index(owner, domain)
	if err := errors.Join(keysErr, indexErr); err != nil || keys.Private == "" {
		return err
	}

	from := sources{index: old.version, keys: keys.version, known: b.knownOf(ctx, owner, domain)}
	if last != nil && last.from.equal(from) && !b.mayHaveMoreFiles(last) {
		b.builds[name] = last
		return nil
	}

	next, err := b.build(ctx, from, old, last)
	if err != nil {
		return err
	}

	hasSameKeys := keys.Public == old.Keys || old.Date.IsZero()
	if !slices.Equal(next.entries, old.Entries) || !hasSameKeys {
		x := &Index{Keys: keys.Public, Entries: next.entries, Date: b.date(ctx, old, from.known)}
		if err := b.publish(ctx, name, x, old, keys); err != nil {
			return err
		}
	}

	b.builds[name] = next
	return nil
}

// knownOf returns the packages of a repository whose releases are known.
func (b *Builder) knownOf(ctx context.Context, owner, domain string) (all []releases.Known) {
	for _, p := range b.store.View().RepositoryPackages(b.kind, owner, domain) {
		k := b.Lists.Of(p)[0]
		if k.Project != "" {
			_ = b.Lists.Ask(ctx, releases.Question{Project: k.Project}, 0) // keeps the leader checking the project for new releases
		}
		if k.List != nil {
			all = append(all, k)
		}
	}
	return all
}

// mayHaveMoreFiles reports whether the last build lacked files that may have been read in the meantime, or may be due for a retry.
func (b *Builder) mayHaveMoreFiles(last *build) bool {
	return last.missing && (last.ended != b.files.ended.Load() || time.Since(last.at) >= retryTime)
}

// build chooses the entries for the index that will replace the old index, and starts reading the files that may be added later.
// The parameter "last" is the previous build, or nil for the first build in a leader's term.
func (b *Builder) build(ctx context.Context, from sources, old *Index, last *build) (next *build, err error) {
	next = &build{from: from, at: time.Now(), ended: b.files.ended.Load()}
	stored := newPrevious(old.Entries)
	if last == nil && b.kind == catalog.Apt {
		recheckDebs(stored.contents)
	}

	var packages [][]*candidate
	for _, k := range from.known {
		packages = append(packages, candidatesOf(b.format, k, next.at))
	}

	all, missing := takeTurns(packages), map[*candidate][]upload{}
	for _, c := range all {
		missing[c] = c.setEntries(stored, b.files)
		if c.entries == nil && stored.hadNoRoom[c.id()] {
			next.offered = append(next.offered, c.placeholder()...)
		}
		next.offered = append(next.offered, c.entries...)
	}

	if last != nil && slices.Equal(next.offered, last.offered) {
		next.entries = last.entries
	} else if next.entries, err = fit(b.format, all, stored, b.storedSize); err != nil {
		return nil, err
	}

	b.readMissing(ctx, next, packages, missing)
	return next, nil
}

// readMissing starts to read the missing files of the candidates that may fit into the index. A project's older files wait until
// its new files have been read.
func (b *Builder) readMissing(ctx context.Context, next *build, packages [][]*candidate, missing map[*candidate][]upload) {
	chosen := newPrevious(next.entries)
	fresh, older := map[releases.Project][]upload{}, map[releases.Project][]upload{}
	for _, list := range packages {
		for _, c := range reachable(list, chosen) {
			project, due := c.known.Project, b.files.due(missing[c])
			next.missing = next.missing || len(missing[c]) > 0
			next.reading = next.reading || len(due) > 0

			if c.isNew && !chosen.hadNoRoom[c.id()] {
				fresh[project] = append(fresh[project], due...)
			} else {
				older[project] = append(older[project], due...)
			}
		}
	}

	for _, list := range fresh {
		b.files.readNew(ctx, list)
	}
	for project, list := range older {
		if len(list) > 0 && len(fresh[project]) == 0 {
			b.files.readOlder(ctx, list)
		}
	}
}

// storedSize returns how many bytes entries take in the catalog, with the signatures of the distributions' lists.
func (b *Builder) storedSize(entries []Entry) (int, error) {
	sealed, err := b.store.Seal(b.kind.Indexes(), entries)
	size := len(sealed)

	if distributions := distributionsOf(b.format, entries); distributions != nil {
		size += signatureSize * (len(newLists(b.format, entries, distributions).distinct) - len(suites))
	}
	return size, err
}

// publish signs an index, and stores it with as many former lists as fit.
func (b *Builder) publish(ctx context.Context, name string, x, old *Index, keys Keys) error {
	key, err := b.signer(keys)
	if err != nil {
		return err
	}

	x.Distributions = distributionsOf(b.format, x.Entries)
	x.lists = newLists(b.format, x.Entries, x.Distributions)

	x.SignedGeneral, x.Signed = map[string]string{}, map[string]string{}
	for _, l := range x.lists.distinct {
		signed, err := b.format.signList(l, x.Date, key)
		if err != nil {
			return err
		}
		if l.distribution == "" {
			x.SignedGeneral[l.suite] = signed
		} else {
			x.Signed[l.path()] = signed
		}
	}

	x.Former = formerLists(old, x)
	for {
		err := b.store.Save(ctx, b.Term, name, x)
		if !errors.Is(err, webapi.ErrTooLarge) || len(x.Former) == 0 {
			return err
		}
		x.Former = x.Former[(len(x.Former)+1)/2:]
	}
}

// clockMargin is for clients whose clock is behind. One that holds local time in place of UTC is off by up to 14 hours.
const clockMargin = 24 * time.Hour

// date returns the date for the index that replaces the old index. apt silently ignores an index that is older than its current
// copy, and refuses an index from the future. So the date is always later than the old index's date. Beyond that, it follows the
// earlier of two clocks, this node's and the release host's, and stays [clockMargin] behind.
func (b *Builder) date(ctx context.Context, old *Index, all []releases.Known) time.Time {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	date := timex.Latest(epoch, old.Date.Add(time.Second))
	for _, k := range all {
		req, _ := http.NewRequestWithContext(ctx, http.MethodHead, k.Project.Page(), nil) // a known project has a valid URL
		if resp, err := b.Hosts.RoundTrip(req); err == nil {
			_ = resp.Body.Close()
			there, _ := http.ParseTime(resp.Header.Get("Date")) // zero if the header is missing or invalid
			return timex.Latest(date, time.Unix(min(there.Unix(), time.Now().Unix()), 0).Add(-clockMargin)).UTC()
		}
	}
	return date
}
