package releases

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/install"
)

// Lists returns the lists that the leader has stored. It is safe for concurrent use. A nil Lists has none.
type Lists struct {
	store     *webapi.Store
	askLeader func(context.Context, Question) (time.Duration, error)
	decoded   *lru.Cache[Project, storedList]
	verdicts  *lru.Cache[versionOf, verdict]
	answers   *origin.Cache[Question, struct{}]
}

type storedList struct {
	*List
	version uint64 // of its secret
}

// Question asks the leader to bring the list of a project up to date or, with a file, to add its digest.
type Question struct {
	Project   Project
	Tag, File string
	Urgent    bool // nothing but the list can answer the client
}

const (
	maxLists = 1024 // that a node keeps decoded

	// grace is how long an answer of the leader is still used while the next one is on its way.
	grace = 20 * time.Second

	checkTimeout  = 30 * time.Second
	digestTimeout = 10 * time.Minute
)

// NewLists returns the lists in a store. askLeader calls [Reader.Answer] there, and returns when this node has the
// leader's catalog.
func NewLists(store *webapi.Store, askLeader func(context.Context, Question) (time.Duration, error)) *Lists {
	decoded, _ := lru.New[Project, storedList](maxLists) // fails only for sizes below 1
	verdicts, _ := lru.New[versionOf, verdict](4 * maxLists)
	return &Lists{store, askLeader, decoded, verdicts, origin.NewCache(origin.CacheOptions[Question, struct{}]{
		Limit: 4 * maxLists, Timeout: digestTimeout, Pause: grace, Now: wallClock,
	})}
}

// wallClock returns the time without its monotonic reading, which stands still while a machine is suspended.
func wallClock() time.Time { return time.Now().Round(0) }

// Close cancels all questions to the leader.
func (l *Lists) Close(context.Context) error {
	l.answers.Close()
	return nil
}

// List returns the list of a project, or nil if none was read.
func (l *Lists) List(p Project) *List {
	if l == nil {
		return nil
	}
	secret := l.store.View().SecretByName(p.secretName())
	if secret == nil {
		return nil
	}
	known, _ := l.decoded.Get(p)
	if known.version != secret.Version {
		known = storedList{new(List), secret.Version}
		if err := l.store.Load(secret.Name, known.List); err != nil {
			return nil // its key may not have arrived yet
		}
		l.decoded.Add(p, known)
	}
	return known.List
}

// Ask returns nil if the leader has answered a question in the last five minutes. Otherwise, it asks again, and waits
// for that up to wait, unless the last attempt failed.
func (l *Lists) Ask(ctx context.Context, q Question, wait time.Duration) error {
	if l == nil {
		return errors.New("this gateway reads no releases")
	}
	known, now := l.answers.Entry(q), wallClock()
	if now.Before(known.Checked) || now.Add(grace).Before(known.Retry) { // the clock was set back
		l.answers.Remove(q)
		known = origin.Entry[struct{}]{}
	}
	if now.Before(known.Until) {
		return nil
	}
	usable := now.Before(known.Until.Add(grace)) && q.File == ""
	if usable || now.Sub(known.Retry) < interval {
		wait = 0
	}
	_, err := l.answers.Refresh(ctx, q, known, 0, wait, func(ctx context.Context) (struct{}, time.Duration, error) {
		if q.File == "" {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, checkTimeout)
			defer cancel()
		}
		valid, err := l.askLeader(ctx, q)
		return struct{}{}, valid, err
	})
	switch {
	case usable:
		return nil
	case wait == 0 && known.Err != nil:
		return known.Err
	}
	return err
}

// Known is what is known about the releases of one product of a package.
type Known struct {
	Package *catalog.Package
	Product       // zero if the package has none
	List    *List // nil until it was read
}

// Of returns what is known about each product of a package. There is at least one, and installers use the first.
func (l *Lists) Of(p *catalog.Package) (list []Known) {
	for _, product := range Products(p) {
		list = append(list, Known{p, product, l.List(product.Project)})
	}
	if list == nil {
		return []Known{{Package: p}}
	}
	return list
}

type versionOf struct {
	p       *catalog.Package
	version string
}

type verdict struct {
	Security
	from []Known
}

