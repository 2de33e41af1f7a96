package releases

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/adoption"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

type withdrawPage struct {
	frame
	Plan    *withdraw.Plan // nil: the version is unknown
	Unknown string
	Reason  string

	Risky, Unchecked bool // the previous version is vulnerable, or may be

	WaitingFor string // the version whose plan isn't ready; the browser requests the page again
}

// previewWait is how long the preview of an image's withdrawal may take before the page says that it is waiting.
const previewWait = 3 * time.Second

// withdrawal shows what withdrawing a version would do or, once it is withdrawn, who has downloaded it.
func (s *Pages) withdrawal(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	f, err := s.open(r, user, "Withdrawal", page.PartReleases, no)
	if err != nil {
		return err
	}
	version := strings.TrimSpace(r.FormValue("version"))
	if stop := versioning.Withdrawal(f.Package, version); stop != nil {
		if err := page.Outdated(r); err != nil { // the withdrawal may have been undone
			return page.Unavailable(err)
		}
		return s.withdrawn(w, r, f, stop)
	}
	if !f.MayEdit {
		return page.ErrReadOnly
	}

	ctx := r.Context()
	answersEarly := f.Package.Type == catalog.Docker && r.Method == http.MethodGet && !r.URL.Query().Has("wait")
	if answersEarly {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, previewWait)
		defer cancel()
	}

	data, status := withdrawPage{frame: f, Reason: r.PostFormValue("reason")}, page.StatusOf(no)
	plan, err := s.Finder.Plan(ctx, f.Package, version, "")
	switch {
	case answersEarly && ctx.Err() != nil:
		// Browsers keep showing this page while they load the next.
		w.Header().Set("Refresh", "0; url=?"+r.URL.Query().Encode()+"&wait=1")
		data.WaitingFor = version
	case err != nil:
		data.Unknown, status = err.Error(), http.StatusUnprocessableEntity
	default:
		verdict := s.Finder.Lists.Security(f.Package, versioning.ForAdvisories(f.Package, plan.Previous)).Verdict
		data.Plan, data.Risky, data.Unchecked = plan, verdict == releases.Affected, verdict == releases.Unknown
	}
	return s.Render(w, r, status, "withdraw.gohtml", data)
}

func (s *Pages) withdraw(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}
	const failureText = "Nothing was stopped."
	plan, err := s.Finder.Plan(r.Context(), p, r.FormValue("version"), r.PostFormValue("previous"))
	if err != nil {
		return "", &page.Refused{Message: failureText} // the page shows the reason
	}

	// The package may have changed while the plan waited for the registry.
	p, err = s.EditablePackage(user, p.ID)
	if err != nil {
		return "", err
	}

	changed := *p
	changed.Withdraw(plan.Withdrawal(r.PostFormValue("reason")))
	return link("withdraw", p, [2]string{"version", plan.Version}), manage.SavePackage(s.Site, s.Manage.Editor, r, &changed, failureText)
}

type withdrawnPage struct {
	frame
	Withdrawal *catalog.Withdrawal
	Notice     page.Command // to publish
	HasCounts  bool         // the downloads could be read
	Total      report.Part  // downloads of all time
	Unresolved int64        // further pulls that may have delivered the version
	Days       []report.Point
	Lists      []downloaders
	Details    string // URL of the version's statistics
}

// downloaders are the downloads by one dimension.
type downloaders struct {
	Title string
	By    string
	Rows  []report.Row
}

const listLength = 10

func (s *Pages) withdrawn(w http.ResponseWriter, r *http.Request, f frame, stop *catalog.Withdrawal) error {
	p, data := f.Package, withdrawnPage{frame: f, Withdrawal: stop}
	ctx, cancel := context.WithTimeout(r.Context(), s.Wait)
	defer cancel()
	data.HasCounts = s.countWithdrawn(ctx, &data) == nil
	text := "We withdrew " + p.Name + " " + stop.Version + " on " + stop.At.UTC().Format("2 January 2006, 15:04 MST") + ".\n" + page.Sentence("", "Reason: "+stop.Reason) + "\n"
	if data.HasCounts && data.Total.Downloads > 0 {
		times := display.Plural(data.Total.Downloads, "time", "times")
		if data.Unresolved > 0 {
			times = "at least " + times
		}
		text += "It was downloaded " + times + ", first on " + data.Total.First.Format("2 January 2006") +
			" and last on " + data.Total.Last.Format("2 January 2006") + ".\n"
	}
	data.Notice = page.Command{ID: "notice", Label: "Text to publish", Text: text + "If you have this version, stop using it, and install the latest one."}
	return s.Render(w, r, page.StatusOf(f.Refused), "withdrawn.gohtml", data)
}

