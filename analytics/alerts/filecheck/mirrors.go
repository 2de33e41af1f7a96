package filecheck

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// mirroredFile is a checked file at one mirror.
type mirroredFile struct {
	fileSetKey
	url   string
	isNew bool // it belongs to the highest stable release among its package's checked files, or to a later pre-release

	checked time.Time // zero before the first request
	verdict verdict
}

func (f *mirroredFile) id() origin.LackingFile {
	return origin.LackingFile{PackageID: f.packageID, URL: f.url}
}

// verdict is what a mirror has last said about a file.
type verdict int

const (
	unknown verdict = iota
	served
	failed
	missing
	denied // a bucket answers 403 for a file that it lacks, but so does a mirror that only refuses the gateway
)

// next returns when the file should be checked again. New files are checked often, because mirrors get them late. Old files that
// a mirror lacks are unlikely to appear.
func (f *mirroredFile) next() time.Time {
	if f.verdict == unknown || f.isNew && f.verdict != served {
		return f.checked.Add(originInterval)
	}
	return f.checked.Add(checkInterval)
}

// mirroredFiles returns the checked files at each of their mirrors: those of new releases first, and then the most downloaded.
func (c *Checker) mirroredFiles(ctx context.Context) []*mirroredFile {
	highest := map[string]string{} // by package
	for _, f := range c.files {
		isHigher := highest[f.PackageID] == "" || versioning.Compare(f.Version, highest[f.PackageID]) > 0
		if isHigher && versioning.IsComparable(f.Version) && !versioning.IsPreRelease(f.Version) && !f.fails() {
			highest[f.PackageID] = f.Version
		}
	}

	var newFiles, oldFiles []*mirroredFile
	var m table.Match
	for _, f := range c.files {
		if f.fails() || !c.match(ctx, f, &m) {
			continue
		}

		isNew := versioning.IsComparable(f.Version) && (highest[f.PackageID] == "" || versioning.Compare(f.Version, highest[f.PackageID]) >= 0)
		origins := len(m.Rule.Route.Origins())
		for i := origins - len(m.Rule.Route.Mirrors); i < origins; i++ {
			url, host, err := m.Expand(i)
			if err != nil {
				continue
			}

			scheme, _, _ := strings.Cut(url, "://")
			copied := &mirroredFile{fileSetKey: fileSetKey{f.PackageID, origin.Key(origin.At(scheme, host))}, url: url, isNew: isNew}
			if isNew {
				newFiles = append(newFiles, copied)
			} else {
				oldFiles = append(oldFiles, copied)
			}
		}
	}
	return append(newFiles, oldFiles...)
}

// mirrors finds the files that mirrors lack. Their clients get these files from the next origin, and all other files from the
// mirror, which may keep only recent releases. Only run uses its state.
type mirrors struct {
	pool         *origin.Pool
	originClient *origin.Client
	files        []*mirroredFile
	paused       map[string]time.Time // until when a mirror that fails gets no requests, by [origin.Key]
	hasServed    map[fileSetKey]bool  // whether a mirror has ever given the gateway a file of a package
	updates      chan []*mirroredFile
}

func newMirrors(pool *origin.Pool) *mirrors {
	return &mirrors{
		pool: pool, originClient: newOriginClient(pool.Transport()),
		paused: map[string]time.Time{}, hasServed: map[fileSetKey]bool{}, updates: make(chan []*mirroredFile, 1),
	}
}

// run requests one file after another until ctx ends.
func (m *mirrors) run(ctx context.Context) {
	for {
		var turn <-chan time.Time
		if len(m.files) > 0 {
			turn = time.After(pace)
		}

		select {
		case <-ctx.Done():
			return
		case files := <-m.updates:
			m.update(files)
		case now := <-turn:
			if f := m.due(now); f != nil {
				m.check(ctx, f, now)
			}
		}
	}
}

// update replaces the files, but keeps what is known about them. What the previous leader found applies until the first request.
func (m *mirrors) update(files []*mirroredFile) {
	before := map[origin.LackingFile]*mirroredFile{}
	for _, f := range m.files {
		before[f.id()] = f
	}

	m.files = nil
	listed := map[origin.LackingFile]bool{} // several paths may lead to one file
	for _, f := range files {
		if listed[f.id()] {
			continue
		}
		listed[f.id()] = true

		if old := before[f.id()]; old != nil {
			f.checked, f.verdict = old.checked, old.verdict
		} else if m.pool.Lacks(f.packageID, f.url) {
			f.verdict = missing
		}
		m.files = append(m.files, f)
	}
	m.share()
}

// due returns the file to request, or nil. Files that were never requested come first, in the order of the list.
func (m *mirrors) due(now time.Time) (due *mirroredFile) {
	for _, f := range m.files {
		if f.next().After(now) || m.paused[f.origin].After(now) {
			continue
		}
		if f.checked.IsZero() {
			return f
		}
		if due == nil || f.next().Before(due.next()) {
			due = f
		}
	}
	return due
}

// check requests a file from its mirror.
func (m *mirrors) check(ctx context.Context, f *mirroredFile, now time.Time) {
	answer, err := m.originClient.Check(ctx, f.url)
	if ctx.Err() != nil {
		return
	}

	f.checked = now
	switch {
	case err != nil || answer.Limited || answer.Temporary || answer.Silent:
		// This says nothing about the file. [origins] and the health checks notice a mirror that fails.
		m.paused[f.origin] = now.Add(max(originInterval, min(answer.Wait, longestWait)))
	case answer.Served():
		f.verdict, m.hasServed[f.fileSetKey] = served, true
	case answer.Missing():
		f.verdict = missing
	case answer.Withheld():
		f.verdict = denied
	case f.verdict == unknown:
		f.verdict = failed
	}
	m.share()
}

// share publishes the lacking files in this node's origin pool, from which the other nodes copy them.
func (m *mirrors) share() {
	var lacking []origin.LackingFile
	for _, f := range m.files {
		if f.verdict == missing || f.verdict == denied && m.hasServed[f.fileSetKey] {
			lacking = append(lacking, f.id())
		}
	}
	slices.SortFunc(lacking, func(a, b origin.LackingFile) int { return strings.Compare(a.PackageID+a.URL, b.PackageID+b.URL) })

	if !slices.Equal(lacking, m.pool.FileChecks().Lacking) {
		m.pool.ChangeFileChecks(func(c *origin.FileChecks) { c.Lacking = lacking })
	}
}
