package releases

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/apt"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/ui/figures"
	"github.com/tallygate/tallygate/ui/page"
)

type repositoryPage struct {
	frame
	figures.PackageHead
	Command page.Command
	Taken   bool // a route answers at the repository's paths
	Entries []apt.Entry
	Omitted []apt.Omission
	Keys    apt.Keys

	ByDistribution bool // some files of the repository are built for certain distributions
}

func (s *Pages) repository(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	f, err := s.open(r, user, "apt repository", no)
	if err != nil || f.Package.Type != catalog.File {
		return page.ErrNotFound
	}
	p, data, name := f.Package, repositoryPage{frame: f, PackageHead: s.Head(r, user, f.Package, "apt")}, ""
	index, failed := s.Apt.Index(p.Owner, p.DomainNames()[0])
	if data.Keys, err = s.Apt.Keys(p.Owner); errors.Join(failed, err) != nil {
		return errors.Join(failed, err)
	}
	data.Entries, data.Omitted = index.Files(p.ID), index.Omissions(s.Finder.Lists.Of(p)[0])
	for _, e := range data.Entries {
		name = cmp.Or(name, e.Name)
	}
	data.ByDistribution = len(index.Distributions) > 0
	data.Command, data.Taken = s.Gateway.Apt(p, name, data.ByDistribution)
	return s.Render(w, r, page.StatusOf(no), "apt.gohtml", data)
}

func (s *Pages) switchRepository(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}
	changed := *p
	changed.Apt = r.PostFormValue("switch") == "on"
	return link("apt", p), s.save(r, &changed, "Nothing was saved.")
}

// changeKeys makes or replaces the keys of a package's owner, and shows the spare key.
func (s *Pages) changeKeys(w http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	const nothing = "No key was changed."
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return "", err
	}
	op, spare, err := s.Apt.ChangeKeys(apt.KeyChange{Owner: p.Owner, Key: r.PostFormValue("key")})
	if refusal, ok := errors.AsType[releases.Refusal](err); ok {
		return "", &page.Refused{Message: nothing + " " + string(refusal)}
	}
	if err == nil {
		err = s.withPassword(w, r, op, nothing)
	}
	if err == nil {
		s.ShowSecret(w, r, page.SecretPage{
			Title2: "Save the spare key", Token: spare, What: "spare key", Back: link("apt", p),
			Lead: "It won’t be shown again, and isn’t stored anywhere. Keep it offline: clients accept no other key if the signing key is stolen or lost.",
		})
	}
	return "", err
}
