package manage

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

func (s *handler) mountPeople(mux *http.ServeMux) {
	mux.Handle("GET /people", s.Show(s.people))
	mux.Handle("POST /people/organizations", s.Form(s.createOrganization, s.people))
	mux.Handle("POST /people/convert", s.Form(s.convert, s.people))

	mux.Handle("GET /organizations/{organization}", s.Show(s.organization))
	mux.Handle("POST /organizations/{organization}/members", s.Form(s.setRole, s.organization))
	mux.Handle("POST /organizations/{organization}/members/remove", s.Form(s.removeMember, s.organization))
	mux.Handle("POST /organizations/{organization}/owner", s.Form(s.transferOwnership, s.organization))
	mux.Handle("POST /organizations/{organization}/invitations", s.Form(s.invite, s.organization))
	mux.Handle("POST /organizations/{organization}/invitations/revoke", s.Form(s.revokeInvitation, s.organization))

	mux.Handle("GET /organizations/{organization}/settings", s.Show(s.organizationSettings))
	mux.Handle("POST /organizations/{organization}/settings", s.Form(s.editOrganization, s.organizationSettings))
	mux.Handle("POST /organizations/{organization}/delete", s.Form(s.deleteOrganization, s.organizationSettings))

	mux.Handle("GET /users", s.Show(s.users))
	mux.Handle("POST /users", s.Form(s.newUser, s.users))
	mux.Handle("POST /users/{user}", s.Form(s.changeUser, s.users))
}

type peoplePage struct {
	page.Layout
	Tabs          []page.Link
	Refused       *page.Refused
	Done          string
	Organizations []organizationRow
	Query         string
	More          bool  // not all organizations are shown
	Owns          int64 // packages that the user owns, at most maxOwned
	ByHand        []page.ByHand
}

type organizationRow struct {
	*catalog.Organization
	Role    string
	Members int
}

// maxOrganizations is the maximum number of organizations on the page. Operators find others by
// searching.
const maxOrganizations = 100

// peopleDone has the messages about finished changes, by the parameter "done" of the URL.
var peopleDone = map[string]string{
	"role": "The role is changed. All nodes apply it within a second.", "removed": "The member is removed. Their account and their changes are kept.",
	"owner": "The organization has a new owner. You are now an admin.", "revoked": "The invitation is revoked, and its link no longer works.",
	"saved": "Saved.", "deleted": "The organization is deleted.", "left": "You have left the organization.",
	"converted": "The organization now has your old name and everything you owned. You own it under your new name.",
	"founded":   "The organization is created, and you are its owner.", "disabled": "The user is disabled. All sessions have ended, and their tokens no longer work.", "enabled": "The user is enabled.",
}

func (s *handler) people(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	view := s.Catalog()
	data := peoplePage{
		Layout: s.Layout(r, user, "People", "people"), Tabs: peopleTabs(user, "/people"),
		Refused: no, Done: peopleDone[r.URL.Query().Get("done")], Query: strings.TrimSpace(r.URL.Query().Get("q")),
		ByHand: []page.ByHand{
			{What: "Create an organization", Command: "tallygate create organization name=acme", API: "POST /v2/organizations"},
			{What: "Convert yourself to an organization", Command: "", API: "POST /v2/users/" + user.Name + "/convert"},
		},
	}
	data.Path = "/people"
	part := strings.ToLower(data.Query)
	add := func(org *catalog.Organization) bool {
		if !strings.Contains(org.Name, part) {
			return true
		}
		if len(data.Organizations) == maxOrganizations {
			data.More = true
			return false
		}
		row := organizationRow{Organization: org, Role: string(view.Role(user.ID, org.Name))}
		for range view.MembershipsOf(org.ID) {
			row.Members++
		}
		data.Organizations = append(data.Organizations, row)
		return true
	}
	if user.Operator {
		for org := range view.Organizations() {
			if !add(org) {
				break
			}
		}
	} else {
		for _, name := range access.Organizations(view, user, catalog.RoleMember) {
			add(view.Organization(name))
		}
	}
	for range view.PackagesOf(user.Name) {
		if data.Owns++; data.Owns == maxOwned {
			break
		}
	}
	return s.Render(w, r, page.StatusOf(no), "people.gohtml", data)
}

// peopleTabs returns links to the pages about people.
func peopleTabs(user *catalog.User, here string) []page.Link {
	tabs := []page.Link{{Label: "Organizations", Href: "/people"}}
	audit := "/audit?owner=" + url.QueryEscape(user.Name)
	if user.Operator {
		tabs = append(tabs, page.Link{Label: "Users", Href: "/users"})
		audit = "/audit"
	}
	return markCurrent(append(tabs, page.Link{Label: "Audit log", Href: audit}), here)
}

