package apt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

// versions is how many of each package a suite has.
const versions = 5

// Builder keeps the indexes up to date for one term of the leader. Files are read beside that, so that no slow host
// delays a withdrawal.
type Builder struct {
	*Repositories
	Term     uint64
	Lists    *releases.Lists
	Download func(context.Context, releases.Project, *releases.Release, *releases.File, io.Writer) (sha256 string, err error)
	Hosts    http.RoundTripper // to ask them for the time

	// AwaitView returns when the catalog has reached a version, or the context ends.
	AwaitView func(ctx context.Context, version uint64) error

	debs    *origin.Cache[string, Deb] // by URL, ID and digest
	waiting bool                       // for a file, in the last round
}

// Run is the leader's duty.
func (b *Builder) Run(ctx context.Context) error {
	b.debs = origin.NewCache(origin.CacheOptions[string, Deb]{Limit: 4096, Timeout: time.Hour, Pause: 10 * time.Minute, Now: func() time.Time { return time.Now().Round(0) }})
	defer b.debs.Close()
	for {
		if err := loop.Sleep(ctx, time.Second); err != nil {
			return err
		}
		view := b.store.View()
		b.waiting = false
		if b.round(ctx, view); !b.waiting {
			idle, cancel := context.WithTimeout(ctx, 20*time.Second) // then what has failed is tried again
			_ = b.AwaitView(idle, view.Version()+1)
			cancel()
		}
	}
}

// round updates all indexes, and deletes those that have been unused for long.
func (b *Builder) round(ctx context.Context, view *catalog.View) {
	used := map[string]bool{}
	for _, p := range view.AptPackages() {
		for _, domain := range p.DomainNames() {
			if name := b.indexName(p.Owner, domain); !used[name] {
				used[name] = true
				if err := b.update(ctx, p.Owner, domain); err != nil && ctx.Err() == nil {
					b.store.Logger.Warn("cannot update an apt repository; trying again later", "owner", p.Owner, "domain", domain, "err", err)
				}
			}
		}
	}
	for secret := range view.Secrets(catalog.AptIndexes) {
		if !used[secret.Name] && time.Since(secret.UpdatedAt) > 90*24*time.Hour {
			_ = b.store.Delete(ctx, b.Term, secret) // the next round tries again
		}
	}
}

// update stores the index of a repository if it has changed. One that is too large loses its former lists, and then
// its oldest versions.
func (b *Builder) update(ctx context.Context, owner, domain string) error {
	keys, failed := b.Keys(owner)
	old, err := b.Index(owner, domain)
	if err = errors.Join(failed, err); err != nil || keys.Private == "" {
		return err
	}
	var all []releases.Known
	for _, p := range b.store.View().AptPackages(owner, domain) {
		k := b.Lists.Of(p)[0]
		if k.Project != "" {
			_ = b.Lists.Ask(ctx, releases.Question{Project: k.Project}, 0) // keeps the reader looking for releases
		}
		if k.List != nil {
			all = append(all, k)
		}
	}
	date := sync.OnceValue(func() time.Time { return b.date(ctx, old, all) })
	for keep := versions; ; keep-- {
		x := &Index{Keys: keys.Public, Entries: b.entries(ctx, old, all, keep), InRelease: map[string]string{}}
		if slices.Equal(x.Entries, old.Entries) && (x.Keys == old.Keys || old.Date.IsZero()) {
			return nil
		}
		x.Date = date()
		x.Former = slices.DeleteFunc(slices.Clone(old.Former), func(l formerList) bool { return x.Date.Sub(l.Replaced) > 24*time.Hour })
		for _, suite := range []string{Stable, Next} {
			list := x.packages(suite)
			if was := old.packages(suite); was != list {
				x.Former = append(x.Former, formerList{suite, was, x.Date})
			}
			// Valid-Until would let an outage stop updates. Origin could change with a name, which apt refuses.
			text := fmt.Sprintf("Suite: %s\nCodename: %[1]s\nDate: %s\nAcquire-By-Hash: yes\nSHA256:\n %s %d Packages", suite, x.Date.Format(time.RFC1123), digest(list), len(list))
			if x.InRelease[suite], err = keys.sign(text, x.Date); err != nil {
				return err
			}
		}
		for err = b.store.Save(ctx, b.Term, b.indexName(owner, domain), x); errors.Is(err, webapi.ErrTooLarge) && len(x.Former) > 0; {
			x.Former = x.Former[1:]
			err = b.store.Save(ctx, b.Term, b.indexName(owner, domain), x)
		}
		if !errors.Is(err, webapi.ErrTooLarge) || keep == 0 {
			return err
		}
	}
}

