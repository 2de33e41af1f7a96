package releases

import (
	"cmp"
	"errors"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/ui/manage"
	"github.com/tallygate/tallygate/ui/page"
)

type repositoriesPage struct {
	frame
	Repositories []repositoryPart
}

// repositoryPart is about one kind of repository.
type repositoryPart struct {
	Kind     catalog.Repository
	On       bool
	Commands []page.Command
	Taken    bool // a route answers at the repository's paths
	Entries  []repository.Entry
	Omitted  []repository.Omission
	Keys     repository.Keys
	KeysURL  string // URL of the public keys

	ByDistribution bool // some files of the repository are built for certain distributions
}

func (s *Pages) repositories(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	f, err := s.open(r, user, "apt and rpm repositories", page.PartRepositories, no)
	if err != nil || f.Package.Type != catalog.File {
		return page.ErrNotFound
	}

	data := repositoriesPage{frame: f}
	for _, kind := range catalog.Repositories {
		part, err := s.repository(kind, f.Package)
		if err != nil {
			return err
		}
		data.Repositories = append(data.Repositories, part)
	}
	return s.Render(w, r, page.StatusOf(no), "repositories.gohtml", data)
}

func (s *Pages) repository(kind catalog.Repository, p *catalog.Package) (repositoryPart, error) {
	index, indexErr := s.Repositories[kind].Index(p.Owner, p.DomainNames()[0])
	keys, keysErr := s.Repositories[kind].Keys(p.Owner)
	if err := errors.Join(indexErr, keysErr); err != nil {
		return repositoryPart{}, err
	}

	known := s.Finder.Lists.Of(p)[0]
	part := repositoryPart{
		Kind:           kind,
		On:             slices.Contains(p.Repositories(), kind),
		Taken:          s.Gateway.Table().RouteHidesRepository(kind, s.Gateway.HostName(p), p.Owner),
		Entries:        index.Files(p.ID),
		Omitted:        index.Omissions(known),
		Keys:           keys,
		KeysURL:        s.Gateway.URLScheme() + "://" + s.Gateway.Host(p) + kind.Folder() + p.Owner + ".asc",
		ByDistribution: len(index.Distributions) > 0,
	}

	command := ""
	if p.Installer != nil {
		command = p.Installer.Program
	}
	name := repository.MainPackage(part.Entries, p.Name, known.Project.Name(), command)

	commands := s.Gateway.Apt
	if kind == catalog.RPM {
		commands = s.Gateway.RPM
	}
	part.Commands = commands(p, cmp.Or(name, p.Name), part.ByDistribution)
	return part, nil
}

// repositoryForms handles the forms about one kind of repository.
type repositoryForms struct {
	*Pages
	kind catalog.Repository
	page string // path of the page with the forms; see [link]
}

func (s repositoryForms) switchOnOrOff(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}

	changed, on := *p, r.PostFormValue("switch") == "on"
	if s.kind == catalog.RPM {
		changed.RPM = on
	} else {
		changed.Apt = on
	}
	return link(s.page, p), manage.SaveForm(s.Site, s.Manage.Editor, r, p, &changed)
}

// changeKeys makes or replaces the keys of a package's owner, and shows the spare key.
func (s repositoryForms) changeKeys(w http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	const failureText = "No key was changed."
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}
	op, spare, err := s.Repositories[s.kind].ChangeKeys(repository.KeyChange{Owner: p.Owner, Key: r.PostFormValue("key")})
	if refusal, ok := errors.AsType[releases.Refusal](err); ok {
		return "", &page.Refused{Message: failureText + " " + string(refusal)}
	}
	if err == nil {
		err = s.withPassword(w, r, op, failureText)
	}
	if err == nil {
		s.ShowSecret(w, r, page.SecretPage{
			Title2: "Save the spare key for " + string(s.kind), Token: spare, What: "spare key", Back: link(s.page, p), InSetup: s.page == readmeInSetup,
			Lead: "It won’t be shown again, and isn’t stored anywhere. Keep it offline: clients accept no other key if the signing key is stolen or lost.",
		})
	}
	return "", err
}
