package importexport

import (
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// viewer decides what somebody sees of imports. Like its events, an import follows its packages to their next owner.
type viewer struct {
	view  *catalog.View
	ids   *catalog.IDs
	owner string
	names []string // of the owner, the current one first

	shared []string // for a user with access to single packages, their IDs; nil: all packages
}

// newViewer returns the viewer for the members of an owner.
func newViewer(view *catalog.View, owner string) *viewer {
	return &viewer{view: view, ids: view.IDs(), owner: owner, names: view.NamesOf(owner)}
}

// viewerOf returns the viewer for the caller, who needs the scope and the role for the owner in the request's path. Admins of
// single packages and the tokens of organizations can import too, so they get a viewer that is limited to their packages.
func (h *Handler) viewerOf(r *http.Request, scope catalog.Scope, role catalog.Role) (*viewer, error) {
	view, owner := h.opts.View(), r.PathValue("owner")

	var shared []string
	err := h.admit(r, nil, scope, role)
	if err != nil {
		for p := range view.PackagesOf(owner) {
			if h.admit(r, p, scope, catalog.RoleAdmin) == nil {
				shared = append(shared, p.ID)
			}
		}
	}
	if err != nil && shared == nil {
		return nil, err
	}

	v := newViewer(view, owner)
	v.shared = shared
	return v, nil
}

// show returns what the viewer may see of an import, if anything.
func (v *viewer) show(i imports.Import) (_ imports.Import, ok bool) {
	if v.seesAll(&i) {
		return i, true
	}

	subjects := v.subjectsOf(&i)
	return i.PartFor(subjects), len(subjects) > 0
}

// seesAll reports whether the owner has made an import, and the viewer may see all packages in that import.
func (v *viewer) seesAll(i *imports.Import) bool {
	mayNameOthers := v.shared != nil && i.Target == ""
	return v.hasMade(i) && !mayNameOthers && len(v.subjectsOf(i)) == len(i.Subjects())
}

// hasMade reports whether this owner made an import, as opposed to an earlier owner with the same name.
func (v *viewer) hasMade(i *imports.Import) bool {
	return slices.Contains(v.names, i.Owner) && !i.CreatedAt.Before(v.ids.Since(i.Owner))
}

// subjectsOf returns the IDs of an import's packages and pixels that the viewer may see.
func (v *viewer) subjectsOf(i *imports.Import) (list []string) {
	for _, id := range i.Subjects() {
		owner := v.ownerOf(id)
		isOwned := owner == v.owner || owner == "" && v.hasMade(i)
		if isOwned && (v.shared == nil || slices.Contains(v.shared, id)) {
			list = append(list, id)
		}
	}
	return list
}

// ownerOf returns the present owner of a package or pixel, the last one if it is deleted, or "" if it is unknown.
func (v *viewer) ownerOf(id string) string {
	if p := v.view.Package(id); p != nil {
		return p.Owner
	}
	if p := v.view.Pixel(id); p != nil {
		return p.Owner
	}

	owner, _ := v.ids.Deleted(id)
	return owner
}
