package document

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// releases reads the withdrawals and advisories of a package. Like notes, advisories are nil if the key is missing.
func (e entry) releases(k *Package) {
	e.each("withdrawn", func(e entry) { k.Withdrawn = append(k.Withdrawn, e.withdrawal()) })

	if !e.omits("advisories") {
		k.Advisories = []catalog.Advisory{}
	}
	e.each("advisories", func(e entry) { k.Advisories = append(k.Advisories, e.advisory()) })
}

func (e entry) withdrawal() (w catalog.Withdrawal) {
	if e.Mapping == nil {
		return w
	}

	e.Required("version", "set it to the version, such as 1.4.2")
	e.Required("reason", "set it to one line that clients show")
	e.read(&w, "version", "reason", "previous")

	e.mark("digests", "digests")
	w.Digests, _ = e.Map("digests")
	return w
}

func (e entry) advisory() (a catalog.Advisory) {
	if e.Mapping == nil {
		return a
	}

	e.Required("id", "set it to a name such as ACME-2026-1")
	e.Required("affected", `set it to the versions, such as ">= 1.0, < 1.2"`)
	e.read(&a, "id", "affected", "fixed", "summary", "severity", "url")

	published := e.Text("published")
	if published == "" {
		return a
	}

	day, _ := time.Parse(time.DateOnly, published)
	at, _ := time.Parse(time.RFC3339, published)
	a.Published = cmp.Or(day, at).UTC()
	if a.Published.IsZero() {
		e.Report("published", "this is not a date", "use a form such as 2026-11-30")
	}
	return a
}

// installer reads the installer of a file package: true, false or a mapping.
func (e entry) installer(k *Package) {
	e.mark("installer", "installer")
	n := e.Get("installer")
	if !hasValue(n) || n.Value != "" {
		k.Installs = e.Bool("installer")
		return
	}

	inner := e.Inner("installer")
	if inner == nil {
		return
	}

	in := entry{Mapping: inner, pos: e.pos, paths: e.paths, field: "installer.", shown: ".installer."}
	k.Installer = new(catalog.Installer)
	in.read(k.Installer, "program", "programs", "main")
	if in.Has("program") {
		k.Installer.Program = cmp.Or(k.Installer.Program, k.Name) // an empty name asks for the default
	}
	in.mark("files", "files")
	k.Installer.Files, _ = in.Map("files")

	in.Close(nil)
	e.Adopt(inner)
}

// keepReleases merges the current installer, advisories and withdrawals into the desired package, because people also set them on
// the admin pages.
func keepReleases(k *Package, current, desired *catalog.Package) {
	desired.Installer = mergeInstaller(k, current.Installer)
	desired.KeepProgramName(current) // here, so that the plan shows it
	desired.Advisories = mergeAdvisories(k.Advisories, current.Advisories)
	desired.Withdrawn = mergeWithdrawals(k.Withdrawn, current.Withdrawn)
}

// mergeInstaller returns the installer that a package has after the plan, or nil. current may be nil.
func mergeInstaller(k *Package, current *catalog.Installer) *catalog.Installer {
	switch {
	case k.Installer != nil && current != nil:
		merged := *k.Installer
		merged.Main = cmp.Or(merged.Main, current.Main)
		merged.Program = cmp.Or(merged.Program, current.Program) // a rename may have set it, which the file doesn't know
		return &merged
	case k.Installer != nil, !k.Type.Allows("installer"):
		return k.Installer
	case k.Installs == nil:
		return current
	case *k.Installs:
		return cmp.Or(current, new(catalog.Installer))
	}
	return nil
}

// mergeAdvisories returns the file's advisories, and fills in missing dates from the current advisories. If the file has no list,
// the current advisories stay.
func mergeAdvisories(inFile, current []catalog.Advisory) []catalog.Advisory {
	if inFile == nil {
		return current
	}

	merged := slices.Clone(inFile)
	for i, a := range inFile {
		j := slices.IndexFunc(current, func(o catalog.Advisory) bool { return o.ID == a.ID })
		if j >= 0 && a.Published.IsZero() {
			merged[i].Published = current[j].Published
		}
	}
	return merged
}

// mergeWithdrawals returns the current withdrawals together with the file's new withdrawals. The file may be
// outdated, so it can only add versions that were never withdrawn. The file's entries keep their indexes, so
// that errors are reported at the right place.
func mergeWithdrawals(inFile, current []catalog.Withdrawal) []catalog.Withdrawal {
	merged := slices.Clone(inFile)
	for _, w := range current {
		i := slices.IndexFunc(merged, func(o catalog.Withdrawal) bool { return catalog.SameVersion(o.Version, w.Version) })
		if i >= 0 {
			merged[i] = w
		} else {
			merged = append(merged, w)
		}
	}
	return merged
}

func (ks *keys) releases(k *catalog.Package) {
	if k.Installer != nil {
		ks.installer(k.Installer)
	}
	ks.flags(k)
	list(ks, "advisories", k.Advisories, (*keys).advisory)
	if len(k.Withdrawn) == 0 {
		return
	}

	inForce := slices.DeleteFunc(slices.Clone(k.Withdrawn), func(w catalog.Withdrawal) bool { return !w.UndoneAt.IsZero() })
	slices.SortFunc(inForce, func(a, b catalog.Withdrawal) int { return strings.Compare(a.Version, b.Version) })
	list(ks, "withdrawn", inForce, (*keys).withdrawal)
}

func (ks *keys) installer(in *catalog.Installer) {
	var inner keys
	inner.text("program", in.Program)
	inner.texts("programs", in.Programs)
	inner.optional("main", in.Main)
	inner.mapping("files", in.Files)

	if inner == nil {
		ks.flag("installer", true)
	} else {
		ks.set("installer", inner)
	}
}

func (ks *keys) advisory(a *catalog.Advisory) {
	ks.text("id", a.ID)
	ks.text("affected", a.Affected)
	ks.text("fixed", a.Fixed)
	ks.text("summary", a.Summary)
	ks.text("severity", a.Severity)
	ks.text("url", a.URL)
	if !a.Published.IsZero() {
		ks.text("published", a.Published.UTC().Format(time.RFC3339))
	}
}

func (ks *keys) withdrawal(w *catalog.Withdrawal) {
	ks.text("version", w.Version)
	ks.text("reason", w.Reason)
	ks.text("previous", w.Previous)
	ks.mapping("digests", w.Digests)
}
