package history

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Lines returns the change of a package as apply prints it, and the names of the entry's fields that the lines describe. A catalog
// file lacks some fields, such as confirmed files, so the caller must show the others in its own way. Entries about other objects,
// and incomplete entries, have no lines.
func Lines(e *catalog.AuditEntry) (lines []document.Line, described map[string]bool) {
	if e.Kind != catalog.KindPackage {
		return nil, nil
	}

	c := changeOf(e)
	if c.isIncomplete() {
		return nil, nil
	}

	// The log omits the hashes of tokens, so the lines would say that there are none.
	delete(c.before, "events")
	delete(c.after, "events")

	lines = document.Diff(c.before.partial(), c.after.partial())
	described = map[string]bool{}
	for _, name := range c.fields() {
		was, is := c.before.only(name).partial(), c.after.only(name).partial()
		order := orderLines(was, is)
		lines = append(lines, order...)
		described[name] = len(order) > 0 || len(document.Diff(was, is)) > 0
	}
	return lines, described
}

// orderLines returns the old and the new order of the routes that both versions have, if it differs.
func orderLines(before, after *catalog.Package) []document.Line {
	was, is := sharedRoutes(before, after), sharedRoutes(after, before)
	if slices.Equal(was, is) {
		return nil
	}

	const field = "order of routes"
	return []document.Line{{Removed: true, Field: field, Value: strings.Join(was, ", ")}, {Field: field, Value: strings.Join(is, ", ")}}
}

// sharedRoutes returns the addresses of p's routes that other has too.
func sharedRoutes(p, other *catalog.Package) []string {
	address := func(r catalog.Route) string { return r.Domain + r.IncomingPath }
	others := slicesx.Map(other.Routes, address)
	return slices.DeleteFunc(slicesx.Map(p.Routes, address), func(a string) bool { return !slices.Contains(others, a) })
}
