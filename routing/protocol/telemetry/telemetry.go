// Package telemetry reads what a running program reports to its package, with an event or an update check: who the program is,
// and which installation it is. Package privacy removes the parts that must not be recorded.
package telemetry

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Concerns reports whether an event is telemetry: an event of an event package, or an update check.
func Concerns(e *event.Event) bool {
	return e.PackageType == string(catalog.Event) && e.PixelID == "" || e.Type == event.UpdateCheck
}

// Settings returns the telemetry settings of the package p if they apply to an event, or else nil. p may be nil.
func Settings(e *event.Event, p *catalog.Package) *catalog.Telemetry {
	if p == nil || !Concerns(e) {
		return nil
	}
	return p.Telemetry
}

// Describe recognizes the package's own program in a telemetry event, even if the program looks like a bot. If the package
// restricts its telemetry, a missing version is taken from the program's User-Agent. Other events stay unchanged.
//
// Call it after the variables have filled their columns, and before [event.Event.SetCountable]. p may be nil. client is the parsed
// User-Agent, and client.Extra must already be among the event's variables.
func Describe(e *event.Event, p *catalog.Package, client useragent.Client) {
	if p == nil || !Concerns(e) {
		return
	}

	RecognizeProgram(e, p, client)
	if client.Bot && !e.Bot {
		describesBot := func(v event.Variable) bool { return slices.Contains(client.Extra, v) }
		e.Variables = slices.DeleteFunc(slices.Clone(e.Variables), describesBot)
	}

	if p.Telemetry.Restricts() && e.Version == "" && e.ClientClass == "" && isNamedLike(p, e.Client) {
		e.Version = e.ClientVersion
	}
}

// Needs returns a function that reports whether the events of the package p need a variable. It returns nil if they
// need all. p may be nil.
func Needs(p *catalog.Package, overrides map[string]string) func(name string) bool {
	if p == nil || p.Telemetry == nil || !p.Telemetry.Declared {
		return nil
	}
	return func(name string) bool {
		return p.Telemetry.IsID(name) || p.Telemetry.Declares(name) || variables.FillsColumn(name, overrides)
	}
}

// noIDs are the placeholders that programs send if they can't create or read their ID. They are ignored, or all programs that
// send the same placeholder would count as one installation.
var noIDs = []string{"null", "none", "nil", "<nil>", "undefined", "unknown", "00000000-0000-0000-0000-000000000000"}

// Installation returns the installation ID that an event contains, or "". t may be nil.
func Installation(e *event.Event, t *catalog.Telemetry) string {
	if t == nil {
		return ""
	}

	id := strings.TrimSpace(e.Variable(t.InstallationID)) // an ID that was read from a file may end with a line break
	if slices.Contains(noIDs, strings.ToLower(id)) {
		return ""
	}
	return id
}
