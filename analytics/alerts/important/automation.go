package important

import (
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// automationChange returns the change if an entry creates an organization's token, which outlasts its creator's access, or ends an
// organization's notification, which could hide later changes. Otherwise, it returns nil.
func automationChange(e *catalog.AuditEntry) *Change {
	switch {
	case e.Kind == catalog.KindToken && e.Action() == "create":
		t := decode[catalog.Token](e.After)
		if t.OrganizationID == "" {
			return nil
		}

		reach := "all its packages"
		if t.PackageID != "" {
			reach = "one package"
		}
		scopes := strings.Join(slicesx.Strings(t.Scopes), ", ")
		return &Change{Owner: e.Owner, PackageID: t.PackageID, What: fmt.Sprintf("%s got the token “%s” for %s (scopes: %s).", e.Owner, t.Name, reach, scopes)}

	case e.Kind == catalog.KindSecret && e.Action() == "delete" && strings.HasPrefix(e.Label, catalog.OrganizationNotifications):
		return &Change{Owner: e.Owner, What: fmt.Sprintf("A notification of %s was ended, so its address gets no more messages. Its ID was %s.", e.Owner, e.ID)}
	}
	return nil
}