// date returns the date of the index after another one. apt silently ignores an index that is older than the one it
// has, and refuses one from the future. So the date only follows the clock as far as that of the files' host agrees,
// and stays an hour behind for clients with slow clocks.
func (b *Builder) date(ctx context.Context, old *Index, all []releases.Known) time.Time {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	date := timex.Latest(epoch, old.Date.Add(time.Second))
	for _, k := range all {
		req, _ := http.NewRequestWithContext(ctx, http.MethodHead, k.Project.Page(), nil) // its list was read from there
		if resp, err := b.Hosts.RoundTrip(req); err == nil {
			_ = resp.Body.Close()
			there, _ := http.ParseTime(resp.Header.Get("Date")) // or zero
			return timex.Latest(date, time.Unix(min(there.Unix(), time.Now().Unix()), 0).Add(-time.Hour)).UTC()
		}
	}
	return date
}

// entries returns the files of the highest versions of each package.
func (b *Builder) entries(ctx context.Context, old *Index, all []releases.Known, keep int) (list []Entry) {
	for _, suite := range []string{Stable, Next} {
		for _, k := range all {
			offered := slices.DeleteFunc(k.Releases(), func(r *releases.Release) bool {
				_, version := releases.SplitTag(r.Tag) // none: a tag that moves, such as nightly
				return version == "" || r.Stable() != (suite == Stable) || k.Withdrawal(r) != nil || !slices.ContainsFunc(r.Names(), isDeb)
			})
			slices.SortStableFunc(offered, func(a, b *releases.Release) int { return releases.Compare(b.Version(), a.Version()) })
			count := map[string]int{}
			for _, r := range offered {
				product, _ := releases.SplitTag(r.Tag)
				if count[product]++; count[product] <= keep {
					list = append(list, b.release(ctx, old, k, r, suite)...)
				}
			}
		}
	}
	first := map[[3]string]*Entry{}
	for i, e := range list { // what clients have seen stays
		if e.Omitted == "" && e.Suite == Stable && slices.Contains(old.Entries, e) {
			first[[3]string{e.Name, e.Version, e.Arch}] = &list[i]
		}
	}
	for i, e := range list {
		if id := [3]string{e.Name, e.Version, e.Arch}; e.Omitted == "" {
			if first[id] = cmp.Or(first[id], &list[i]); first[id] != &list[i] {
				list[i].Omitted = first[id].File + " has the same name, version and architecture"
			}
		}
	}
	return list
}

func isDeb(name string) bool { return strings.HasSuffix(name, ".deb") }

// release returns the files of a release. Those of a new one appear together, because they may depend on each other.
func (b *Builder) release(ctx context.Context, old *Index, k releases.Known, r *releases.Release, suite string) (list []Entry) {
	complete, blocker := !r.Uploading, ""
	known := slices.ContainsFunc(old.Entries, func(o Entry) bool { return o.PackageID == k.Package.ID && o.Tag == r.Tag && o.Omitted == "" })
	names := slices.DeleteFunc(r.Names(), func(name string) bool { return !isDeb(name) })
	rank := func(name string) string { return fmt.Sprint(r.File(name).Late, name) } // a file that was added later displaces none
	slices.SortFunc(names, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	for _, name := range names {
		f, e := r.File(name), Entry{PackageID: k.Package.ID, Suite: suite, Tag: r.Tag, File: name}
		i := slices.IndexFunc(old.Entries, func(o Entry) bool { return o.SHA256 != "" && o.SHA256 == f.SHA256 })
		var err error
		switch {
		case k.HeldBack(r, f):
			e.Omitted, blocker = "it was replaced, and no one has confirmed that", name
		case i >= 0:
			e.Deb = old.Entries[i].Deb
		default:
			e.Deb, err = b.read(ctx, k.Project, r, f)
		}
		if e.Omitted = cmp.Or(e.Omitted, e.Invalid); err != nil {
			if e.Omitted = "it can't be read: " + err.Error(); !known && !f.Late {
				blocker = name
			}
		}
		if f.Late && e.Stanza != "" && slices.ContainsFunc(list, func(o Entry) bool { return o.Name == e.Name && o.Arch == e.Arch }) {
			e.Omitted = "it was added later, and its release has this package already"
		}
		if e.Omitted == "" && e.Stanza == "" {
			complete, b.waiting = false, true
		} else {
			list = append(list, e)
		}
	}
	if !complete && !known {
		return nil
	}
	for i := 0; blocker != "" && i < len(list); i++ {
		list[i].Omitted = cmp.Or(list[i].Omitted, "its release waits for "+blocker)
	}
	return list
}

// read starts to read a file if that is due, and returns the last result, which may be empty.
func (b *Builder) read(ctx context.Context, p releases.Project, r *releases.Release, f *releases.File) (Deb, error) {
	upload := fmt.Sprintln(p.URL(r, f), f.ID)
	known := b.debs.Entry(upload + f.SHA256)
	if known.Value.SHA256 == "" {
		_, _ = b.debs.Refresh(ctx, upload+f.SHA256, known, 0, 0, func(ctx context.Context) (Deb, time.Duration, error) { // for a later round
			var h head
			sha256, err := b.Download(ctx, p, r, f, &h)
			if err != nil {
				return Deb{}, 0, err
			}
			return b.debs.Put(upload+sha256, h.deb(sha256), 0).Value, 0, nil // the list may have lacked the digest
		})
	}
	return known.Value, known.Err
}
