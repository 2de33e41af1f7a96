package engines

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// NamesDir is the folder of the table of names in an archive.
const NamesDir = "_names/"

// subjectColumns are the event columns that identify the owner, and the package or pixel.
var subjectColumns = []string{"owner", "package_id", "package", "pixel_id", "pixel"}

// renamedColumns are the subjectColumns that a rename or a transfer changes.
var renamedColumns = []string{"owner", "package", "pixel"}

// The table of names has a row for each combination of subjectColumns in the events. Its columns have prefixes, so that no
// name is ambiguous in a join.
const (
	recordedPrefix = "recorded_" // a missing value is "", never NULL
	currentPrefix  = "current_"
)

// NameColumns returns the columns of the table of names. All are strings.
func NameColumns() []string {
	return slices.Concat(
		slicesx.Map(subjectColumns, func(name string) string { return recordedPrefix + name }),
		slicesx.Map(renamedColumns, func(name string) string { return currentPrefix + name }))
}

// NameRows returns the rows of the table of names, in a fixed order. The argument maps each subject as it was
// recorded to its current names.
func NameRows(today map[report.Subject]report.Subject) (rows []map[string]string) {
	byIDs := func(a, b report.Subject) int {
		return cmp.Or(cmp.Compare(a.PackageID, b.PackageID), cmp.Compare(a.PixelID, b.PixelID),
			cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Package, b.Package), cmp.Compare(a.Pixel, b.Pixel))
	}

	for _, was := range slices.SortedFunc(maps.Keys(today), byIDs) {
		row := map[string]string{}
		for i, value := range []string{was.Owner, was.PackageID, was.Package, was.PixelID, was.Pixel} {
			row[recordedPrefix+subjectColumns[i]] = value
		}

		is := today[was]
		for i, value := range []string{is.Owner, is.Package, is.Pixel} {
			if value != "" {
				row[currentPrefix+renamedColumns[i]] = value
			}
		}
		rows = append(rows, row)
	}
	return rows
}
