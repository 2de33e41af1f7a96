package problems

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

const (
	vulnerableDays = 7    // a vulnerable version is a problem if it was downloaded within this many days
	maxVersions    = 1000 // number of versions whose downloads are read
	maxLinked      = 50   // versions in the filter of a link

	// countsAge is how long the download counts of a package with advisories are cached. Each package needs its own queries.
	countsAge = 5 * time.Minute
)

type releaseFacts struct {
	packages []packageFacts // those with advisories, replaced files or releases that are left out
	err      error

	withReleases, checked int // numbers of packages with releases, and of packages whose advisories were read
}

// describe returns a phrase about how many packages were checked for advisories. It doesn't call downloads safe, because
// advisories can be unclear about a version.
func (facts releaseFacts) describe() (text string, unchecked bool) {
	if facts.checked == 0 || facts.err != nil {
		return "vulnerabilities not checked", true
	}

	packages := count(facts.withReleases, "package", "packages")
	if facts.checked < facts.withReleases {
		return "advisories checked for " + display.Number(int64(facts.checked)) + " of " + packages, true
	}
	return "advisories checked for " + packages, false
}

type packageFacts struct {
	p        *catalog.Package
	replaced []releases.Replacement
	trimmed  []string           // tags of latest releases that have too many files for the stored release list
	unread   []releases.Project // projects that aren't read because the package exceeds [releases.MaxProjects]

	lists     []*releases.List // the release lists that the advisories came from
	countedAt time.Time        // zero: not counted
	versions  []string         // vulnerable and downloaded, as they were recorded
	downloads int64
	companies int64
}

func (pf packageFacts) hasProblem() bool {
	return len(pf.replaced)+len(pf.versions)+len(pf.trimmed)+len(pf.unread) > 0
}

func (f *Finder) readReleases(ctx context.Context, last releaseFacts) (facts releaseFacts) {
	before := make(map[string]packageFacts, len(last.packages))
	for _, pf := range last.packages {
		before[pf.p.ID] = pf
	}
	for p := range f.opts.View().Packages() {
		known, advised := f.opts.Releases.Of(p), false
		if display.HasReleases(p) {
			facts.withReleases++
			_, complete := known[0].Advisories() // only the first project counts, as in [releases.Lists.Security]
			if complete {
				facts.checked++
			}
		}

		pf := packageFacts{p: p, replaced: Unconfirmed(p, known)}
		if len(known) >= releases.MaxProjects {
			pf.unread = releases.Unread(p)
		}
		for _, k := range known {
			if latest := k.Latest(nil); latest != nil && latest.Trimmed {
				pf.trimmed = append(pf.trimmed, latest.Tag)
			}
			advisories, _ := k.Advisories()
			pf.lists, advised = append(pf.lists, k.List), advised || len(advisories) > 0
		}
		switch old := before[p.ID]; {
		case !advised:
		case old.p == p && slices.Equal(old.lists, pf.lists) && time.Since(old.countedAt) < countsAge:
			pf = old
		default:
			facts.err = cmp.Or(facts.err, f.countVulnerable(ctx, &pf, known))
		}
		if advised || pf.hasProblem() {
			facts.packages = append(facts.packages, pf)
		}
	}
	return facts
}

// Unconfirmed returns the files of a package that were replaced, unless a person has confirmed the replacement or withdrawn the
// version.
func Unconfirmed(p *catalog.Package, known []releases.Known) (list []releases.Replacement) {
	for _, k := range known {
		list = append(list, slices.DeleteFunc(k.Unconfirmed(), func(r releases.Replacement) bool {
			return slices.Contains(list, r) || versioning.Withdrawal(p, r.Release.Version()) != nil
		})...)
	}
	return list
}

func (f *Finder) countVulnerable(ctx context.Context, pf *packageFacts, known []releases.Known) error {
	end := f.opts.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, 1)
	q := report.Query{Owner: pf.p.Owner, PackageID: pf.p.ID, From: end.AddDate(0, 0, -vulnerableDays), To: end, Measure: report.Downloads}
	rows, err := f.opts.Reports.Top(ctx, q, report.ReleaseDimension(pf.p), maxVersions)
	if err != nil {
		return err
	}
	matchers := slicesx.Map(known, releases.Known.Matcher)
	for _, row := range rows {
		affected := func(m *releases.Matcher) bool {
			return m.Security(versioning.ForAdvisories(pf.p, row.Key)).Verdict == releases.Affected
		}
		if row.Count > 0 && slices.ContainsFunc(matchers, affected) {
			pf.versions, pf.downloads = append(pf.versions, row.Key), pf.downloads+row.Count
		}
	}
	if len(pf.versions) > 0 {
		q.Filters = []report.Filter{{Dimension: report.ReleaseDimension(pf.p), Values: pf.versions}}
		totals, err := f.opts.Reports.Totals(ctx, q)
		if err != nil {
			return err
		}
		pf.companies = totals.Companies
	}
	pf.countedAt = time.Now()
	return nil
}

