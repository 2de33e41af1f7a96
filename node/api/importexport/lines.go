package importexport

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/telemetry"
)

// lines decodes lines of JSON to events. It implements [imports.Decoder] for one body, and is not safe for
// concurrent use.
type lines struct {
	h      *Handler
	owner  string
	to     artifact // the target of all lines; if unknown, each line names its own target
	limits collect.Limits
	closed *closedDays

	view      *catalog.View
	overrides map[string]string
	targets   *targets
	found     map[string]artifact // by the IDs and names in lines; at most maxFound
	missing   wire.Missing
	array     arrayDetector

	builder  *routing.Builder
	exported *rows // decodes lines of an export; nil until there is one
}

func (h *Handler) newLines(owner string, to artifact, closed *closedDays) *lines {
	return &lines{
		h: h, owner: owner, to: to, closed: closed,
		limits:  collect.ImportLimits(imports.MaxRecord),
		builder: routing.NewBuilder(h.opts.Clients, h.opts.Enricher),
	}
}

// maxFound is the maximum number of cached artifacts for one body.
const maxFound = 4096

// The limits of each list in [wire.Missing]: the number of names, and the length of one.
const maxMissing, maxMissingBytes = 100, 256

func undecodable(why string) *imports.Log {
	return &imports.Log{Type: imports.FailedToDecode, Class: imports.Failure, Message: why}
}

const expired = "the event is older than --retention or in a month that the archive has sealed, and the totals of its day are final"

// noObject returns why a line is not exactly one JSON object.
func (l *lines) noObject(line []byte, objects int, fault *collect.Fault) string {
	const rule = "each line must be one JSON object"
	begins, ends := bytes.HasPrefix(line, []byte("{")), bytes.HasSuffix(line, []byte("}"))

	switch {
	case line[0] == '[', l.array.found && (!begins || !ends):
		return rule + ", not an array; " + splitArray
	case string(line) == "{":
		return rule + ", but this one continues on the next line; use `jq -c .` to put each object on one line"
	case fault == nil || objects > 1 || !begins:
		return rule
	}
	return fmt.Sprintf("%s, at byte %d of the line", fault.Reason, fault.At+1)
}

// element returns the object in a line of an array that has one object per line: without the
// comma after it, and without the bracket of the array.
func element(line []byte) []byte {
	line = bytes.TrimSpace(bytes.TrimSuffix(line, []byte(",")))
	if bytes.HasPrefix(line, []byte("[")) != bytes.HasSuffix(line, []byte("]")) {
		line = bytes.TrimSpace(bytes.Trim(line, "[]"))
	}
	return line
}

// Decode implements [imports.Decoder]. Its messages never quote the line.
func (l *lines) Decode(line []byte) (*event.Event, *imports.Log) {
	l.array.add(line)
	if line = element(line); len(line) == 0 {
		return nil, imports.Skip
	}

	l.refresh()
	now := l.h.opts.Now()
	objects, fault := l.parse(line, now)
	if fault != nil || len(objects) != 1 {
		// With its variables, a row of our own exports can have more keys than an event.
		if r := l.exportedRow(line); r != nil && r.own && json.Valid(line) {
			return r.decode()
		}
		return nil, undecodable(l.noObject(line, len(objects), fault))
	}

	o := &objects[0]
	if o.Time.IsZero() {
		if r := l.exportedRow(line); r != nil {
			return r.decode()
		}
		return nil, undecodable("$time is missing; for an access log in an unknown format, name its fields with --fields")
	}

	l.array.found = false // an array with one event on each line needs no conversion

	if l.closed.contain(o.Time) {
		return nil, undecodable(expired)
	}
	if problem := optedOut(append(o.Headers["Dnt"], o.Headers["Sec-Gpc"]...)...); problem != nil {
		return nil, problem
	}

	pkg, px, rest := targetOf(o.Variables)
	to, problem := l.artifact(pkg, px)
	if problem != nil {
		return nil, l.refuse(problem, pkg, px)
	}
	o.Variables = rest

	e := l.event(to, now)
	l.builder.Build(e, o, l.entrance(e))
	return e, nil
}

// parse parses a line. As on the gateway, variables that the package doesn't record don't count towards the size limits.
func (l *lines) parse(line []byte, now time.Time) ([]collect.Object, *collect.Fault) {
	objects, fault := collect.Parse(line, nil, l.limits, now)
	isTooLarge := fault != nil && fault.Status == http.StatusRequestEntityTooLarge
	hasLostItems := len(objects) > 0 && objects[0].Dropped > 0
	if !isTooLarge && !hasLostItems {
		return objects, fault
	}

	// The package may be named only in the line itself, so first parse just $package.
	limits := l.limits
	limits.Needs = func(name string) bool { return name == "$package" }
	named, _ := collect.Parse(line, nil, limits, now)
	if len(named) == 0 {
		return objects, fault
	}

	pkg, px, _ := targetOf(named[0].Variables)
	to, _ := l.artifact(pkg, px)
	needs := telemetry.Needs(to.pkg, l.overrides)
	if needs == nil {
		return objects, fault
	}

	limits.Needs = func(name string) bool { return name == "$package" || needs(name) }
	return collect.Parse(line, nil, limits, now)
}

// entrance returns the [routing.Entrance] for an imported event. Imports count as trusted senders.
func (l *lines) entrance(e *event.Event) routing.Entrance {
	return routing.Entrance{Package: l.view.Package(e.PackageID), Overrides: l.overrides, Trusted: true}
}

