package event

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// RowPrefix is the prefix of the unique ID of an event that was imported from a table, such as an export. The row's id follows
// it.
const RowPrefix = "export:"

// Subject returns the ID that determines the event's current owner: the package ID, or else the pixel ID.
func (e *Event) Subject() string { return cmp.Or(e.PackageID, e.PixelID) }

// LineID returns a unique ID for an imported line that doesn't specify one. series is a UUID, and line is the line number.
func LineID(series string, line int64) string { return series + ":" + strconv.FormatInt(line, 10) }

// SplitLineID is the reverse of [LineID]. For other unique IDs, it returns "" and 0.
func SplitLineID(uniqueID string) (series string, line int64) {
	const uuidLength = 36
	series, number, _ := strings.Cut(uniqueID, ":")
	if len(series) != uuidLength {
		return "", 0
	}

	line, err := strconv.ParseInt(number, 10, 64)
	if err != nil || line <= 0 {
		return "", 0
	}
	return series, line
}

// An event can belong to several imports: a log is imported, its rows are exported, and another cluster imports the export. Users
// of that cluster may want to undo either import. So [Event.ImportID] is a list of IDs, separated by spaces, oldest first.

// maxImports limits the number of IDs in [Event.ImportID].
const maxImports = 8

// AddImport appends an ID to a list of imports. If the list gets too long, it keeps the first ID and the newest ones.
func AddImport(list, id string) string {
	if list == "" {
		return id
	}

	ids := append(strings.Fields(list), id)
	if len(ids) > maxImports {
		ids = slices.Delete(ids, 1, 1+len(ids)-maxImports)
	}
	return strings.Join(ids, " ")
}

// HasImport reports whether a list of import IDs contains id.
func HasImport(list, id string) bool {
	for listed := range strings.FieldsSeq(list) {
		if listed == id {
			return true
		}
	}
	return false
}

// Reimported reports whether a list of imports contains several IDs, which means that the event was imported, exported
// and imported again.
func Reimported(list string) bool { return strings.Contains(list, " ") }
