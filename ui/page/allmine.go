package page

import "github.com/tallygate/tallygate/cluster/catalog"

// ChosenOwners is [ChosenOwner] for pages with statistics, which can also show [catalog.AllMine] to a user who has several owners.
func ChosenOwners(cat *catalog.View, user *catalog.User, asked string) string {
	if asked == catalog.AllMine && !user.Operator && len(OwnersInUse(cat, user)) > 1 {
		return asked
	}
	return ChosenOwner(cat, user, asked)
}

// OwnerLabel returns what pages call an owner, or all owners.
func OwnerLabel(owner string) string {
	if owner == "" || owner == catalog.AllMine {
		return "All organizations"
	}
	return owner
}

// Label returns the name of the menu.
func (m OwnerMenu) Label() string { return OwnerLabel(m.Current) }