// countWithdrawn adds the downloads of a withdrawn version to its page.
func (s *Pages) countWithdrawn(ctx context.Context, data *withdrawnPage) error {
	p, total := data.Package, &data.Total
	q := report.Query{Owner: p.Owner, PackageID: p.ID, Measure: report.Downloads}
	by := report.ReleaseDimension(p)
	parts, err := s.Reports.Breakdown(ctx, q, by, maxVersions)

	// Pulls of a tag that names a commit or a date may be attributed to a release with the same digest. So if such a tag was
	// withdrawn, count by recorded version instead.
	isCommitOrDate := versioning.CommitsAndDates(p, slicesx.Map(parts, func(part report.Part) string { return part.Key }))
	if isCommitOrDate(data.Withdrawal.Version) {
		by = report.ByVersion
		parts, err = s.Reports.Breakdown(ctx, q, by, maxVersions)
	}

	var versions []string
	for _, part := range parts {
		if adoption.MayBelongTo(p, data.Withdrawal.Version, part.Key) {
			data.Unresolved += part.Downloads
		}
		if part.Downloads == 0 || !versioning.Delivered(p, data.Withdrawal, part.Key) {
			continue
		}
		if versions == nil || part.First.Before(total.First) {
			total.First = part.First
		}
		total.Last = timex.Latest(total.Last, part.Last)
		versions, total.Downloads = append(versions, part.Key), total.Downloads+part.Downloads
	}
	if versions == nil {
		return err
	}
	var pairs [][2]string
	q.Filters, pairs = ofVersions(by, versions)
	q.From, q.To = total.First, total.Last.AddDate(0, 0, 1)
	data.Details = display.URL(display.PackagePath(p), append(pairs, [2]string{"period", "all"}))
	data.Lists = []downloaders{{Title: "People and automation", By: string(report.BySender)}, {Title: "Countries", By: string(report.ByCountry)}, {Title: "Companies", By: string(report.ByCompany)}}
	for i, list := range data.Lists {
		if data.Lists[i].Rows, err = s.Reports.Top(ctx, q, report.Dimension(list.By), listLength); err != nil {
			return err
		}
	}
	q.From = q.To.AddDate(0, 0, -listLength)
	data.Days, err = s.Reports.Series(ctx, q, report.Day)
	data.Days = slices.DeleteFunc(data.Days, func(day report.Point) bool { return day.Count == 0 })
	slices.Reverse(data.Days)
	return err
}

func (s *Pages) undo(w http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	return s.approve(w, r, user, catalog.Approval{Version: r.FormValue("version")}, "The version is still withdrawn.")
}

// confirm approves a replaced file with the digest that the page showed. If the file has been replaced again in the meantime, it
// stays held back.
func (s *Pages) confirm(w http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	a := catalog.Approval{Version: r.FormValue("version"), File: r.FormValue("file"), SHA256: r.FormValue("sha256")}
	if a.File == "" { // an approval without a file would undo a withdrawal
		return "", page.ErrNotFound
	}
	return s.approve(w, r, user, a, "The file isn’t confirmed.")
}

// approve applies an approval to the request's package.
func (s *Pages) approve(w http.ResponseWriter, r *http.Request, user *catalog.User, a catalog.Approval, failureText string) (string, error) {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}
	a.PackageID = p.ID
	return display.ReleasesPath(p), s.withPassword(w, r, catalog.Op{Approve: &a}, failureText)
}

// withPassword checks the password and applies an operation. failureText is the first sentence of the error message.
func (s *Pages) withPassword(w http.ResponseWriter, r *http.Request, op catalog.Op, failureText string) error {
	return manage.Approve(s.Site, s.Manage, w, r, op, failureText)
}

type replacementsPage struct {
	frame
	Files []replacedFile
}

type replacedFile struct {
	releases.Replacement
	Title, Detail string
}

// replacement shows the replaced files, each with a form to confirm it.
func (s *Pages) replacement(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	f, err := s.open(r, user, "Replaced files", page.PartReleases, no)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.Wait)
	defer cancel()
	data := replacementsPage{frame: f}
	for _, replaced := range problems.Unconfirmed(f.Package, s.Finder.Lists.Of(f.Package)) {
		title, detail := s.Manage.Notify.DescribeReplaced(ctx, f.Package, replaced)
		data.Files = append(data.Files, replacedFile{replaced, title, detail})
	}
	return s.Render(w, r, page.StatusOf(no), "replaced.gohtml", data)
}
