package releases

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// List holds the releases and advisories of a project. A stored List is immutable.
type List struct {
	Marked   string    `json:"marked,omitempty"`   // tag of the release that the host calls the latest
	Releases []Release `json:"releases,omitempty"` // newest first

	// Advisories are the project's published advisories. AdvisoriesRead is true if the host supports advisories, and all of
	// them were read recently.
	Advisories     []Advisory `json:"advisories,omitempty"`
	AdvisoriesRead bool       `json:"advisories_read,omitempty"`

	// Seen is a hash of the host's "latest" redirect and its feed, taken before the releases were read. It is used to detect changes.
	Seen string `json:"seen,omitempty"`

	// These fields cache values that are derived from the list.
	lines    sync.Map                              // line by lineKey, see [Known.line]
	builds   sync.Map                              // releaseBuilds by buildsKey, see [Known.builds]
	versions atomic.Pointer[map[string][]*Release] // see [List.withVersion]
	suffixes atomic.Pointer[suffixProducts]        // see [List.suffixProducts]
}

// Release is a published release.
type Release struct {
	Tag       string    `json:"tag"`
	Published time.Time `json:"published"`     // the first publication, even if the tag was released again
	Pre       bool      `json:"pre,omitempty"` // the host calls it a pre-release
	Files     []File    `json:"files,omitempty"`

	// Appeared is when the host began to list the release, if that is known to be later than Published.
	Appeared time.Time `json:"appeared,omitzero"`

	// FirstUpload is when the oldest of the files was uploaded, which may be before Published. It is zero if the host doesn't tell, and
	// in a list from Tallygate 0.8.0 or older until the release is read again.
	FirstUpload time.Time `json:"first_upload,omitzero"`

	Immutable bool `json:"immutable,omitempty"` // the host allows no more uploads
	Unmarked  bool `json:"unmarked,omitempty"`  // the maintainer didn't mark it as latest, and then marked a lower version
	Uploading bool `json:"uploading,omitempty"` // it is new, and lacks files that the previous release has
	Trimmed   bool `json:"trimmed,omitempty"`   // its files didn't fit into the list
	Gone      bool `json:"gone,omitempty"`      // deleted; kept in case it returns with other files

	draft      bool // only the operator's token sees it
	datedByTag bool // while it has no files, Published may be long before the release
}

// File is an uploaded file of a release.
type File struct {
	Name   string `json:"name"`
	ID     int64  `json:"id,omitempty"`
	Size   int64  `json:"size,omitempty"`   // in bytes; zero if the host reports none: at GitLab, and for Forgejo's external files
	SHA256 string `json:"sha256,omitempty"` // reported by the host, or else computed when first needed
	URL    string `json:"url,omitempty"`    // set only if the URL isn't the usual one below the release's URL
	Gone   bool   `json:"gone,omitempty"`   // deleted; kept in case it returns with other content
	Late   bool   `json:"late,omitempty"`   // added after the first hour

	// Replaced is when the file's content last changed after its release, or zero. First is the digest of the original content, if
	// known.
	Replaced time.Time `json:"replaced,omitzero"`
	First    string    `json:"first,omitempty"`

	// GitLab doesn't report when a job overwrites a file, so SHA256 is cleared whenever the release is read in its first hour.
	// Doubted keeps the digest that was cleared, and Doubts counts how often a digest was cleared.
	Doubted string `json:"doubted,omitempty"`
	Doubts  int    `json:"doubts,omitempty"`

	// These fields aren't stored, so they are set only in releases that were just read from the host.
	Downloads int64     `json:"-"`
	Uploaded  time.Time `json:"-"`
}

// LastDigest returns the SHA-256 that the file had when it was last read, or "".
func (f *File) LastDigest() string { return cmp.Or(f.SHA256, f.Doubted) }

// Advisory is an entry of a published advisory.
type Advisory struct {
	catalog.Advisory
	Package string `json:"package,omitempty"` // as the advisory names it
}

// uploadTime is how long after its publication the files of a release may change. Build jobs may upload the same file more than once.
const uploadTime = time.Hour

// withVersion returns the releases of all products with the given version, newest first. l may be nil.
func (l *List) withVersion(version string) []*Release {
	if l == nil {
		return nil
	}
	key := func(version string) string { return strings.ToLower(catalog.BareVersion(version)) }

	if l.versions.Load() == nil {
		byVersion := map[string][]*Release{}
		for i := range l.Releases {
			k := key(l.Releases[i].Version())
			byVersion[k] = append(byVersion[k], &l.Releases[i])
		}
		l.versions.Store(&byVersion)
	}
	return (*l.versions.Load())[key(version)]
}

// Release returns the release with the given tag, or nil. l may be nil.
func (l *List) Release(tag string) *Release {
	if l == nil {
		return nil
	}
	if i := slices.IndexFunc(l.Releases, func(r Release) bool { return r.Tag == tag }); i >= 0 {
		return &l.Releases[i]
	}
	return nil
}