func (v viewer) releaseProblems(facts releaseFacts) (list List) {
	for _, pf := range facts.packages {
		if !pf.hasProblem() || !v.sees(pf.p.ID) {
			continue
		}
		p := v.view.Package(pf.p.ID)
		if len(pf.replaced) > 0 {
			list = append(list, v.replacedProblem(p, pf.replaced))
		}
		if len(pf.versions) > 0 {
			list = append(list, vulnerableProblem(p, pf))
		}
		if len(pf.trimmed) > 0 {
			list = append(list, trimmedProblem(p, pf.trimmed))
		}
		if len(pf.unread) > 0 {
			list = append(list, unreadProblem(p, pf.unread))
		}
	}
	return list
}

func (v viewer) replacedProblem(p *catalog.Package, replaced []releases.Replacement) Problem {
	first := replaced[0]
	problem := Problem{
		Check: Releases, Kind: "file-replaced", Severity: Critical, Since: first.File.Replaced, Packages: []string{p.ID},
		Title: first.File.Name + " of " + first.Release.Version() + " was replaced after its release",
		Cause: "The file of " + display.PackageName(p) + " changed at " + v.moment(first.File.Replaced) + ".", Effect: "Install scripts refuse it.",
		Action: Action{Text: "An admin must confirm the new content, or withdraw the version.", Label: "Details", Path: display.URL("/releases/confirm", [][2]string{{"package", p.ID}})},
		blocks: "replaced files",
	}
	if len(replaced) > 1 {
		problem.Cause += " " + count(len(replaced)-1, "other file was", "other files were") + " replaced, too."
	}
	if v.mayEdit(p) {
		problem.Action.Label, problem.Action.Obvious = "Confirm…", true
	}
	return problem
}

func vulnerableProblem(p *catalog.Package, pf packageFacts) Problem {
	var query [][2]string
	for _, version := range pf.versions[:min(len(pf.versions), maxLinked)] {
		query = append(query, [2]string{string(report.ReleaseDimension(p)), version})
	}
	effect := verb(pf.versions, "It was", "They were") + " downloaded " + display.Plural(pf.downloads, "time", "times") + " in the last 7 days"
	if pf.companies > 0 {
		effect += ", also by " + display.Plural(pf.companies, "company", "companies")
	}
	return Problem{
		Check: Releases, Kind: "vulnerable-downloads", Severity: Warning, Packages: []string{p.ID},
		Title: display.PackageName(p) + " " + some(pf.versions) + verb(pf.versions, " has", " have") + " a known vulnerability",
		Cause: "A security advisory affects " + verb(pf.versions, "this version.", "these versions."), Effect: effect + ".",
		Action: Action{Text: "Ask their users to upgrade, or withdraw them.", Label: "See who uses them", Path: display.URL("/companies", append(query, [2]string{"in", p.ID})), Obvious: true},
	}
}

func trimmedProblem(p *catalog.Package, tags []string) Problem {
	return Problem{
		Check: Releases, Kind: "release-files-left-out", Severity: Warning, Packages: []string{p.ID},
		Title:  "The files of " + display.PackageName(p) + " " + some(tags) + " are not listed",
		Cause:  "The current releases of its repository have more files than the gateway can store.",
		Effect: "Install scripts, apt and dnf can’t install " + verb(tags, "this release.", "these releases."),
		Action: Action{Text: "Publish fewer files, or move some products to another repository."},
	}
}

func unreadProblem(p *catalog.Package, projects []releases.Project) Problem {
	pages := slicesx.Map(projects, releases.Project.Page)
	return Problem{
		Check: Releases, Kind: "repositories-left-out", Severity: Warning, Packages: []string{p.ID},
		Title:  "Some releases of " + display.PackageName(p) + " aren’t being read",
		Cause:  "Its routes lead to more than " + strconv.Itoa(releases.MaxProjects) + " repositories, so " + some(pages) + verb(pages, " is", " are") + " left out.",
		Effect: "The gateway doesn’t warn about their advisories or replaced files.",
		Action: Action{Text: "Move some routes to another package."},
	}
}
