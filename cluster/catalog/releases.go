package catalog

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
	"unicode"
)

// ReleaseLists is the name prefix of the secrets that list the releases of projects, which the leader reads from their hosts.
// What people decide about releases is part of the package instead.
const ReleaseLists = "releases/"

// Limits of a package.
const (
	MaxWithdrawals    = 200 // withdrawals in force; the same number of undone withdrawals is kept in addition
	MaxWithdrawnTags  = 200 // of one version
	MaxConfirmedFiles = 500 // the oldest are forgotten
	MaxAdvisories     = 500
	MaxInstallerFiles = 50
	MaxPrograms       = 20
	MaxReasonBytes    = 300
)

// Withdrawal stops the downloads of one version of a package.
//
// Storing a package adds its withdrawals to the stored withdrawals, so that neither a form nor an older catalog file undoes a
// withdrawal. Only an [Approval] does.
type Withdrawal struct {
	Version string `json:"version"`
	Reason  string `json:"reason"`

	// Previous is the version to which "latest" and moving tags go back, unless a list of releases
	// provides one. It may be empty.
	Previous string `json:"previous,omitempty"`

	// Digests maps the image tags of this version to their digests, and also the moving tags that had one of them. They identify
	// the image after its tags were deleted at the registry. Storing a package only adds tags.
	Digests map[string]string `json:"digests,omitempty"`

	// The remaining fields are set when the command is applied.
	At       time.Time `json:"at,omitzero"`
	By       string    `json:"by,omitempty"`
	UndoneAt time.Time `json:"undone_at,omitzero"`
	UndoneBy string    `json:"undone_by,omitempty"`
}

// ConfirmedFile is a released file whose new content a person has accepted.
type ConfirmedFile struct {
	Version string    `json:"version"`
	File    string    `json:"file"`
	SHA256  string    `json:"sha256"`
	At      time.Time `json:"at"`
	By      string    `json:"by,omitempty"`
}

// Approval undoes the withdrawal of a version or, with File, confirms a replaced file. Tokens can't approve, because a stolen
// token may be why the version was withdrawn.
type Approval struct {
	PackageID string `json:"package_id"`
	Version   string `json:"version"`
	File      string `json:"file,omitempty"`
	SHA256    string `json:"sha256,omitempty"`
}

// Advisory describes a vulnerability. Several may have the same ID, each with other versions.
type Advisory struct {
	ID       string `json:"id"`
	Affected string `json:"affected"`        // versions, such as ">= 1.0, < 1.2", or "none"
	Fixed    string `json:"fixed,omitempty"` // the first repaired versions, such as "1.2, 2.0.1"
	Summary  string `json:"summary,omitempty"`
	Severity string `json:"severity,omitempty"`
	URL      string `json:"url,omitempty"`

	// Published is when the advisory was first stored, unless it is given.
	Published time.Time `json:"published,omitzero"`
}

// Installer switches on the install scripts of a package, at /install/NAME.sh and /install/NAME.ps1.
type Installer struct {
	Program string `json:"program,omitempty"` // name of the installed file; default: the package's name

	// Programs lists more programs to install from the archive. It may also include Program.
	Programs []string `json:"programs,omitempty"`

	// Main also serves the scripts at /install.sh and /install.ps1. If Main is nil, an existing installer keeps
	// its value, and a new installer becomes the main installer unless its hosts already serve another
	// installer. Main is never nil in a stored package.
	Main *bool `json:"main,omitempty"`

	// Files overrule the choice of files. Keys are systems such as "linux/amd64/musl", values names such
	// as "rocket-{version}-static.tgz", or "none".
	Files map[string]string `json:"files,omitempty"`
}

// BareVersion returns a version without the "v" of tags.
func BareVersion(version string) string {
	if len(version) < 2 {
		return version
	}

	hasPrefix := version[0] == 'v' || version[0] == 'V'
	digitFollows := '0' <= version[1] && version[1] <= '9'
	if hasPrefix && digitFollows {
		return version[1:]
	}
	return version
}

// SameVersion reports whether two texts name one version, such as 1.2-RC1 and v1.2-rc1.
func SameVersion(a, b string) bool { return strings.EqualFold(BareVersion(a), BareVersion(b)) }

// HasWithdrawals reports whether a version of the package is withdrawn.
func (p *Package) HasWithdrawals() bool {
	return slices.ContainsFunc(p.Withdrawn, func(w Withdrawal) bool { return w.UndoneAt.IsZero() })
}

// Withdrawal returns the withdrawal in force for exactly this version, or nil. To match builds of a withdrawn release too, such as
// 1.2.0-1.el9 for 1.2.0, use versioning.Withdrawal.
func (p *Package) Withdrawal(version string) *Withdrawal {
	for i := range p.Withdrawn {
		w := &p.Withdrawn[i]
		if w.UndoneAt.IsZero() && SameVersion(w.Version, version) {
			return w
		}
	}
	return nil
}