// Security returns the gravest result of [Known.Security] for a package's products, and lets the leader know that
// they are in use. It remembers the result, because update checks repeat few versions.
func (l *Lists) Security(p *catalog.Package, version string) Security {
	var v verdict
	if l != nil {
		v, _ = l.verdicts.Get(versionOf{p, version})
	}
	if v.from == nil || slices.ContainsFunc(v.from, func(k Known) bool { return k.List != l.List(k.Project) }) {
		v = verdict{from: l.Of(p)}
		for i, k := range v.from {
			// Mirrors on other hosts have no advisories of their own.
			if s := k.Security(version); i == 0 || s.Verdict > v.Verdict && k.List != nil && k.List.AdvisoriesRead {
				v.Security = s
			}
		}
		if l != nil {
			l.verdicts.Add(versionOf{p, version}, v)
		}
	}
	if project := v.from[0].Project; project != "" {
		_ = l.Ask(context.Background(), Question{Project: project}, 0) // for later checks; it doesn't wait
	}
	return v.Security
}

// Releases returns the product's releases, newest first.
func (k Known) Releases() (list []*Release) {
	if k.List != nil {
		for i := range k.List.Releases {
			if r := &k.List.Releases[i]; !r.Gone && k.Version(r.Tag) != "" {
				list = append(list, r)
			}
		}
	}
	return list
}

// Release returns the release with a version, or nil.
func (k Known) Release(version string) *Release {
	if r := k.List.Release(k.Before + version + k.After); r != nil && !r.Gone {
		return r
	}
	return slicesx.Find(k.Releases(), func(r *Release) bool { return catalog.SameVersion(r.Version(), version) })
}

// Latest returns the release to which "latest" leads among those that fit, or nil. fits may be nil.
func (k Known) Latest(fits func(*Release) bool) *Release {
	if k.List == nil {
		return nil
	}
	return slicesx.Find(k.List.line(k.Product), func(r *Release) bool { return (fits == nil || fits(r)) && k.Withdrawal(r) == nil })
}

// Withdrawal returns the withdrawal that stops a release, or nil.
func (k Known) Withdrawal(r *Release) *catalog.Withdrawal {
	if len(k.Package.Withdrawn) == 0 {
		return nil
	}
	return cmp.Or(k.Package.Withdrawal(r.Version()), k.Package.Withdrawal(k.Version(r.Tag)))
}

// LatestWith returns the release to which "latest" leads for a file, or nil. name returns its name in a version.
// A checksum or signature follows the file that it describes, so that they always fit.
func (k Known) LatestWith(name func(version string) string) *Release {
	full := name("1.0")
	for i := len(full); i > 0 && event.FileReason("/"+full, "") == event.Companion; {
		if i = strings.LastIndexByte(full[:i], '.'); i <= 0 {
			break
		}
		if r := k.Latest(func(r *Release) bool { return r.File(strings.TrimSuffix(name(k.Version(r.Tag)), full[i:])) != nil }); r != nil {
			return r
		}
	}
	return k.Latest(func(r *Release) bool { return r.File(name(k.Version(r.Tag))) != nil })
}

// AvoidWithdrawn returns where a link to the host's latest release, .../releases/latest/download/FILE, must lead while that
// is withdrawn, or else the link. It doesn't wait.
func (l *Lists) AvoidWithdrawn(p *catalog.Package, link string) string {
	project, name, found := strings.Cut(link, "/releases/latest/download/")
	if !found {
		return link
	}
	name, _, _ = strings.Cut(name, "?")
	name, _ = url.PathUnescape(name)
	for _, k := range l.Of(p) {
		if k.Project != newProject(project) {
			continue
		}
		_ = l.Ask(context.Background(), Question{Project: k.Project}, 0) // for later requests
		if k.List == nil {
			break
		}
		if marked := k.List.Release(k.List.Marked); marked != nil && k.Withdrawal(marked) != nil {
			r := cmp.Or(k.Latest(func(r *Release) bool { return r.File(name) != nil }), marked)
			return k.Project.URL(r, &File{Name: name})
		}
	}
	return link
}

// URL returns where the host has a file.
func (p Project) URL(r *Release, f *File) string {
	escape := func(path string) string { return (&url.URL{Path: path}).EscapedPath() }
	switch {
	case f.URL != "":
		return f.URL
	case p.OnGitLab():
		return p.Page() + "/" + url.PathEscape(r.Tag) + "/downloads/" + escape(f.Name)
	}
	return p.Page() + "/download/" + escape(r.Tag) + "/" + escape(f.Name)
}