// exportedRow returns a row decoder for a JSON line whose keys are the columns of an events export, either the API's NDJSON
// export or the SQL view "events". It returns nil for other lines.
func (l *lines) exportedRow(line []byte) *rows {
	var object map[string]any
	dec := json.NewDecoder(bytes.NewReader(line))
	dec.UseNumber()
	if dec.Decode(&object) != nil {
		return nil
	}
	header := slices.Sorted(maps.Keys(object))
	if l.exported == nil || !slices.Equal(header, l.exported.table.Header) {
		if !imports.IsHeader(header) {
			return nil
		}
		l.exported = newRows(l, &imports.Rows{Header: header})
	}
	r := l.exported
	r.fields = r.fields[:0]
	for _, name := range header {
		r.fields = append(r.fields, valueText(object[name]))
	}
	return r
}

// Summary implements [imports.Summarizer].
func (l *lines) Summary() []imports.Log {
	if l.exported == nil {
		return nil
	}
	return l.exported.Summary()
}

// optedOut checks a line's values for Do Not Track and Global Privacy Control. If the client asked not to be tracked, or if a
// value is unreadable, it returns the reason for skipping the line. Otherwise it returns nil.
func optedOut(values ...string) *imports.Log {
	for _, v := range values {
		switch out, known := collect.ReadOptOut(v); {
		case out:
			l := undecodable("skipped because the client asked not to be tracked")
			l.Class = imports.Warning
			return l
		case !known: // reject the line: unlike a live request, a file can be corrected and sent again
			return undecodable("Do Not Track (DNT) must be true or false")
		}
	}
	return nil
}

// refresh updates the view of the catalog, and clears cached data if it has changed.
func (l *lines) refresh() {
	view := l.h.opts.View()
	if view == l.view {
		return
	}
	l.view, l.found, l.overrides = view, map[string]artifact{}, nil
	l.targets = newTargets(view, l.owner, func(*catalog.Package) bool { return true }) // only the owner's admins may leave the target open
	if org := view.Organization(l.owner); org != nil {
		l.overrides = org.VariableOverrides
	}
}

// targetOf returns the package and the pixel that a line names, and its variables without $package, $pixel and $tracking_pixel.
func targetOf(vars []event.Variable) (pkg, px string, rest []event.Variable) {
	rest = vars[:0]
	for _, v := range vars {
		switch v.Name {
		case "$package":
			pkg = v.Value
		case "$pixel", "$tracking_pixel":
			px = v.Value
		default:
			rest = append(rest, v)
		}
	}
	return pkg, px, rest
}

// artifact returns the package or pixel that a line's event belongs to. pkg and px are the IDs or names in the line.
func (l *lines) artifact(pkg, px string) (to artifact, problem *imports.Log) {
	switch {
	case l.to.known():
		return l.to, nil // given in the path
	case pkg == "" && px == "":
		return to, undecodable("$package or $tracking_pixel is required")
	case pkg != "" && px != "":
		return to, undecodable("$package and $tracking_pixel can't be used together")
	}
	if to = l.lookUp(pkg, px); to.known() {
		return to, nil
	}
	problem = &imports.Log{Type: imports.ArtifactNotFound, Class: imports.Failure}
	if pkg != "" {
		problem.Message, problem.PackageID = "the owner has no package with this ID or name", loggableID(pkg)
	} else {
		problem.Message, problem.PixelID = "the owner has no tracking pixel with this ID or name", loggableID(px)
	}
	return to, problem
}

// refuse returns the problem to report for a line whose pixel, or else whose package, is unknown.
func (l *lines) refuse(problem *imports.Log, pkg, px string) *imports.Log {
	if problem.Type != imports.ArtifactNotFound {
		return problem
	}
	if err := l.lookUp(pkg, px).ambiguity; err != nil {
		return undecodable(err.Error())
	}

	l.noteMissing(pkg, px)
	return problem
}

// noteMissing remembers the name of a pixel, or else of a package, that wasn't found. Only the response gets these names: the stored
// log must not, because text from a line could contain an address.
func (l *lines) noteMissing(pkg, px string) {
	list, name := &l.missing.Packages, pkg
	if px != "" {
		list, name = &l.missing.Pixels, px
	}

	name = event.Cut(name, maxMissingBytes)
	switch {
	case slices.Contains(*list, name):
	case len(*list) < maxMissing:
		*list = append(*list, strings.Clone(name))
	default:
		l.missing.More = true
	}
}

// lookUp returns an artifact by its ID or name.
func (l *lines) lookUp(pkg, px string) artifact {
	key := "p" + pkg
	if px != "" {
		key = "x" + px
	}
	to, ok := l.found[key]
	if ok {
		return to
	}
	if px != "" {
		to = l.targets.findPixel(px)
	} else {
		to = l.targets.findPackage(pkg)
	}
	if len(l.found) < maxFound {
		l.found[key] = to
	}
	return to
}

// loggableID returns an ID that may be logged: a UUID of a version that can't contain an address.
// Any other text in a line could contain one.
func loggableID(id string) string {
	u, err := uuid.Parse(id)
	if err != nil || len(id) != 36 {
		return ""
	}

	hasSafeVersion := u.Version() == 4 || u.Version() == 7
	if u.Variant() != uuid.RFC4122 || !hasSafeVersion {
		return ""
	}
	return strings.ToLower(id)
}

// event returns a new event of an artifact.
func (l *lines) event(to artifact, now time.Time) *event.Event {
	e := &event.Event{ID: event.NewID(now), Node: l.h.opts.Node, Region: l.h.opts.Region}
	to.mark(e, l.view)
	return e
}
