package figures

import (
	"cmp"
	"context"
	"net/url"
	"slices"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// sharedWith returns the packages that a user can see only because they were shared with that user, sorted by name.
func (s *handler) sharedWith(user *catalog.User) (shared []*catalog.Package) {
	cat := s.Catalog()
	for perm := range cat.PermissionsOfUser(user.ID) {
		p := cat.Package(perm.PackageID)
		if p != nil && page.ChosenOwner(cat, user, p.Owner) != p.Owner {
			shared = append(shared, p)
		}
	}

	slices.SortFunc(shared, func(a, b *catalog.Package) int { return cmp.Compare(display.PackageName(a), display.PackageName(b)) })
	return shared
}

// seesOwner reports whether the viewer may see all packages of the page's owner.
func (s *handler) seesOwner(st state) bool {
	return st.link == nil && (st.user.Operator || s.Catalog().Role(st.user.ID, st.owner) != "")
}

// guestState is [handler.panelState] for the pages of companies and events. A report covers one owner or one package,
// so instead of a guest's empty account, they show the first package that is shared with the guest.
func (s *handler) guestState(ctx context.Context, v url.Values, user *catalog.User) (state, error) {
	showsOwnAccount := v.Get("in") == "" && page.ChosenOwner(s.Catalog(), user, v.Get("owner")) == user.Name
	shared := s.sharedWith(user)
	if showsOwnAccount && len(shared) > 0 && !page.HasPackages(s.Catalog(), user.Name) {
		v.Set("in", shared[0].ID)
	}
	return s.panelState(ctx, v, user)
}

// guestToolbar returns the toolbar for the Companies and Events pages. If the page shows the user's own account or a package
// shared with the user, the toolbar includes a menu of the shared packages.
func (s *handler) guestToolbar(st state) toolbar {
	bar := st.toolbar(s)
	shared := s.sharedWith(st.user)

	isShown := func(p *catalog.Package) bool { return st.pkg != nil && st.pkg.ID == p.ID }
	showsOwnAccount := st.pkg == nil && st.owner == st.user.Name
	isAboutUser := showsOwnAccount || slices.ContainsFunc(shared, isShown)
	if len(shared) == 0 || !isAboutUser {
		return bar
	}

	other := st
	if page.HasPackages(s.Catalog(), st.user.Name) {
		other.pkg, other.owner = nil, st.user.Name
		bar.Packages = append(bar.Packages, page.Link{Label: "Your own packages", Href: other.href(), Current: showsOwnAccount})
	}
	for _, p := range shared {
		other.pkg, other.owner = p, p.Owner
		bar.Packages = append(bar.Packages, page.Link{Label: display.PackageName(p), Href: other.href(), Current: isShown(p)})
	}
	return bar
}
