package manage

import (
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// A token or a notification belongs to the user, or to an organization that the user administers.

// administered returns the organizations whose tokens and notifications a user manages.
func (s *handler) administered(user *catalog.User) []*catalog.Organization {
	return slices.DeleteFunc(slices.Collect(s.Catalog().Organizations()), func(org *catalog.Organization) bool { return !s.MayEdit(user, org.Name) })
}

// chosenHolder returns the organization that a form names in its field "organization", or nil if it names none.
func (s *handler) chosenHolder(r *http.Request, user *catalog.User, part string) (*catalog.Organization, error) {
	name := r.PostFormValue("organization")
	if name == "" {
		return nil, nil
	}

	org := s.Catalog().Organization(name)
	if org == nil || !s.MayEdit(user, name) {
		return nil, &page.Refused{Part: part, Wrong: "organization", Message: "Choose an organization of which you are an admin or owner."}
	}
	return org, nil
}
