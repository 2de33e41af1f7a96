// Package privacy removes what identifies a client from an event. It is the last step of every event, live or imported, and
// comes after the pseudonyms are made and after it is decided whether the event counts.
//
// Click IDs such as fbclid never enter an event: package variables drops them.
//
// Erasures also apply to stored rows, so package judge has them. It hides their values with [HideValue].
package privacy

import (
	"net/netip"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Client is what is known of an event's sender.
type Client struct {
	event.Source

	// Others are addresses that may be its own too, such as one that it only claims.
	Others []netip.Addr

	// Vetted is true for a row of our own exports whose variables were compared with the address when it was recorded.
	Vetted bool
}

// Apply removes addresses, the installation's ID, undeclared variables and the IDs of clicks and visitors. t is nil unless
// the event is telemetry.
func Apply(e *event.Event, t *catalog.Telemetry, c Client) {
	e.Referer, e.Page = variables.Referer(e.Referer), variables.Referer(e.Page)

	if t.Restricts() {
		dropUndeclared(e, t)
	}
	if c.Installation != "" {
		hideInstallation(e, t.InstallationID, c.Installation)
	}

	dropVariablesWithAddresses(e, t, c)
	hideAddress(e, c.Addr)
	for _, addr := range c.Others {
		if addr != c.Addr {
			hideAddress(e, addr)
		}
	}
}

// dropUndeclared removes the ID and what isn't declared, also from the path, and from the URL of a web page that passed it on.
func dropUndeclared(e *event.Event, t *catalog.Telemetry) {
	path := normalized(e.Path)
	kept := make([]event.Variable, 0, len(e.Variables))
	for _, v := range e.Variables {
		if t.Keeps(v.Name) {
			kept = append(kept, v)
			continue
		}
		if v.Value == "" {
			continue
		}

		e.Referer, e.Page = variables.WithoutParameter(e.Referer, v.Value), variables.WithoutParameter(e.Page, v.Value)
		if strings.Contains(path, normalized(v.Value)) {
			e.Path = ""
		}
	}
	e.Variables = kept
}

// hideInstallation hides an ID where a program has repeated it, as in the User-Agent "rocket/1.2 (ID)".
func hideInstallation(e *event.Event, name, id string) {
	HideValue(e, name, id)

	// Hashing loses nothing, so it doesn't matter if a short ID is there by chance.
	if strings.Contains(e.UniqueID, id) && !event.IsGeneratedID(e.UniqueID) {
		e.UniqueID = event.HashedID(e.UniqueID)
	}
}
