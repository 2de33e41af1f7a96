package effects

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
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
		if len(before[n.Owner][n.Host]) == 0 {
			former = c.earlierRegistry(n)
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

// earlierRegistry returns the other registry from which the object last allowed private pulls, according to the audit log, or "".
// Clients keep their passwords while private pulls are off, or while the object is deleted.
func (c Change) earlierRegistry(n container.NewPrivatePulls) string {
	type pulls struct {
		Registry string `json:"registry"`
		Allowed  bool   `json:"allow_private_pulls"`
	}

	ref, _ := c.Command.Ops[n.Op].Target()
	var was pulls
	if collection := c.Before.Collection(ref.ID); collection != nil {
		was.Registry = collection.Registry
	}

	// An entry has only the fields that changed, so going back through them restores each earlier state.
	for e := range c.Before.Audit(catalog.AuditQuery{Kind: ref.Kind, ID: ref.ID}) {
		state := struct {
			*pulls
			Image *pulls `json:"image"`
		}{&was, &was}
		_ = json.Unmarshal([]byte(e.Before), &state) // empty for a new object

		if was.Allowed && container.RegistryHost(was.Registry) != container.RegistryHost(n.Registry) {
			return was.Registry
		}
		if was.Allowed {
			break
		}
	}
	return ""
}
