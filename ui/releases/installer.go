package releases

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

type installerPage struct {
	frame
	Installer *catalog.Installer // as it is stored or was entered; nil: off
	Version   uint64             // of the package that the settings were read from
	Main      bool
	JustSaved bool
	Commands  []page.Command
	Taken     []string // paths of the scripts at which a route answers
	Latest    string   // version of the release that the table of systems shows
	Missing   string   // why there is no table
	Systems   []systemRow
	Formula   formula
}

type systemRow struct {
	install.System
	Automatic string // the file that is chosen automatically; empty: none
	Chosen    string // the user's override of that choice, or ""
	Choices   []page.Choice
}

func (s *Pages) installer(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	f, err := s.open(r, user, "Installer", page.PartInstaller, no)
	if err != nil || f.Package.Type != catalog.File {
		return page.ErrNotFound
	}
	p, data := *f.Package, installerPage{frame: f, Installer: f.Package.Installer, JustSaved: r.URL.Query().Has("saved")}
	data.Version = page.FormVersion(no, p.Version)
	data.Commands, data.Taken = s.Gateway.Installer(&p)
	if data.Installer != nil {
		if no != nil && r.PostForm.Has("program") {
			data.Installer = readInstaller(r, data.Installer)
		}
		data.Main = *data.Installer.Main
	}
	all, err := s.Finder.Releases(r.Context(), f.Package)
	k := s.Finder.Lists.Of(&p)[0]
	latest := k.Latest(nil)
	if latest == nil {
		data.Missing = whyMissing(&p, len(all), err)
		return s.Render(w, r, page.StatusOf(no), "installer.gohtml", data)
	}
	data.Latest, data.Formula = latest.Version(), s.formula(r.Context(), k, latest)
	version := regexp.MustCompile(`(^|[-_.v])` + regexp.QuoteMeta(data.Latest) + `($|[-_.])`)
	choices := []page.Choice{{Value: "none", Text: "None: refuse to install"}}
	for _, name := range latest.Names() {
		choices = append(choices, page.Choice{Value: version.ReplaceAllString(name, "${1}{version}${2}"), Text: name})
	}
	for _, system := range install.Systems {
		row := systemRow{System: system, Choices: choices}
		if data.Installer != nil {
			p.Installer = &catalog.Installer{Program: f.Package.Installer.Program, Files: maps.Clone(data.Installer.Files)}
			row.Chosen = p.Installer.Files[system.String()]
			delete(p.Installer.Files, system.String())
		}
		if file := k.Choose(latest, system); file != nil {
			row.Automatic = file.Name
		}
		if row.Chosen != "" && !slices.ContainsFunc(choices, func(c page.Choice) bool { return c.Value == row.Chosen }) {
			row.Choices = append(slices.Clip(choices), page.Choice{Value: row.Chosen, Text: row.Chosen})
		}
		data.Systems = append(data.Systems, row)
	}
	return s.Render(w, r, page.StatusOf(no), "installer.gohtml", data)
}

// readInstaller returns an installer with the form's changes applied. It keeps the file overrides of systems that
// the form has no field for.
func readInstaller(r *http.Request, before *catalog.Installer) *catalog.Installer {
	in := &catalog.Installer{Program: strings.TrimSpace(r.PostFormValue("program")), Main: new(r.PostForm.Has("main")), Files: map[string]string{}}
	in.Programs = strings.Fields(strings.ReplaceAll(r.PostFormValue("programs"), ",", " "))

	maps.Copy(in.Files, before.Files)
	for _, system := range install.Systems {
		if key := system.String(); r.PostForm.Has(key) {
			in.Files[key] = r.PostForm.Get(key)
		}
	}
	maps.DeleteFunc(in.Files, func(_, name string) bool { return name == "" })
	return in
}

func (s *Pages) saveInstaller(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}
	changed := *p
	switch {
	case r.PostFormValue("switch") == "off":
		changed.Installer = nil
	case r.PostForm.Has("program"):
		changed.Installer = readInstaller(r, cmp.Or(p.Installer, new(catalog.Installer)))
	case p.Installer == nil:
		changed.Installer = new(catalog.Installer)
	}
	return link("installer", p, [2]string{"saved", "1"}), manage.SaveForm(s.Site, s.Manage.Editor, r, p, &changed)
}
