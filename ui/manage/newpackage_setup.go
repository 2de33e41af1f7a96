package manage

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
	"github.com/tallygate/tallygate/ui/page"
)

// setupFormPath is where the setup shows the form for a new package. It has the fields and handlers of "New package".
const setupFormPath = "/setup/package/new"

func isSetupForm(r *http.Request) bool { return r.URL.Path == setupFormPath }

// setupFormPage is the form for a new package as a step of the setup.
type setupFormPage struct {
	*packageEditPage
	Sequence  *firststeps.Sequence
	Adjusting bool   // the fields behind "Adjust" are shown
	Continue  string // URL of the next page if the package exists, as it does after the browser's back button

	NameRefused bool // the form was submitted with the name of an existing package
}

func (s *handler) showSetupForm(w http.ResponseWriter, r *http.Request, status int, form *packageEditPage) error {
	data := setupFormPage{packageEditPage: form, Sequence: firststeps.At(firststeps.Package)}
	data.Layout = s.Layout(r, nil, data.Sequence.Title, "")

	// The response to the form keeps its URL, so that reopening the URL doesn't lose the pasted text.
	data.Action, data.Pasted = r.URL.RequestURI(), r.URL.Query().Get("paste")

	// If the name is taken, show a single notice instead of the field errors. Conflicts of paths and public names
	// usually have the same cause.
	f := &form.Form
	if saved := s.Catalog().PackageByName(f.Owner, f.Type, f.Name); saved != nil {
		data.Continue = s.nextInSetup(r.Context(), f, saved)
		if form.Wrong("name") != nil {
			data.NameRefused, form.Mistakes = true, mistakes{}
		}
	}

	do := r.PostFormValue("do")
	hasAdjusted := r.URL.Query().Has("form") || do != "" && do != "save"
	data.Adjusting = data.Pasted == "" || hasAdjusted || hasMistakeInDetails(form.Mistakes)

	if f.Type == catalog.File {
		data.Preview.Commands = s.nextCommands(f, data.Preview)
	}
	return s.Render(w, r, status, "package-setup.gohtml", data)
}

// nextCommands returns the commands that the page of [handler.nextInSetup] will have for a file package.
func (s *handler) nextCommands(f *packageForm, preview packagePreview) []page.Command {
	if f.Project.Newest == "" && preview.Own {
		return []page.Command{page.DownloadCommand(preview.Tried)}
	}
	return s.Gateway.LatestCommands(s.withInstallerPath(f.packageOf(nil)), f.Project.Files)
}

// mainFields are the catalog's names of the fields that aren't behind "Adjust". The empty one is the whole form.
var mainFields = []string{"", "owner", "name", "image.name", "index.project", "installer", "installer.program"}

func hasMistakeInDetails(m mistakes) bool {
	for field := range m.at {
		if !slices.Contains(mainFields, field) {
			return true
		}
	}
	return false
}

// nextInSetup returns the URL of the page that follows the creation of a package.
func (s *handler) nextInSetup(ctx context.Context, f *packageForm, p *catalog.Package) string {
	q := [][2]string{{"package", p.ID}}
	if len(p.Repositories()) > 0 { // repositories aren't served until their keys are created on the README page
		return display.URL("/releases/readme/setup", q)
	}

	// Without releases, the pasted file is the only one that is known.
	if f.Project.Newest == "" && s.servesSaved(ctx, p, f.Sample) {
		q = append(q, [2]string{"try", page.EscapeTarget(f.Sample)})
	}
	return display.URL(firststeps.At(firststeps.Package).Next, q)
}

// servesSaved reports whether p is a file package that serves the given path under the current routes.
func (s *handler) servesSaved(ctx context.Context, p *catalog.Package, path string) bool {
	if p.Type != catalog.File || !strings.HasPrefix(path, "/") {
		return false
	}

	found, err := s.explainPasted(ctx, routing.Question{Method: http.MethodGet, URL: s.Gateway.URLScheme() + "://" + s.Gateway.Host(p) + path, IsDraft: true})
	return err == nil && slices.ContainsFunc(found.Candidates, func(c table.Candidate) bool { return c.Wins && c.PackageID == p.ID })
}
