package cli

import (
	"fmt"
	"io"
	"strings"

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

	titles := strings.ToUpper(strings.NewReplacer("_", " ", ".", " ").Replace(strings.Join(k.columns, ",")))
	return list(o, w, items, titles, func(item any) []any {
		return slicesx.Map(k.columns, func(c string) any { return cell(item, c) })
	})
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
