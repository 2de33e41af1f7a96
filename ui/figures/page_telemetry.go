package figures

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/personal"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

// telemetryPath is the form for choosing what a package records from events and update checks.
const telemetryPath = "/telemetry"

// recordDeclared is the value of the form field "record" that limits recording to the chosen variables.
const recordDeclared = "declared"

func (s *handler) mountTelemetry(mux *http.ServeMux) {
	mux.Handle("GET "+telemetryPath, s.Show(s.telemetryForm))
	mux.Handle("POST "+telemetryPath, s.Form(s.saveTelemetry, s.telemetryForm))
}

// telemetrySummary is the saved telemetry settings of a package.
type telemetrySummary struct {
	catalog.Telemetry
	Events bool         // the package has events, not update checks
	Public string       // URL of the public page; may be empty
	Link   page.Command // to that page, for a README
}

// telemetrySummary returns nil for a package to which no programs report.
func (s *handler) telemetrySummary(p *catalog.Package) *telemetrySummary {
	if !p.TakesTelemetry() {
		return nil
	}

	t := &telemetrySummary{Telemetry: p.TelemetrySettings(), Events: p.Type == catalog.Event}
	if t.PublicPage {
		t.Public = s.Gateway.CollectedDataURL(p)
		t.Link = page.Command{ID: "collected-data", Label: "Link for a README", Text: "[What is collected, and how to opt out](" + t.Public + ")"}
	}
	return t
}

// telemetryPage is the form.
type telemetryPage struct {
	page.Layout
	catalog.Telemetry
	Package   *catalog.Package
	Version   uint64 // of the package that the form was made for
	Choices   []variableChoice
	Stored    *telemetrySummary
	JustSaved bool
	No        *page.Refused
}

// variableChoice is a variable that is declared or was sent.
type variableChoice struct {
	Name      string
	Checked   bool
	LooksLike personal.Kind
}

// recentDays is the period in which the form looks for variables.
const recentDays = 28

// telemetryPackage returns the package in a request, if the user may change its settings.
func (s *handler) telemetryPackage(r *http.Request, user *catalog.User) (*catalog.Package, error) {
	p, err := s.EditablePackage(user, r.FormValue("in"))
	if err == nil && !p.TakesTelemetry() {
		return nil, page.ErrNotFound
	}
	return p, err
}

func (s *handler) telemetryForm(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	p, err := s.telemetryPackage(r, user)
	if err != nil {
		return err
	}

	data := telemetryPage{
		Layout:    s.PackageLayout(r, user, "Telemetry of "+display.PackageName(p), p, page.PartTelemetry),
		Telemetry: p.TelemetrySettings(),
		Package:   p,
		Version:   page.FormVersion(no, p.Version),
		Stored:    s.telemetrySummary(p),
		JustSaved: no == nil && r.URL.Query().Get("done") == "telemetry",
		No:        no,
	}
	if no != nil {
		data.Telemetry = readTelemetry(r.PostForm)
		data.Variables = chosenVariables(r.PostForm)
	}

	// Until there is a choice, the form suggests the variables that look harmless.
	data.Choices = s.variableChoices(r.Context(), p, data.Variables, !data.Declared && no == nil)

	// Warnings about variables link here with URL parameters that prefill the suggested settings.
	suggested := r.URL.Query()
	data.Declared = data.Declared || suggested.Get("record") == recordDeclared
	if name := suggested.Get("installation_id"); name != "" && page.Readable(name) {
		data.InstallationID = name
	}
	return s.Render(w, r, page.StatusOf(no), "telemetry.gohtml", data)
}

// variableChoices returns the chosen variables, and then those that were sent recently and need a declaration.
func (s *handler) variableChoices(ctx context.Context, p *catalog.Package, chosen []string, suggest bool) (choices []variableChoice) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	now := s.Now()
	sent, err := s.opts.Reports.Variables(ctx, report.Query{Owner: p.Owner, PackageID: p.ID, From: now.AddDate(0, 0, -recentDays), To: now})
	if err != nil {
		s.Logger.Warn("cannot list the variables of a package", "package", p.ID, "err", err) // names can still be typed
	}

	for _, name := range chosen {
		choices = append(choices, variableChoice{Name: name, Checked: true})
	}

	always := &catalog.Telemetry{Declared: true}
	for _, use := range sent.Results {
		if i := slices.Index(chosen, use.Name); i >= 0 {
			choices[i].LooksLike = use.LooksLike
		} else if !always.Declares(use.Name) && page.Readable(use.Name) {
			choices = append(choices, variableChoice{Name: use.Name, Checked: suggest && use.LooksLike == "", LooksLike: use.LooksLike})
		}
	}
	return choices
}

// readTelemetry returns the settings in the submitted form.
func readTelemetry(form url.Values) catalog.Telemetry {
	t := catalog.Telemetry{
		InstallationID: strings.TrimSpace(form.Get("installation_id")),
		Declared:       form.Get("record") == recordDeclared,
		PublicPage:     form.Has("public_page"),
		OptOut:         strings.ReplaceAll(strings.TrimSpace(form.Get("opt_out")), "\r\n", "\n"),
	}
	if t.Declared {
		t.Variables = chosenVariables(form)
	}
	return t
}

// chosenVariables returns the checked and the typed names, each once.
func chosenVariables(form url.Values) (names []string) {
	typed := strings.Fields(strings.ReplaceAll(form.Get("more"), ",", " "))
	for _, name := range slices.Concat(form["variable"], typed) {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

func (s *handler) saveTelemetry(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.telemetryPackage(r, user)
	if err != nil {
		return "", err
	}

	changed := *p
	changed.Telemetry = catalog.TelemetryChange{}.Apply(readTelemetry(r.PostForm))

	err = manage.SaveForm(s.Site, s.opts.Editor, r, p, &changed)
	return display.URL(telemetryPath, [][2]string{{"in", p.ID}, {"done", "telemetry"}}), err
}
