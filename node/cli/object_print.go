package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// print writes an object or a list of objects.
func (o output) print(w io.Writer, k *objectKind, value any) error {
	if value == nil && o.Output == "table" {
		return nil
	}

	items, isList := value.([]any)
	if o.Output != "table" && !isList {
		return o.encode(w, value)
	}
	if !isList {
		items = []any{value}
	}

	columns, title := k.columns, columnTitle
	if o.forPeople(w) {
		columns, title = k.terminalColumns(items, isList), terminalTitle
	}
	return list(o, w, items, slicesx.Join(columns, ",", title), func(item any) []any {
		return slicesx.Map(columns, func(c string) any { return tableCell(item, c) })
	})
}

// forPeople reports whether the output is a table on a terminal.
func (o output) forPeople(w io.Writer) bool { return o.Output == "table" && isTerminal(w) }

// terminalColumns returns the columns for people. It leaves out those that are empty in all rows.
func (k *objectKind) terminalColumns(items []any, isList bool) []string {
	columns := strings.Fields(k.brief)
	if len(columns) == 0 {
		columns = slices.Clone(k.columns)
	}

	// A single object has room for the rest. That includes the ID of a pixel, which is part of its URL.
	for _, column := range k.columns {
		wanted := !isList
		if column == "id" {
			wanted = k.name != "" && (!isList || !k.namesAreUnique(items))
		}
		if wanted && !slices.Contains(columns, column) {
			columns = append(columns, column)
		}
	}

	if len(items) == 0 {
		return columns
	}
	return slices.DeleteFunc(columns, func(column string) bool {
		return !slices.ContainsFunc(items, func(item any) bool { return !isEmptyCell(cell(item, column)) })
	})
}

// namesAreUnique reports whether commands can select each of the objects by its name.
func (k *objectKind) namesAreUnique(items []any) bool {
	seen := map[string]bool{}
	for _, item := range items {
		name := cell(item, k.name)
		if isEmptyCell(name) || seen[name] {
			return false
		}
		seen[name] = true
	}
	return true
}

// columnTitle returns the title of a field's column.
func columnTitle(column string) string {
	return strings.ToUpper(strings.NewReplacer("_", " ", ".", " ").Replace(column))
}

// shortTitles replace the titles that are much wider than their columns.
var shortTitles = map[string]string{"events_successfully_imported": "imported", "events_failed_to_import": "failed", "package.name": "package"}

// terminalTitle is like [columnTitle], but for people.
func terminalTitle(column string) string {
	return columnTitle(cmp.Or(shortTitles[column], strings.TrimSuffix(column, "_at")))
}

// tableCell is like [cell], but marks times. The bounds of an exclusion aren't marked, because they have to be exact.
func tableCell(item any, column string) any {
	text := cell(item, column)
	isTime := strings.HasSuffix(column, "_at") || column == "time" || column == "waits_until"
	if at, err := time.Parse(time.RFC3339, text); isTime && err == nil {
		return timeCell{at, text}
	}
	return text
}

// printPackages lists an owner's packages for people, each with its first address.
func (c *getCommand) printPackages(ctx context.Context, w io.Writer, t target, query url.Values) error {
	overview, err := c.list(ctx, t.path+"/overview", query)
	if err != nil {
		return t.missed(err)
	}

	packages := []any{}
	for _, item := range overview {
		entry, _ := item.(map[string]any)
		fields, ok := entry["package"].(map[string]any)
		if !ok {
			return errors.New("invalid response from the node: an entry of the list has no package")
		}

		if addresses, _ := entry["addresses"].([]any); len(addresses) > 0 {
			fields["address"] = addresses[0]
		}
		packages = append(packages, fields)
	}
	return c.print(w, t.kind, packages)
}

// cell returns the text of a field. Dots separate nested fields, as in "package.name".
func cell(item any, column string) string {
	for name := range strings.SplitSeq(column, ".") {
		m, _ := item.(map[string]any)
		item = m[name]
	}

	switch v := item.(type) {
	case nil:
		return "-"
	case string:
		return oneLine(v)
	case float64:
		return fmt.Sprintf("%.0f", v)
	case map[string]any: // an actor; requests through the socket have only a kind
		if v["name"] != nil {
			return cell(v, "name")
		}
		return cell(v, "kind")
	}
	return fmt.Sprint(item)
}
