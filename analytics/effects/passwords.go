package effects

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/protocol/container"
)

// misdirectedPasswords returns an effect for each host whose clients would send their password for one registry to another.
func (c Change) misdirectedPasswords() (list List) {
	before := map[string]container.Recipients{} // by owner
	for _, n := range container.FindNewPrivatePulls(c.Before, c.Command.Ops) {
		if before[n.Owner] == nil {
			before[n.Owner] = container.RecipientsOf(c.Before, n.Owner)
		}

		former := n.Former
		if former == "" && !before[n.Owner].Has(n.Host, n.Registry) { // the object takes the place of others
			former = strings.Join(before[n.Owner][n.Host], " or ")
		}
		text := fmt.Sprintf("with this change, %s gets the passwords for %s that clients have stored for %s; "+
			"users must log out first, with `docker logout`, and then log in with a password for %[1]s",
			n.Registry, former, container.HostName(n.Owner, n.Host))

		if former != "" && !slices.Contains(list.Texts(), text) {
			list = append(list, Effect{Kind: MisdirectedPasswords, Text: text, needsConfirmation: true})
		}
	}
	return list
}