// HeldBack reports whether a file was replaced, and no person has confirmed its content.
func (k Known) HeldBack(r *Release, f *File) bool {
	return !f.Replaced.IsZero() && !f.Gone && !k.Package.Confirms(r.Version(), f.Name, f.SHA256)
}

// Choose returns the file of a release that the installer uses on a system, or nil.
func (k Known) Choose(r *Release, s install.System) *File {
	programs := []string{k.Package.Name} // a release may have several, such as a client and a server
	if in := k.Package.Installer; in != nil {
		programs = append(programs, in.Program)
		for _, system := range []string{s.String(), s.OS + "/" + s.Arch} {
			if name, ok := in.Files[system]; ok {
				return r.File(strings.ReplaceAll(name, "{version}", r.Version()))
			}
		}
	}
	// A file that was added later takes the place of none, or it could replace one without being held back.
	var released []string
	for _, f := range r.Files {
		if !f.Late {
			released = append(released, f.Name)
		}
	}
	program := k.Project.Name()
	for _, other := range programs {
		if other != "" && slices.ContainsFunc(r.Files, func(f File) bool {
			rest, ok := strings.CutPrefix(strings.ToLower(f.Name), strings.ToLower(other))
			return ok && strings.IndexAny(rest, "-_.") == 0
		}) {
			program = other
		}
	}
	name, ok := install.Choose(program, released, s)
	if !ok {
		name, _ = install.Choose(program, r.Names(), s)
	}
	return r.File(name)
}

// Installable returns the file to install on a system, of a version or else of the latest that has one. The error
// is a sentence for the person who installs.
func (k Known) Installable(version string, s install.System) (*Release, *File, error) {
	var r *Release
	name := k.Package.Name
	if version == "" || version == "latest" {
		fits := func(r *Release) bool { return k.Choose(r, s) != nil }
		if r = k.Latest(fits); r == nil { // a withdrawn one explains why
			r = Known{new(catalog.Package), k.Product, k.List}.Latest(fits)
		}
		if r == nil {
			return nil, nil, Refusal(fmt.Sprintf("No release of %s has a file for %s. See %s", name, s, k.Project.Page()))
		}
	} else if r = k.Release(version); r == nil && k.Package.Withdrawal(version) == nil {
		return nil, nil, Refusal(fmt.Sprintf("%s has no such version. See %s", name, k.Project.Page()))
	}
	w := k.Package.Withdrawal(version)
	if r != nil {
		version, w = r.Version(), k.Withdrawal(r)
	}
	if w != nil {
		return nil, nil, Refusal(Withdrawn(k.Package, w))
	}
	switch f := k.Choose(r, s); {
	case r.Trimmed:
		return nil, nil, Refusal(fmt.Sprintf("%s %s is too old for this installer. Download it from %s", name, version, k.Project.Page()))
	case f == nil:
		return nil, nil, Refusal(fmt.Sprintf("%s %s has no file for %s. See %s", name, version, s, k.Project.Page()))
	case k.HeldBack(r, f):
		return nil, nil, Refusal(fmt.Sprintf("%s was replaced after its release, and the maintainers of %s haven't confirmed that. Try again later, or choose another version.", f.Name, name))
	default:
		return r, f, nil
	}
}

// Refusal is why a file isn't installed, in whole sentences.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Withdrawn returns what clients are told about a withdrawn version.
func Withdrawn(p *catalog.Package, w *catalog.Withdrawal) string {
	return fmt.Sprintf("%s %s was withdrawn: %s", p.Name, w.Version, w.Reason)
}

// WithdrawalOf returns the withdrawal that stops a tag or a spelling of a version, or nil. covers reports whether
// a withdrawn version includes it.
func WithdrawalOf(p *catalog.Package, covers func(version, text string) bool, text string) *catalog.Withdrawal {
	for i, w := range p.Withdrawn {
		if w.UndoneAt.IsZero() && covers(w.Version, text) {
			return &p.Withdrawn[i]
		}
	}
	return nil
}

// Replacement is a released file that got another content.
type Replacement struct {
	Release *Release
	File    *File
}

// Unconfirmed returns the replaced files whose new digest is known, and that no person has confirmed.
func (k Known) Unconfirmed() (list []Replacement) {
	for _, r := range k.Releases() {
		for i := range r.Files {
			if f := &r.Files[i]; k.HeldBack(r, f) && f.SHA256 != "" {
				list = append(list, Replacement{r, f})
			}
		}
	}
	return list
}