// markCurrent marks the link to the current page.
func markCurrent(tabs []page.Link, here string) []page.Link {
	for i := range tabs {
		path, _, _ := strings.Cut(tabs[i].Href, "?")
		tabs[i].Current = path == here
	}
	return tabs
}

func (s *handler) createOrganization(_ http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
	name := strings.ToLower(strings.TrimSpace(r.PostFormValue("name")))
	err := s.Ask(r, http.MethodPost, "/v2/organizations", map[string]string{"name": name}, nil)
	return organizationPath(name) + "?done=founded", page.RefusedAt(err, "new", "The name")
}

// convert converts the signed-in user to an organization.
func (s *handler) convert(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	if r.PostFormValue("typed") != user.Name {
		return "", &page.Refused{Part: "convert", Wrong: "typed", Message: "Type your current name, " + user.Name + ", to confirm. Nothing was changed."}
	}
	next := strings.ToLower(strings.TrimSpace(r.PostFormValue("new_name")))
	err := s.Ask(r, http.MethodPost, "/v2/users/"+url.PathEscape(user.Name)+"/convert", map[string]string{"new_username": next}, nil)
	return organizationPath(user.Name) + "?done=converted", page.RefusedAt(err, "convert", "Your new name")
}

func organizationPath(name string) string { return "/organizations/" + url.PathEscape(name) }

// AuditTabs returns links to the pages next to the audit log of an organization, or of "".
func AuditTabs(user *catalog.User, organization string) []page.Link {
	if organization != "" {
		return organizationTabs(organization, catalog.RoleAdmin, "/audit")
	}
	return peopleTabs(user, "/audit")
}

// packageAccessPage says who can see and change a package of a user.
type packageAccessPage struct {
	page.Layout
	Package *catalog.Package
	Href    string
	People  []permission
	Roles   []catalog.Role
	Refused *page.Refused
	ByHand  []page.ByHand
}

// permission is a user's role for a package, as the API returns it.
type permission struct {
	Username string       `json:"username"`
	Level    catalog.Role `json:"permission_level"`
}

func (s *handler) mountAccess(mux *http.ServeMux) {
	mux.Handle("GET /packages/access", s.Show(s.packageAccess))
	mux.Handle("POST /packages/access", s.Form(s.grant, s.packageAccess))
	mux.Handle("POST /packages/access/remove", s.Form(s.revoke, s.packageAccess))
}

// accessPath returns the page that lists who has access to a package. For an organization's
// package, this is the organization's page.
func accessPath(view *catalog.View, p *catalog.Package) string {
	if view.Organization(p.Owner) != nil {
		return organizationPath(p.Owner)
	}
	return display.URL("/packages/access", [][2]string{{"package", p.ID}})
}

func permissionsPath(p *catalog.Package) string {
	return "/v2/packages/" + url.PathEscape(p.Owner) + "/" + url.PathEscape(p.ID) + "/permissions"
}

func (s *handler) packageAccess(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	p, err := s.EditablePackage(user, r.FormValue("package"))
	if err != nil {
		return err
	}
	of := p.Owner + " " + page.Quote(p.Name)
	data := packageAccessPage{
		Layout: s.Layout(r, user, "Access to "+display.PackageName(p), "packages"), Package: p, Href: display.PackagePath(p), Roles: allRoles, Refused: no,
		ByHand: []page.ByHand{
			{What: "Give a user access", Command: "tallygate create permission " + of + " username=kim permission_level=member", API: "POST " + permissionsPath(p)},
			{What: "Remove a user", Command: "tallygate delete permission " + of + " kim", API: "DELETE " + permissionsPath(p) + "/kim"},
		},
	}
	if err := s.Ask(r, http.MethodGet, permissionsPath(p)+"?per_page=1000", nil, &data.People); err != nil {
		return err
	}
	return s.Render(w, r, page.StatusOf(no), "package-access.gohtml", data)
}

// grant gives a user access to a package, or another role.
func (s *handler) grant(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	return s.setAccess(r, user, http.MethodPost, "", map[string]string{
		"username": strings.ToLower(strings.TrimSpace(r.PostFormValue("member"))), "permission_level": r.PostFormValue("role"),
	})
}

func (s *handler) revoke(_ http.ResponseWriter, r *http.Request, user *catalog.User) (string, error) {
	return s.setAccess(r, user, http.MethodDelete, "/"+url.PathEscape(r.PostFormValue("member")), nil)
}

func (s *handler) setAccess(r *http.Request, user *catalog.User, method, path string, in any) (string, error) {
	p, err := s.EditablePackage(user, r.PostFormValue("package"))
	if err != nil {
		return "", err
	}
	err = s.Ask(r, method, permissionsPath(p)+path, in, nil)
	return display.URL("/packages/access", [][2]string{{"package", p.ID}}), page.RefusedAt(err, "access", "The user")
}