// Withdraw adds a withdrawal to p, which must be a copy of a stored package; the caller then stores the copy. If the version is
// already withdrawn, the original reason is kept, because pages and messages attribute the reason to its author. Withdraw returns
// the reason that clients will see.
func (p *Package) Withdraw(w Withdrawal) (reason string) {
	if known := p.Withdrawal(w.Version); known != nil {
		w.Reason = known.Reason
	}

	// The new withdrawal comes first, so that its errors are reported at index 0.
	p.Withdrawn = slices.Concat([]Withdrawal{w}, p.Withdrawn)
	return w.Reason
}

// Confirms reports whether a person has accepted the content with the given SHA-256 for a released file.
func (p *Package) Confirms(version, file, sha256 string) bool {
	return slices.ContainsFunc(p.Confirmed, func(f ConfirmedFile) bool {
		return SameVersion(f.Version, version) && f.File == file && f.SHA256 == sha256
	})
}

// Installer returns the package behind an owner's /install/NAME.sh, or behind /install.sh if name is
// empty. domain is empty for the owner's own host.
func (v *View) Installer(owner, domain, name string) *Package {
	return get[Package](v, byServed, installerKey(owner, domain, name))
}

func installerKey(owner, domain, name string) string { return join("installer", owner, domain, name) }

// releaseKeys returns the keys by which a package's repositories and install scripts are found.
func (p *Package) releaseKeys() (keys []string) {
	for _, domain := range p.DomainNames() {
		for _, kind := range p.Repositories() {
			keys = append(keys, join(string(kind), p.Owner, domain, p.ID))
		}

		if p.Installer == nil {
			continue
		}
		keys = append(keys, installerKey(p.Owner, domain, p.Name))
		if main := p.Installer.Main; main != nil && *main {
			keys = append(keys, installerKey(p.Owner, domain, ""))
		}
	}
	return keys
}

// checkReleases checks the fields about releases. before may be nil.
func (p *Package) checkReleases(c *checker, before *Package) {
	before = cmp.Or(before, new(Package))
	p.Confirmed = before.Confirmed
	p.Withdrawn = c.withdrawals(p.Withdrawn, before)
	p.Advisories = c.advisories(p.Advisories, before.Advisories)
	if p.Installer != nil {
		p.Installer = p.Installer.checked(c, p, before.Installer)
	}
}

// withdrawals checks the given withdrawals, and merges them with the package's stored withdrawals.
func (c *checker) withdrawals(given []Withdrawal, before *Package) []Withdrawal {
	merged := &Package{Withdrawn: slices.Clone(before.Withdrawn)}
	for i, w := range given {
		isCopyOfStored := !w.UndoneAt.IsZero() || slices.ContainsFunc(before.Withdrawn, func(o Withdrawal) bool { return reflect.DeepEqual(o, w) })
		if isCopyOfStored {
			continue
		}

		w.check(c, i)
		w.Reason = strings.TrimSpace(w.Reason)

		if known := merged.Withdrawal(w.Version); known != nil {
			known.Reason = w.Reason
			known.Previous = cmp.Or(w.Previous, known.Previous)
			known.Digests = c.digests(at("withdrawn", i, "digests"), w.Digests, known.Digests)
			continue
		}

		isOriginal := func(o Withdrawal) bool { return o.Version == w.Version && o.At.Equal(w.At) }
		if !w.At.IsZero() && slices.ContainsFunc(merged.Withdrawn, isOriginal) {
			continue // w is a stale copy of a withdrawal that has been undone
		}

		// A new withdrawal replaces an undone one of its version.
		merged.Withdrawn = slices.DeleteFunc(merged.Withdrawn, func(o Withdrawal) bool { return SameVersion(o.Version, w.Version) })
		merged.Withdrawn = append(merged.Withdrawn, Withdrawal{
			Version: w.Version, Reason: w.Reason, Previous: w.Previous, At: c.tx.now, By: c.tx.actor.Name,
			Digests: c.digests(at("withdrawn", i, "digests"), w.Digests, nil),
		})
	}
	return c.limitWithdrawals(merged.Withdrawn, before)
}

// check checks the versions and the reason of a package's i-th withdrawal.
func (w *Withdrawal) check(c *checker, i int) {
	c.version(at("withdrawn", i, "version"), w.Version)
	if w.Previous != "" {
		c.version(at("withdrawn", i, "previous"), w.Previous)
	}

	field := at("withdrawn", i, "reason")
	if c.required(field, strings.TrimSpace(w.Reason), MaxReasonBytes) && strings.ContainsAny(w.Reason, "\n\r\u2028\u2029") {
		c.fail(field, CodeTextInvalid, "must be one line")
	}
}

