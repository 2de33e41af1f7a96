package releases

import (
	"context"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

// readmeInSetup is the path below /releases/ at which the page is a part of the setup.
const readmeInSetup = "readme/setup"

// readmePage has all ways to install a package.
type readmePage struct {
	frame
	manage.SavedNotice
	Commands []page.Command
	Markdown page.Command
	Missing  string // why the releases are unknown; may be empty
	InSetup  bool   // the page is a step of the setup, or follows the creation of a package during it

	Self     string               // path of the page
	Sequence *firststeps.Sequence // nil: the page has the usual menus

	LackKeys []catalog.Repository // enabled, but not served, because they have no signing key
	Unread   []catalog.Repository // these have no files yet, so their commands are unknown
}

func (s *Pages) readme(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	f, err := s.open(r, user, "Lines for your README", page.PartReadme, no)
	if err != nil {
		return err
	}

	p := f.Package
	data := readmePage{
		frame:       f,
		Self:        "/releases/readme",
		SavedNotice: manage.SavedNoticeOf(s.Site, s.Manage.Table(), user, p, r.FormValue("saved")),
		Commands:    s.InstallCommands(r.Context(), p),
	}
	data.InSetup = data.Saved != "" && s.IsInSetup(user)
	if user.Operator && strings.HasPrefix(r.URL.Path, "/releases/"+readmeInSetup) {
		data.Self, data.Sequence = "/releases/"+readmeInSetup, firststeps.At(firststeps.Package)
		data.Layout, data.InSetup = s.Layout(r, nil, data.Title, ""), true
	}

	listed, err := s.Finder.Releases(r.Context(), p)
	data.Missing = whyMissing(p, len(listed), err)

	for _, kind := range p.Repositories() {
		part, err := s.repository(kind, p)
		switch {
		case err != nil:
			return err
		case part.Keys.Signing == "":
			data.LackKeys = append(data.LackKeys, kind)
		case len(part.Entries) == 0:
			data.Unread = append(data.Unread, kind)
		case !part.Taken:
			data.Commands = append(data.Commands, part.Commands...)
		}
	}

	data.Markdown = page.Command{ID: "markdown", Label: "Markdown", Text: markdownOf(data.Commands)}
	return s.Render(w, r, page.StatusOf(no), "readme.gohtml", data)
}

func markdownOf(commands []page.Command) string {
	paragraphs := []string{"## Install"}
	for _, c := range commands {
		paragraphs = append(paragraphs, c.Label+":", "```\n"+c.Text+"\n```")
	}
	return strings.Join(paragraphs, "\n\n")
}

// InstallCommands returns commands that download a package. If its releases are known, they name a real file.
func (s *Pages) InstallCommands(ctx context.Context, p *catalog.Package) []page.Command {
	if p.Type != catalog.File {
		return s.Gateway.Commands(p)
	}

	_, _ = s.Finder.Releases(ctx, p) // makes the leader read the releases of a new package
	return s.Gateway.LatestCommands(p, page.LatestFilesOf(s.Finder.Lists.Of(p)[0]))
}