// File returns the file with the given name, or nil if the release has none. r may be nil.
func (r *Release) File(name string) *File {
	if f := r.formerFile(name); f != nil && !f.Gone {
		return f
	}
	return nil
}

// formerFile is like File, but also finds deleted files.
func (r *Release) formerFile(name string) *File {
	if r == nil {
		return nil
	}
	if i := slices.IndexFunc(r.Files, func(f File) bool { return f.Name == name }); i >= 0 {
		return &r.Files[i]
	}
	return nil
}

// Names returns the names of the files.
func (r *Release) Names() (names []string) {
	for _, f := range r.Files {
		if !f.Gone {
			names = append(names, f.Name)
		}
	}
	return names
}

// Stable reports whether the release is neither flagged as a pre-release by its host nor named like one.
func (r *Release) Stable() bool { return !r.Pre && !versioning.IsPreRelease(r.Version()) }

// start returns when the release's first hour began, during which its files may still change (see [uploadTime]).
func (r *Release) start() time.Time { return timex.Latest(r.Published, r.Appeared) }

// settled returns when the first hour of a release ends. After that, its files must keep their content.
func (r *Release) settled() time.Time { return r.start().Add(uploadTime) }

// isComplete reports whether a release has files, and can't get any more.
func (r *Release) isComplete() bool { return r.Immutable && len(r.Files) > 0 }

// MayGetFiles reports whether more files are worth waiting for: the release isn't complete, and it is in its first hour or its host
// doesn't tell when it was published.
func (r *Release) MayGetFiles(now time.Time) bool {
	return !r.isComplete() && (r.start().IsZero() || now.Before(r.settled()))
}

// clone returns a copy that may be changed. l may be nil.
func (l *List) clone() *List {
	if l == nil {
		return new(List)
	}
	c := &List{Marked: l.Marked, Releases: slices.Clone(l.Releases), Advisories: l.Advisories, AdvisoriesRead: l.AdvisoriesRead, Seen: l.Seen}
	for i := range c.Releases {
		c.Releases[i].Files = slices.Clone(c.Releases[i].Files)
	}
	return c
}

// merge adds releases that were read from the host. If whole is set, read is the host's complete list; otherwise, it holds only
// the newest releases.
func (l *List) merge(read []Release, whole bool, now time.Time) {
	before := map[string]*Release{}
	for i := range l.Releases {
		before[l.Releases[i].Tag] = &l.Releases[i]
	}

	// Releases that are listed above a known release are new. Releases below the last known release may be old, and merely read
	// for the first time.
	news := 0
	for i, r := range read {
		if before[r.Tag] != nil {
			news = i
		}
	}

	var merged []Release
	listed := map[string]bool{}
	for i, r := range read {
		if r.draft || listed[r.Tag] { // a release can shift to the next page while pages are read
			continue
		}
		listed[r.Tag], r.Files = true, firstOfEachName(r.Files)
		if old := before[r.Tag]; old != nil {
			r.follow(old, now)
		} else if i < news && r.datedByTag && len(r.Files) == 0 {
			r.Appeared = now
		}
		merged = append(merged, r)
	}

	// A partial list omits old releases. So a missing release counts as deleted only if it used to be listed above the last
	// release that was read.
	last := slices.IndexFunc(l.Releases, func(r Release) bool { return len(merged) > 0 && r.Tag == merged[len(merged)-1].Tag && !r.Gone })
	for i, old := range l.Releases {
		if old.Gone = old.Gone || whole || i < last; !listed[old.Tag] {
			merged = append(merged, old)
		}
	}
	l.Releases = merged
}

// firstOfEachName returns a copy of files without duplicate names. Gitea accepts the same name twice, and serves the file that was
// uploaded first.
func firstOfEachName(files []File) (list []File) {
	position := map[string]int{}
	for _, f := range files {
		if i, ok := position[f.Name]; !ok {
			position[f.Name] = len(list)
			list = append(list, f)
		} else if f.ID < list[i].ID {
			list[i] = f
		}
	}
	return list
}

// follow carries over what was known about a release, and notes the files that were replaced.
func (r *Release) follow(old *Release, now time.Time) {
	// Keep the earlier date, so that releasing a tag again doesn't restart the hour in which files may change. The exception is a
	// release that had no files and was dated by its tag: its first upload gives a better date.
	hadFiles := len(old.Files) > 0 || old.Trimmed
	if hadFiles || !r.datedByTag {
		r.Published = timex.Earliest(r.Published, old.Published)
	}
	r.Appeared, r.Unmarked = old.Appeared, old.Unmarked
	settled := r.settled()

	for i := range r.Files {
		f := &r.Files[i]
		was := old.formerFile(f.Name)
		if was == nil {
			f.Late = !old.Trimmed && cmp.Or(f.Uploaded, now.Add(-interval)).After(settled)
			continue
		}

		if was.SHA256 == "" && f.ID == was.ID {
			f.Doubted = was.Doubted
		}
		f.Doubts = was.Doubts
		if f.Size == 0 && now.Before(settled.Add(2*interval)) {
			if was.SHA256 != "" {
				f.Doubted, f.Doubts = was.SHA256, was.Doubts+1
			}
			continue
		}

		f.Replaced, f.First, f.Late = was.Replaced, was.First, was.Late
		if f.SHA256 == "" && f.ID == was.ID && f.Size == was.Size {
			f.SHA256 = was.SHA256
		}
		if f.ID != was.ID || f.Size != was.Size || was.SHA256 != "" {
			r.changed(f, was.SHA256, cmp.Or(f.Uploaded, now), f.ID == was.ID)
		}
	}
	for _, was := range old.Files {
		if was.Gone = true; r.formerFile(was.Name) == nil && r.watches(was.Name) && now.After(settled.Add(2*interval)) {
			r.Files = append(r.Files, was)
		}
	}
}

