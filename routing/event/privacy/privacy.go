// Package privacy removes what identifies a client from an event. It is the last step of every event, live or imported, and
// comes after the pseudonyms are made and after it is decided whether the event counts.
//
// Click IDs such as fbclid never enter an event: package variables drops them.
//
// Erasures also apply to stored rows, so package judge has them. It hides their values with [HideValue].
package privacy

import (
	"net/netip"
	"slices"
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

// Apply removes private parameters of URLs, addresses, the installation's ID, undeclared variables and the IDs of clicks and visitors. t is nil unless
// the event is telemetry.
func Apply(e *event.Event, t *catalog.Telemetry, c Client) {
	CleanURLs(e)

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

// CleanURLs removes private parameters from the referrer and the page. A second call changes nothing.
func CleanURLs(e *event.Event) {
	e.Referer = variables.Referer(e.Referer)

	// A client names a page with a variable. Otherwise, the page is the referrer.
	page := e.Page
	namesPage := func(v event.Variable) bool { return v.Value == page }
	if page == "" || !slices.ContainsFunc(e.Variables, namesPage) && variables.Referer(page) == e.Referer {
		e.Page = variables.Referer(page)
		return
	}
	SetPage(e, variables.SentPage(page))
}

// SetPage replaces the page of an event, also in the variable that has named it.
func SetPage(e *event.Event, page string) {
	if page == e.Page {
		return
	}

	e.Variables = slices.Clone(e.Variables) // copies of the event may share them
	for i := range e.Variables {
		if e.Variables[i].Value == e.Page {
			e.Variables[i].Value = page
		}
	}
	e.Page = page
}

// dropUndeclared removes the ID and what isn't declared, also from the path and the unique ID, and from the URL of a web page
// that passed it on.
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
		hashIDWith(e, v.Value)
	}
	e.Variables = kept
}

// hideInstallation hides an ID where a program has repeated it, as in the User-Agent "rocket/1.2 (ID)".
func hideInstallation(e *event.Event, name, id string) {
	HideValue(e, name, id)
	hashIDWith(e, id)
}

// hashIDWith replaces a unique ID that contains a value by its hash. That loses nothing, so it doesn't matter if a short
// value is there by chance.
func hashIDWith(e *event.Event, value string) {
	if strings.Contains(normalized(e.UniqueID), normalized(value)) && !event.IsGeneratedID(e.UniqueID) {
		e.UniqueID = event.HashedID(e.UniqueID)
	}
}
