package document

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Action is the kind of a change.
type Action string

// Actions of a plan.
const (
	Create Action = "create"
	Update Action = "update"
	Delete Action = "delete"
)

// Change is one object before and after a plan.
type Change struct {
	Action Action
	Kind   catalog.Kind
	ID     string
	Name   string // as a person calls it: "acme/docker/rocket"

	Before any // pointer to a catalog type; nil when created
	After  any // nil when deleted
}

// Readable names of objects. They are unique for each kind.

func packageName(k *catalog.Package) string {
	return k.Owner + "/" + string(k.Type) + "/" + k.Name
}

func collectionName(c *catalog.Collection) string {
	if c.Domain == "" {
		return c.Owner + "/" + c.Pattern
	}
	return c.Owner + "/" + c.Pattern + " on " + c.Domain
}

func domainName(d *catalog.Domain) string { return d.Owner + "/" + d.Name }

// WriteDiff writes the plan like a diff: "+" for created, "-" for deleted and "~" for changed
// objects, with a line for each changed field, and a summary at the end.
func (p *Plan) WriteDiff(w io.Writer) error {
	d := &diffWriter{bufio.NewWriter(w)}

	count := make(map[Action]int)
	for _, c := range p.Changes {
		count[c.Action]++
		d.change(c)
	}

	if len(p.Changes) == 0 {
		fmt.Fprintf(d.w, "no changes, %d unchanged\n", p.Unchanged)
	} else {
		fmt.Fprintf(d.w, "%d to create, %d to update, %d to delete, %d unchanged\n",
			count[Create], count[Update], count[Delete], p.Unchanged)
	}
	return d.w.Flush()
}

// keysBelowTitle returns the keys of a new object, except its ID and the keys that its title already shows.
func keysBelowTitle(c Change) keys {
	ks := keysOf(c.After)
	if c.Kind == catalog.KindExclusion { // the title shows all keys except the reason
		return slices.DeleteFunc(ks, func(k key) bool { return k.name != "reason" })
	}

	for _, inTitle := range []string{"owner", "name", "type", "id", "asn", "cidr"} {
		ks.take(inTitle)
	}
	return ks
}

// field is a line of a diff. Elements of lists are identified by their content instead of their
// position: "routes[/dl/{version}].redirect_status".
type field struct {
	name, value string
	element     string // tells apart the fields of a list, which have the same name
}

// appendFields appends a field for each value in ks, which it changes. Their names start with prefix.
func appendFields(fields []field, prefix string, ks keys) []field {
	for _, k := range ks {
		name := prefix + k.name
		switch v := k.value.(type) {
		case string:
			fields = append(fields, field{name: name, value: v})
		case word:
			fields = append(fields, field{name: name, value: string(v)})
		case ranking:
			fields = append(fields, field{name: name, value: strings.Join(v, ", ")})
		case []string:
			for _, s := range v {
				fields = append(fields, field{name, s, s})
			}
		case keys:
			fields = appendFields(fields, name+".", v)
		case []keys:
			fields = appendElements(fields, prefix, k.name, v)
		}
	}
	return fields
}

// appendElements is [appendFields] for the mappings in a list.
func appendElements(fields []field, prefix, list string, elements []keys) []field {
	name := prefix + list
	seen := make(map[string]int)
	for _, element := range elements {
		id, summary := takeSummary(list, &element)
		if id == "" {
			fields = append(fields, field{name, summary, summary})
			continue
		}

		seen[id]++
		if seen[id] > 1 {
			id += " #" + strconv.Itoa(seen[id])
		}

		path := name + "[" + id + "]"
		fields = append(fields, field{name: path, value: summary})
		fields = appendFields(fields, path+".", element)
	}
	return fields
}

// takeSummary returns what identifies an element of a list, and the value of its first line. It removes
// the keys that it uses. An element without an id is shown in that one line.
func takeSummary(list string, element *keys) (id, summary string) {
	text := func(name string) string {
		value, _ := element.take(name)
		return value
	}

	switch list {
	case "routes":
		url, redirectsOrCounts := element.take("outgoing_url")
		if !redirectsOrCounts {
			url = "newest version"
		}
		return text("domain") + text("incoming_path"), cmp.Or(url, "counts requests, status 200")
	case "advisories":
		return text("id"), text("affected")
	case "withdrawn":
		return text("version"), text("reason")
	case "files":
		return strings.TrimPrefix(text("domain")+"/"+text("file_name"), "/"), text("url")
	}

	var words []string
	for _, k := range *element {
		if k.value == word("true") {
			k.value = "(" + k.name + ")"
		}
		for _, f := range appendFields(nil, "", keys{k}) {
			words = append(words, f.value)
		}
	}
	return "", strings.Join(words, " ")
}

// Line is a value that a change removes or adds.
type Line struct {
	Removed bool
	Field   string // as in a catalog file: "routes[/dl/{version}].redirect_status"
	Value   string // quoted if it has control characters
}

// Diff returns the fields that differ between two versions of an object: first in the order of the new ones, then those that
// are gone. It ignores the order of lists. Both arguments are pointers to a catalog type, or nil.
func Diff(before, after any) []Line { return diffKeys(keysOf(before), keysOf(after)) }

func diffKeys(was, is keys) (lines []Line) {
	add := func(removed bool, name, value string) {
		if strings.ContainsFunc(value, unicode.IsControl) {
			value = strconv.Quote(value)
		}
		if value != "" {
			lines = append(lines, Line{Removed: removed, Field: name, Value: value})
		}
	}

	before, after := appendFields(nil, "", was), appendFields(nil, "", is)
	old := make(map[[2]string]string, len(before))
	for _, f := range before {
		old[[2]string{f.name, f.element}] = f.value
	}

	for _, f := range after {
		id := [2]string{f.name, f.element}
		if old[id] != f.value {
			add(true, f.name, old[id])
			add(false, f.name, f.value)
		}
		delete(old, id)
	}

	for _, f := range before {
		if _, gone := old[[2]string{f.name, f.element}]; gone {
			add(true, f.name, f.value)
		}
	}
	return lines
}

// diffWriter writes the lines of a diff. The buffer keeps errors until it is flushed.
type diffWriter struct{ w *bufio.Writer }

// change writes the title of an object, and the fields that are new or differ.
func (d *diffWriter) change(c Change) {
	title := string(c.Kind) + " " + c.Name
	switch c.Action {
	case Create:
		d.line('+', title)
		d.fields(diffKeys(nil, keysBelowTitle(c)))
	case Delete:
		d.line('-', title)
	case Update:
		lines := Diff(c.Before, c.After)
		if len(lines) == 0 {
			const name = "order of routes, domains or files"
			lines = []Line{{Removed: true, Field: name, Value: "previous order"}, {Field: name, Value: "order in the file"}}
		}

		d.line('~', title)
		d.fields(lines)
	}
}

// fields writes the lines below a title, and shortens their values.
func (d *diffWriter) fields(lines []Line) {
	const most = 160
	for _, l := range lines {
		if utf8.RuneCountInString(l.Value) > most {
			l.Value = string([]rune(l.Value)[:most]) + "…"
		}

		sign := byte('+')
		if l.Removed {
			sign = '-'
		}
		d.line(sign, "  "+l.Field+": "+l.Value)
	}
}

func (d *diffWriter) line(sign byte, text string) { fmt.Fprintf(d.w, "%c %s\n", sign, text) }