// limitWithdrawals checks the number of withdrawals in force, and drops the earliest undone withdrawals if there are too many of
// them. Before [CorrectionsFormat], undone withdrawals count towards the limit too. A list can outgrow the limit only from that
// format on, so the results of older logs don't change.
func (c *checker) limitWithdrawals(list []Withdrawal, before *Package) []Withdrawal {
	undone := 0
	if c.tx.format >= CorrectionsFormat || len(before.Withdrawn) > MaxWithdrawals {
		for _, w := range list {
			if !w.UndoneAt.IsZero() {
				undone++
			}
		}
	}
	c.count("withdrawn", len(list)-undone, MaxWithdrawals, "withdrawn versions", "delete the files at their host instead")

	for ; undone > MaxWithdrawals; undone-- {
		first := slices.IndexFunc(list, func(w Withdrawal) bool { return !w.UndoneAt.IsZero() })
		list = slices.Delete(list, first, first+1)
	}
	return list
}

// digests checks the given digests of tags, and merges them with the stored digests. A stored digest never changes.
func (c *checker) digests(field string, given, stored map[string]string) map[string]string {
	if len(given) == 0 {
		return stored
	}

	all := maps.Clone(given)
	maps.Copy(all, stored)
	if !c.count(field, len(all), MaxWithdrawnTags, "tags", "list one for each image") {
		return all
	}

	for _, tag := range slices.Sorted(maps.Keys(given)) {
		digest := given[tag]
		validText := c.required(field, tag, MaxNameBytes) && c.required(field, digest, MaxNameBytes)
		if validText && !strings.Contains(digest, ":") {
			c.fail(field, CodeHashInvalid, "%s is not a digest; use one that begins with sha256:", quoted(digest))
		}
	}
	return all
}

// checkDelete keeps tokens from undoing withdrawals by deleting the package and serving its files with another one.
// Only commands of [ReleasesFormat] withdraw, so logs of older formats have the same results as without this check.
func (p *Package) checkDelete(c *checker) {
	if p.HasWithdrawals() && !c.tx.actor.isPerson() {
		c.fail("", CodeForbidden, "has withdrawn versions, so only a person can delete it; use the package's page, or the command line on a node")
	}
}

// isPerson reports whether the actor is a signed-in user, or uses the socket of a node.
func (a Actor) isPerson() bool { return a.Kind == "user" || a.Kind == "local" }

func (c *checker) version(field, version string) {
	if !c.required(field, version, MaxNameBytes) {
		return
	}

	if !IsVersionName(version) || c.tx.format < versionNamesFormat && hasRareSigns(version) {
		c.fail(field, CodeTextInvalid, "%s is not a version; use one such as 1.4.2", quoted(version))
	}
}

// rareSigns are those of versions such as 1:2.0, cli@1.2 and release/7. They need [versionNamesFormat].
const rareSigns = ":@/"

func hasRareSigns(version string) bool { return strings.ContainsAny(version, rareSigns) }

// IsVersionName reports whether a withdrawal or a confirmation can name a text as its version.
func IsVersionName(text string) bool {
	return text != "latest" && isPlainWord(text, ".-_+~!"+rareSigns)
}

// isPlainWord reports whether s starts with an ASCII letter or digit, and has only these and the characters in others.
func isPlainWord(s, others string) bool {
	isForbidden := func(r rune) bool {
		if r > unicode.MaxASCII {
			return true
		}
		return !isAlphanumeric(byte(r)) && !strings.ContainsRune(others, r)
	}
	return s != "" && isAlphanumeric(s[0]) && !strings.ContainsFunc(s, isForbidden)
}

// advisories checks advisories, and returns a copy to store.
func (c *checker) advisories(given, before []Advisory) []Advisory {
	if !c.count("advisories", len(given), MaxAdvisories, "advisories", "remove those of versions that nobody uses") {
		return given
	}

	list := slices.Clone(given)
	for i := range list {
		a := &list[i]
		c.id(at("advisories", i, "id"), a.ID)
		c.required(at("advisories", i, "affected"), a.Affected, MaxDescriptionBytes)
		c.text(at("advisories", i, "fixed"), a.Fixed, MaxNameBytes)
		c.text(at("advisories", i, "summary"), a.Summary, MaxDescriptionBytes)
		c.text(at("advisories", i, "severity"), a.Severity, MaxNameBytes)

		if a.URL != "" && c.text(at("advisories", i, "url"), a.URL, MaxURLBytes) {
			if err := checkURL(a.URL, "https", "http"); err != nil {
				c.fail(at("advisories", i, "url"), CodeFileURLInvalid, "%s", err)
			}
		}

		j := slices.IndexFunc(before, func(b Advisory) bool { return b.ID == a.ID })
		if j >= 0 && a.Published.IsZero() {
			a.Published = before[j].Published
		}
		c.time(at("advisories", i, "published"), a.Published)
		a.Published = c.created(a.Published)
	}
	return list
}

