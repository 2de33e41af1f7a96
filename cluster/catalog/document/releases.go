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
	e.each("withdrawn", func(e entry) {
		var w catalog.Withdrawal
		if e.Mapping != nil {
			e.Required("version", "set it to the version, such as 1.4.2")
			e.Required("reason", "set it to one line that clients show")
			e.read(&w, "version", "reason", "previous")
			e.mark("digests", "digests")
			w.Digests, _ = e.Map("digests")
		}
		k.Withdrawn = append(k.Withdrawn, w)
	})
	if e.Has("advisories") {
		k.Advisories = []catalog.Advisory{}
	}
	e.each("advisories", func(e entry) {
		var a catalog.Advisory
		if e.Mapping != nil {
			e.Required("id", "set it to a name such as ACME-2026-1")
			e.Required("affected", `set it to the versions, such as ">= 1.0, < 1.2"`)
			e.read(&a, "id", "affected", "fixed", "summary", "severity", "url")
			if text := e.Text("published"); text != "" {
				day, _ := time.Parse(time.DateOnly, text)
				at, _ := time.Parse(time.RFC3339, text)
				if a.Published = cmp.Or(day, at).UTC(); a.Published.IsZero() {
					e.Report("published", "this is not a date", "use a form such as 2026-11-30")
				}
			}
		}
		k.Advisories = append(k.Advisories, a)
	})
}

// installer reads the installer of a file package: true, false or a mapping.
func (e entry) installer(k *Package) {
	e.mark("installer", "installer")
	if n := e.Get("installer"); n == nil || n.Value != "" {
		k.Installs = e.Bool("installer")
	} else if inner := e.Inner("installer"); inner != nil {
		in := entry{Mapping: inner, pos: e.pos, names: e.names, field: "installer.", shown: ".installer."}
		k.Installer = new(catalog.Installer)
		in.read(k.Installer, "program", "main")
		in.mark("files", "files")
		k.Installer.Files, _ = in.Map("files")
		in.Close(nil)
		e.Adopt(inner)
	}
}

// keepReleases completes a desired package with what people have decided on pages. current may be nil.
func keepReleases(k *Package, current, desired *catalog.Package) {
	current = cmp.Or(current, new(catalog.Package))
	switch {
	case k.Installer != nil && current.Installer != nil:
		desired.Installer = new(*k.Installer)
		desired.Installer.Main = cmp.Or(k.Installer.Main, current.Installer.Main)
	case k.Installer != nil, k.Type != catalog.File:
	case k.Installs == nil:
		desired.Installer = current.Installer
	case *k.Installs:
		desired.Installer = cmp.Or(current.Installer, new(catalog.Installer))
	}
	desired.Apt = k.Type == catalog.File && *cmp.Or(k.InApt, &current.Apt)
	desired.LatestOfHost = k.Type == catalog.File && *cmp.Or(k.FollowsHost, &current.LatestOfHost)

	if desired.Advisories = slices.Clone(k.Advisories); k.Advisories == nil {
		desired.Advisories = current.Advisories
	}
	for i, a := range k.Advisories {
		if j := slices.IndexFunc(current.Advisories, func(o catalog.Advisory) bool { return o.ID == a.ID }); j >= 0 && a.Published.IsZero() {
			desired.Advisories[i].Published = current.Advisories[j].Published
		}
	}
	// A file may be older than what happened to a version, so it only adds versions that were never withdrawn.
	// They keep their places in the file, where errors are reported.
	desired.Withdrawn = slices.Clone(k.Withdrawn)
	for _, w := range current.Withdrawn {
		if i := slices.IndexFunc(desired.Withdrawn, func(o catalog.Withdrawal) bool { return catalog.SameVersion(o.Version, w.Version) }); i >= 0 {
			desired.Withdrawn[i] = w
		} else {
			desired.Withdrawn = append(desired.Withdrawn, w)
		}
	}
}

func (ks *keys) releases(k *catalog.Package) {
	if in := k.Installer; in != nil {
		var inner keys
		inner.text("program", in.Program)
		inner.optional("main", in.Main)
		inner.mapping("files", in.Files)
		if inner == nil {
			ks.flag("installer", true)
		} else {
			ks.set("installer", inner)
		}
	}
	ks.flag("apt", k.Apt)
	ks.flag("latest_of_host", k.LatestOfHost)
	list(ks, "advisories", k.Advisories, func(ks *keys, a *catalog.Advisory) {
		ks.text("id", a.ID)
		ks.text("affected", a.Affected)
		ks.text("fixed", a.Fixed)
		ks.text("summary", a.Summary)
		ks.text("severity", a.Severity)
		ks.text("url", a.URL)
		if !a.Published.IsZero() {
			ks.text("published", a.Published.UTC().Format(time.RFC3339))
		}
	})
	if len(k.Withdrawn) == 0 {
		return
	}
	withdrawn := slices.DeleteFunc(slices.Clone(k.Withdrawn), func(w catalog.Withdrawal) bool { return !w.UndoneAt.IsZero() })
	slices.SortFunc(withdrawn, func(a, b catalog.Withdrawal) int { return strings.Compare(a.Version, b.Version) })
	list(ks, "withdrawn", withdrawn, func(ks *keys, w *catalog.Withdrawal) {
		ks.text("version", w.Version)
		ks.text("reason", w.Reason)
		ks.text("previous", w.Previous)
		ks.mapping("digests", w.Digests)
	})
}
