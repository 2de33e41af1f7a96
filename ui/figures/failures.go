package figures

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

const (
	// failurePeriod is how far back failed downloads are shown.
	failurePeriod = 24 * time.Hour
	// maxFailures is the maximum number of packages that are checked for failed downloads.
	maxFailures = 1000
)

// Failures reads failed downloads. [report.Reader] implements it.
type Failures interface {
	Failures(ctx context.Context, q report.Query, limit int) ([]report.Failure, error)
}

// ReadFailures returns what can't be downloaded of a package, of an owner's packages, or of all if
// both are empty. There may be more than it returns.
func ReadFailures(ctx context.Context, reports Failures, cat packages, owner, packageID string, now time.Time) (list []report.Failure, more bool, err error) {
	list, err = reports.Failures(ctx, report.Query{Owner: owner, PackageID: packageID, From: now.Add(-failurePeriod)}, maxFailures)
	more = len(list) >= maxFailures
	return slices.DeleteFunc(list, func(f report.Failure) bool { return cat.Package(f.PackageID) == nil }), more, err
}

// addProblems adds banners about the failures of a page's packages and the releases of its package, and returns the
// failures. If the queries take too long, the browser loads the banners again. Other errors are logged only: the
// panels show that statistics are unavailable.
func (s *handler) addProblems(ctx context.Context, st state, layout *page.Layout) []report.Failure {
	owner, id := st.owner, ""
	if st.pkg != nil {
		owner, id = st.pkg.Owner, st.pkg.ID
	}
	list, _, err := ReadFailures(ctx, s.opts.Reports, s.Catalog(), owner, id, st.now)
	if err != nil {
		s.Logger.Debug("cannot read failed downloads", "err", err)
	}
	var problems []page.Problem
	for _, p := range OriginProblems(s.Catalog(), list, st.now) {
		if p.Package != nil && s.MayEdit(st.user, p.Package.Owner) {
			p.Href, p.Link = display.URL("/packages/edit", [][2]string{{"package", p.Package.ID}}), "Edit package"
		}
		problems = append(problems, p.Problem)
	}
	if st.pkg != nil {
		problems = append(problems, s.opts.Banners(ctx, st.user, st.pkg)...)
	}
	if ctx.Err() != nil {
		layout.LateProblems, layout.InterimProblems = st.at("/panel/failures"), problems
	} else {
		layout.Problems = append(layout.Problems, problems...)
	}
	return list
}

// failuresPanel serves the banners for a page that was sent without them.
func (s *handler) failuresPanel(w http.ResponseWriter, r *http.Request, st state) error {
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	var layout page.Layout
	s.addProblems(ctx, st, &layout)
	return s.Render(w, r, http.StatusOK, "_problems.gohtml", append(layout.Problems, layout.InterimProblems...))
}

// packages is a catalog.
type packages interface {
	Package(id string) *catalog.Package
}

// OriginProblem describes the failures of one origin.
type OriginProblem struct {
	page.Problem
	Origin  string // host
	Since   time.Time
	Package *catalog.Package // nil if several are affected
}

// OriginProblems returns one problem for each origin that fails, and one for each with missing files.
func OriginProblems(cat packages, failures []report.Failure, now time.Time) (list []OriginProblem) {
	type group struct {
		origin  string
		missing bool
		refused bool
	}
	groups := map[group][]report.Failure{}
	var order []group
	for _, f := range failures {
		g := group{f.Origin, f.Path != "" && (f.Status == http.StatusNotFound || f.Status == http.StatusGone), f.Answer != ""}
		if groups[g] == nil {
			order = append(order, g)
		}
		groups[g] = append(groups[g], f)
	}
	for _, g := range order {
		failures := groups[g]
		since, requests, ids := now, int64(0), map[string]bool{}
		for _, f := range failures {
			requests += f.Requests
			ids[f.PackageID] = true
			if f.Since.Before(since) {
				since = f.Since
			}
		}
		what := display.Plural(int64(len(ids)), "package", "packages")
		affected := cat.Package(failures[0].PackageID)
		if len(ids) > 1 {
			affected = nil
		} else if affected != nil { // nil: just deleted
			what = display.PackageName(affected)
		}
		explain := explainFailure
		switch {
		case g.missing:
			explain = explainMissing
		case g.refused:
			explain = explainRefusal
		}
		p := OriginProblem{Origin: g.origin, Since: since, Package: affected}
		p.Title, p.Detail = explain(failures, requests, what, moment(since, now))
		list = append(list, p)
	}
	return list
}

// explainFailure returns the texts about an origin that fails.
func explainFailure(failures []report.Failure, requests int64, what, since string) (title, detail string) {
	problem, remedy := "has been unavailable", "To stay independent of it, add a failover registry or index to the package."
	switch status := failures[0].Status; {
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		problem, remedy = "has denied access", "Make the image public, or store credentials for its registry."
	case status == http.StatusTooManyRequests:
		problem, remedy = "has limited requests", "Store credentials for the registry to raise the limit."
	case failures[0].Path != "":
		remedy = "To stay independent of it, add a failover origin to the route."
	}
	return failures[0].Origin + " " + problem + " since " + since + ".",
		display.Plural(requests, "request", "requests") + " for " + what + " failed. " + remedy
}

// explainRefusal returns the texts about an origin that doesn't serve files now.
func explainRefusal(failures []report.Failure, _ int64, what, since string) (title, detail string) {
	f := failures[0]
	detail = "Downloads of " + what + " fail. To stay independent of it, add a failover origin to the route."
	if f.Failover {
		detail = "Downloads of " + what + " go to the next origin."
	}
	return f.Origin + " " + f.Answer + ".", "Since " + since + ". " + detail + " The next check is at " + f.Retry.UTC().Format("15:04 UTC") + "."
}

// explainMissing returns the texts about files that an origin doesn't have.
func explainMissing(failures []report.Failure, requests int64, what, since string) (title, detail string) {
	const most = 3 // files in the list
	subject, verb, list, remedy := failures[0].Path, "has", "", "Upload the file again, or change the outgoing URL of its route."
	if n := len(failures); n > 1 {
		paths := make([]string, 0, most)
		for _, f := range failures[:min(n, most)] {
			paths = append(paths, f.Path)
		}
		subject, verb, list = display.Plural(int64(n), "file", "files"), "have", ": "+strings.Join(paths, ", ")
		if n > most {
			list += " and " + display.Number(int64(n-most)) + " more"
		}
		remedy = "Upload the files again, or change the outgoing URLs of their routes."
	}
	led := display.Plural(requests, "download", "downloads") + " of " + what + " in the last 24 hours led"
	if requests == 0 {
		led = "Downloads of " + what + " lead"
	}
	return subject + " " + verb + " been missing at " + failures[0].Origin + " since " + since + ".",
		led + " to status " + strconv.Itoa(failures[0].Status) + list + ". " + remedy
}

// moment formats a time in the last days, in UTC.
func moment(t, now time.Time) string {
	if t.UTC().YearDay() == now.UTC().YearDay() {
		return t.UTC().Format("15:04 UTC")
	}
	return t.UTC().Format("2 Jan, 15:04 UTC")
}