// checked checks an installer, and returns a copy to store. before may be nil.
func (in *Installer) checked(c *checker, p *Package, before *Installer) *Installer {
	if !isPlainWord(p.Name, ".-_") {
		c.fail("installer", CodeTextInvalid, "needs a package whose name has only letters, digits, \".\", \"-\" and \"_\"; rename the package")
	}

	checkProgram := func(field, name string) {
		if c.text(field, name, MaxNameBytes) && (name == "" || !isPlainWord(name, ".-_+")) {
			c.fail(field, CodeTextInvalid, "%s is not the name of a program; use letters, digits, \".\", \"-\" and \"_\"", quoted(name))
		}
	}
	if in.Program != "" {
		checkProgram("installer.program", in.Program)
	}
	if c.count("installer.programs", len(in.Programs), MaxPrograms, "programs", "list only those that users start") {
		for _, name := range in.Programs {
			checkProgram("installer.programs", name)
		}
	}

	if c.count("installer.files", len(in.Files), MaxInstallerFiles, "files", "list only those that were chosen wrongly") {
		for _, system := range slices.Sorted(maps.Keys(in.Files)) {
			isSystem := isPlainWord(system, "/") && strings.Contains(system, "/") && len(system) <= MaxNameBytes
			if !isSystem {
				c.fail("installer.files", CodeTextInvalid, "%s is not a system; use one such as linux/amd64/musl or darwin/arm64", quoted(system))
			}
			c.required("installer.files", in.Files[system], MaxNameBytes)
		}
	}

	checked := *in
	if checked.Main == nil && before != nil {
		checked.Main = before.Main
	}
	if checked.Main == nil {
		checked.Main = new(!c.tx.HasInstallerOnHostsOf(p))
	}

	for _, domain := range p.DomainNames() {
		other := c.tx.Installer(p.Owner, domain, "")
		if *checked.Main && other != nil && other.ID != p.ID {
			c.fail("installer.main", CodePackageIsConflicting, "package %s is behind /install.sh on the same host; set main to false there first, or here", quoted(other.label()))
			checked.Main = new(false)
		}
	}
	return &checked
}

// HasInstallerOnHostsOf reports whether any installer, main or not, is served on a host of the package.
func (v *View) HasInstallerOnHostsOf(p *Package) bool {
	return slices.ContainsFunc(p.DomainNames(), func(domain string) bool {
		return hasAny(list[Package](v, byServed, installerKey(p.Owner, domain, "")))
	})
}

// approve applies an [Approval].
func (tx *transaction) approve(c *checker, a *Approval) {
	before := tx.Package(a.PackageID)
	if before == nil {
		c.about(KindPackage, a.PackageID)
		c.fail("", CodeNotFound, "does not exist")
		return
	}

	c.about(KindPackage, before.label())
	c.authorize(before, before)
	if !tx.actor.isPerson() {
		c.fail("", CodeForbidden, "a token can't undo a withdrawal or confirm a file; use the package's page, or the command line on a node")
	}

	if a.File == "" {
		tx.undoWithdrawal(c, before, a.Version)
	} else {
		tx.confirmFile(c, before, a)
	}
}

func (tx *transaction) undoWithdrawal(c *checker, before *Package, version string) {
	after := *before
	after.Withdrawn = slices.Clone(before.Withdrawn)
	w := after.Withdrawal(version)
	if w == nil {
		c.fail("version", CodeNotFound, "%s is not withdrawn", quoted(version))
		return
	}

	w.UndoneAt = tx.now
	w.UndoneBy = tx.actor.Name
	tx.touch(&after)
	tx.set(&after)
}

func (tx *transaction) confirmFile(c *checker, before *Package, a *Approval) {
	c.version("version", a.Version)
	c.text("file", a.File, MaxURLBytes)
	c.sha256Hex("sha256", a.SHA256)

	confirmed := ConfirmedFile{Version: a.Version, File: a.File, SHA256: a.SHA256, At: tx.now, By: tx.actor.Name}
	forgotten := max(0, len(before.Confirmed)+1-MaxConfirmedFiles)

	after := *before
	after.Confirmed = append(slices.Clone(before.Confirmed[forgotten:]), confirmed)
	tx.touch(&after)
	tx.set(&after)
}
