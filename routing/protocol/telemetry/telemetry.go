// Package telemetry decides what is recorded when a running program reports to its package, with an event or an update
// check: who the program is, which installation it is, and which of its variables are kept. The gateway and imports
// use it for each event, before they enrich it.
package telemetry

import (
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Concerns reports whether an event is telemetry: one of an event package, or an update check.
func Concerns(e *event.Event) bool {
	return e.PackageType == string(catalog.Event) && e.PixelID == "" || e.Type == event.UpdateCheck
}

// Apply removes the installation ID and the undeclared variables from an event of the package p, and returns the ID for
// [event.Source], or "". It also tells the package's program from a bot. It leaves other events than telemetry as they are.
//
// Call it after the variables have filled their columns, and before [event.Event.SetCountable]. p may be nil. client is what
// the User-Agent says, and the event has its extra variables already.
func Apply(e *event.Event, p *catalog.Package, client useragent.Client) (installation string) {
	if p == nil || !Concerns(e) {
		return ""
	}

	RecognizeProgram(e, p, client)
	if client.Bot && !e.Bot {
		describesBot := func(v event.Variable) bool { return slices.Contains(client.Extra, v) }
		e.Variables = slices.DeleteFunc(slices.Clone(e.Variables), describesBot)
	}

	t := p.Telemetry
	if !t.Restricts() {
		return ""
	}

	if e.Version == "" && e.ClientClass == "" && isNamedLike(p, e.Client) {
		e.Version = e.ClientVersion
	}

	installation = installationOf(e, t)
	dropVariables(e, t)
	if installation != "" {
		hideInstallation(e, installation, "{"+t.InstallationID+"}")
	}
	return installation
}

// Needs returns a function that reports whether the events of the package p need a variable. It returns nil if they
// need all. p may be nil.
func Needs(p *catalog.Package, overrides map[string]string) func(name string) bool {
	if p == nil || p.Telemetry == nil || !p.Telemetry.Declared {
		return nil
	}
	return func(name string) bool {
		return name == p.Telemetry.InstallationID || p.Telemetry.Declares(name) || variables.FillsColumn(name, overrides)
	}
}

// noIDs are what programs send if they could not create or read their ID. Otherwise, these would be one installation.
var noIDs = []string{"null", "none", "nil", "<nil>", "undefined", "unknown", "00000000-0000-0000-0000-000000000000"}

// installationOf returns the ID in an event, or "". t may be nil.
func installationOf(e *event.Event, t *catalog.Telemetry) string {
	if t == nil {
		return ""
	}

	id := strings.TrimSpace(e.Variable(t.InstallationID)) // as read from a file, it may end with a line break
	if slices.Contains(noIDs, strings.ToLower(id)) {
		return ""
	}
	return id
}

// dropVariables removes the ID and what isn't declared, also from the URL of a web page that passed it on.
func dropVariables(e *event.Event, t *catalog.Telemetry) {
	kept := make([]event.Variable, 0, len(e.Variables))
	for _, v := range e.Variables {
		if t.Keeps(v.Name) {
			kept = append(kept, v)
		} else if v.Value != "" {
			e.Referer, e.Page = variables.WithoutParameter(e.Referer, v.Value), variables.WithoutParameter(e.Page, v.Value)
		}
	}
	e.Variables = kept
}

// shortestHidden is the length from which an ID is looked for in other fields. A shorter one, such as 7, is in them by chance.
const shortestHidden = 8

// hideInstallation replaces the ID where a program has repeated it, as in the User-Agent "rocket/1.2 (ID)". The enricher
// replaces it in the event's unique ID, which must stay unique.
func hideInstallation(e *event.Event, id, placeholder string) {
	if len(id) < shortestHidden {
		return
	}

	fields := []*string{&e.Path, &e.Domain, &e.Type, &e.Version, &e.UserAgent, &e.Client, &e.ClientVersion, &e.Referer, &e.Page}
	for i := range e.Variables {
		fields = append(fields, &e.Variables[i].Value)
	}
	for _, written := range []string{id, url.QueryEscape(id), url.PathEscape(id)} {
		for _, field := range fields {
			*field = strings.ReplaceAll(*field, written, placeholder)
		}
	}
}