// changed notes that a file may have changed its content at the given time. The parameter "was" is the file's previous digest, or
// "". inPlace is set if the host doesn't know that the content was uploaded again.
func (r *Release) changed(f *File, was string, at time.Time, inPlace bool) {
	switch {
	case f.SHA256 != "" && f.SHA256 == f.First:
		f.Replaced, f.First = time.Time{}, ""
	case f.SHA256 != "" && f.SHA256 == was, !r.watches(f.Name):
	case inPlace || at.After(r.settled()):
		if f.Replaced.IsZero() {
			f.First = was
		}
		f.Replaced = at
	}
}

// watches reports whether a file must keep its content. Files under moving tags such as nightly may change. So may checksums,
// signatures and feeds, which are regenerated when a file is added.
func (r *Release) watches(name string) bool {
	_, version := versioning.SplitTag(r.Tag)
	return version != "" && !movingTag.MatchString(r.Tag) && event.FileReason("/"+name, "") == ""
}

var (
	movingTag = regexp.MustCompile(`(?i)(?:^|[0-9][-._+])(?:nightly|snapshot|latest|continuous|rolling|tip|dev|edge|canary)(?:$|[-_/][a-z]?[0-9])|\.x$|^v[0-9]$`)
	buildID   = regexp.MustCompile(`[0-9a-f]{7,}|[0-9]{6,}`)
)

// lacksFiles reports whether a release isn't complete, and lacks any file that the highest stable release below it contains.
func (l *List) lacksFiles(r *Release) bool {
	if r.isComplete() {
		return false
	}

	_, names := l.Lacking(r)
	return len(names) > 0
}

// Lacking returns the highest stable release below r, and the names of that release's files that r lacks. If all names differ and
// r contains at least as many files, the files count as renamed rather than missing.
func (l *List) Lacking(r *Release) (before *Release, names []string) {
	product, version := versioning.SplitTag(r.Tag)
	suffixes := ProductSuffixes(l.Releases)

	highest := ""
	for i := range l.Releases {
		o := &l.Releases[i]
		p, v := versioning.SplitTag(o.Tag)
		isSameProduct := p == product && suffixes[o.Tag] == suffixes[r.Tag]
		isAvailable := !o.Gone && !o.Uploading
		if !isSameProduct || !isAvailable || !o.Stable() {
			continue
		}
		isEarlier := versioning.Compare(v, version) < 0
		if isEarlier && (before == nil || versioning.Compare(v, highest) > 0) {
			before, highest = o, v
		}
	}
	if before == nil {
		return nil, nil
	}
	shape := func(name, version string) string {
		dots := strings.NewReplacer("-", ".", "~", ".").Replace // a .deb of 1.0-rc1 is named 1.0~rc1, which GitHub changes to 1.0.rc1
		return buildID.ReplaceAllString(withoutVersion(dots(name), dots(version)), "")
	}
	has := map[string]bool{}
	for _, name := range r.Names() {
		has[shape(name, version)] = true
	}
	names = slices.DeleteFunc(before.Names(), func(name string) bool { return has[shape(name, highest)] })

	allRenamed := len(names) == len(before.Names()) && len(has) >= len(names)
	if allRenamed {
		return before, nil
	}
	return before, names
}

// withoutVersion removes a version from a name, but not from a longer number: ubuntu22.04 doesn't contain version 2.0.
func withoutVersion(name, version string) string {
	parts := strings.Split(name, version)
	for i := 1; i < len(parts); i++ {
		if version != "" && strings.IndexAny(parts[i], "0123456789") == 0 {
			parts[i] = version + parts[i]
		}
	}
	return strings.Join(parts, "")
}

// settle decides which releases are still being uploaded. It clears the Uploading flag one [interval] before a release's first hour
// ends, because the next call may come that much later.
func (l *List) settle(now time.Time) {
	for i := range slices.Backward(l.Releases) {
		r := &l.Releases[i]
		r.Uploading = now.Before(r.settled().Add(-interval)) && l.lacksFiles(r)
	}
}

// Version returns the version as people write it, without the product and "v", or the whole tag if the tag contains no version.
func (r *Release) Version() string {
	_, version := versioning.SplitTag(r.Tag)
	return cmp.Or(version, r.Tag)
}
