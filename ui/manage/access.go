package manage

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/ui/page"
)

func (s *handler) mountAccess(mux *http.ServeMux) {
	mux.Handle("GET /packages/access", s.Show(s.packageAccess))
	mux.Handle("POST /packages/access", s.Form(s.grant, s.packageAccess))
	mux.Handle("POST /packages/access/remove", s.Form(s.revoke, s.packageAccess))
	mux.Handle("POST /packages/access/invite", s.Form(s.inviteToPackage, s.packageAccess))
}

// packageAccessPage shows who can see and change a package.
type packageAccessPage struct {
	page.Layout
	Package     *catalog.Package
	OfUser      bool   // a user owns the package
	Members     string // URL of the organization's members; empty: the user isn't one
	Guests      []guest
	Invitations []*catalog.Invitation
	Roles       []catalog.Role // that the user can give
	Done        string
	Refused     *page.Refused
	ByHand      []page.ByHand
}

// guest is a user with a permission for a package.
type guest struct {
	Name    string
	Role    catalog.Role
	Package *catalog.Package
}

// guestsOf returns the users with a permission for a package, by name.
func guestsOf(view *catalog.View, p *catalog.Package) (list []guest) {
	for permission := range view.PermissionsOf(p.ID) {
		list = append(list, guest{view.User(permission.UserID).Name, permission.Level, p})
	}
	slices.SortFunc(list, func(a, b guest) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func accessPath(p *catalog.Package) string {
	return display.URL("/packages/access", [][2]string{{"package", p.ID}})
}

// apiPath returns the path of a package in the API.
func apiPath(p *catalog.Package) string {
	return "/v2/packages/" + url.PathEscape(p.Owner) + "/" + url.PathEscape(p.ID)
}

// accessDone has the messages about finished changes, by the parameter "done" of the URL.
var accessDone = map[string]string{
	"given": "Access granted. They will see the package when they sign in.", "removed": "Access removed.", "revoked": peopleDone["revoked"],
}

func (s *handler) packageAccess(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return err
	}

	view, of := s.Catalog(), p.Owner+" "+shell.Quote(p.Name)
	data := packageAccessPage{
		Layout: s.PackageLayout(r, user, "Access to "+display.PackageName(p), p, page.PartAccess), Package: p, Refused: no,
		OfUser: view.Organization(p.Owner) == nil, Guests: guestsOf(view, p), Roles: allRoles[:2], Done: accessDone[r.URL.Query().Get("done")],
		ByHand: []page.ByHand{
			{What: "Give a user access", Command: "tallygate create permission " + of + " username=kim permission_level=member", API: "POST " + apiPath(p) + "/permissions"},
			{What: "Remove a user", Command: "tallygate delete permission " + of + " kim", API: "DELETE " + apiPath(p) + "/permissions/kim"},
			{What: "Invite with a link", Command: "tallygate create package-invitation " + of + " role=member", API: "POST " + apiPath(p) + "/invitations"},
		},
	}
	data.Path = accessPath(p)

	switch {
	case data.OfUser && (user.Operator || view.PackageRole(user.ID, p) == catalog.RoleOwner):
		data.Roles = allRoles
	case !data.OfUser && (user.Operator || view.Role(user.ID, p.Owner) != ""):
		data.Members = organizationPath(p.Owner)
	}

	for i := range view.InvitationsTo(p.ID) {
		if s.Now().Before(i.ExpiresAt) && view.MayStillInvite(i) {
			data.Invitations = append(data.Invitations, i)
		}
	}

	return s.Render(w, r, page.StatusOf(no), "package-access.gohtml", data)
}

// grant gives a user access to a package, or another role.
func (s *handler) grant(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.PostFormValue("package"))
	if err != nil {
		return "", err
	}

	name := strings.ToLower(strings.TrimSpace(r.PostFormValue("member")))
	err = s.Ask(r, http.MethodPost, apiPath(p)+"/permissions", map[string]string{"username": name, "permission_level": r.PostFormValue("role")}, nil)
	err = page.RefusedAt(err, "access", "The user")
	if no, ok := errors.AsType[*page.Refused](err); ok && s.Catalog().UserByName(name) == nil {
		no.Message = "There is no user “" + name + "”. Invite them with a link, so that they can create an account."
	}
	return accessPath(p) + "&done=given", err
}

// revoke removes a user's access, or an invitation.
func (s *handler) revoke(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.PostFormValue("package"))
	if err != nil {
		return "", err
	}

	path, done := "/permissions/"+url.PathEscape(r.PostFormValue("member")), "removed"
	if id := r.PostFormValue("invitation"); id != "" {
		path, done = "/invitations/"+url.PathEscape(id), "revoked"
	}
	if err := s.Ask(r, http.MethodDelete, apiPath(p)+path, nil, nil); err != nil {
		return "", page.RefusedAt(err, "people", "The access")
	}

	if _, err := s.EditablePackage(user, p.ID); err != nil {
		return "/", nil // the user gave up their own access
	}
	return accessPath(p) + "&done=" + done, nil
}

func (s *handler) inviteToPackage(w http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	p, err := s.EditablePackage(user, r.PostFormValue("package"))
	if err != nil {
		return "", err
	}
	return "", s.createInvitation(w, r, apiPath(p), "get access to "+display.PackageName(p), accessPath(p))
}
