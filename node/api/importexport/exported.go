package importexport

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Tallygate's exports as Parquet and JSON lines, the view events and the files of the archive say what was decided
// about each request. An import keeps that, because it can't decide again: the method, the headers and the address
// are gone.

// lacksOwnColumns is the warning about other tables of events.
const lacksOwnColumns = "the file doesn't say which requests counted, and has no sender, architecture or domain: " +
	"HEAD requests and checksums in it become downloads, and its requests count twice if you also import the log that they came from. " +
	"Tallygate's exports as Parquet or JSON lines have all that"

// ownTexts are the columns that are copied to a field as they are.
var ownTexts = slices.DeleteFunc(slices.Clone(event.Columns), func(c *event.Column) bool {
	return c.Text == nil || !c.Public() || slices.Contains(interpretedTexts, c.Name)
})

// interpretedTexts are the public text columns that an import doesn't just copy.
var interpretedTexts = []string{
	"owner", "package_id", "package", "package_type", "pixel_id", "pixel", // from the catalog
	"type", "user_agent", "referer", "country", "state", "city", "network_type", // checked as in any table
	"confidence", "unique_id", // see keepOwnColumns
}

// findOwnColumns adds Tallygate's own columns to those that were found, if the table is one of its exports.
// In other tables, a column such as client may have an address.
func findOwnColumns(header []string, found map[string]int) (own bool) {
	index := func(name string) int {
		return slices.IndexFunc(header, func(h string) bool { return text.Letters(h) == text.Letters(name) })
	}
	if index("counted") < 0 && index("uncounted") < 0 {
		return false
	}

	// In the view events and in the archive, package and pixel are names, and the IDs have columns of their own.
	names := append(slicesx.Map(event.Columns, (*event.Column).ExportName), "package_id", "pixel_id", "uncounted_if_included")
	for _, name := range names {
		_, isFound := found[name]
		if i := index(name); i >= 0 && !isFound {
			found[name] = i
		}
	}
	return true
}

// confidenceWords undoes the conversion of exports.
var confidenceWords = map[string]string{"0.9": "high", "0.6": "medium", "0.3": "low"}

// keepOwnColumns replaces what was derived for an event by the values of the current row.
func (r *rows) keepOwnColumns(e *event.Event, to artifact) {
	derivedReason := e.Uncounted
	e.Uncounted = ""
	for _, c := range ownTexts {
		name := c.ExportName()
		if r.has(name) {
			*c.Text(e) = event.Cut(r.get(name), variables.MaxValue)
		}
	}

	if r.has("variables") {
		set := r.variables() // without those that follow from the User-Agent
		e.Variables = to.withoutCredentials(set.List())
	}
	if bot, err := strconv.ParseBool(r.get("bot")); err == nil {
		e.Bot = bot
	}
	if asn, err := strconv.ParseUint(r.get("asn"), 10, 32); err == nil {
		e.ASN = uint32(asn)
	}
	if status, err := strconv.ParseUint(r.get("status"), 10, 16); err == nil {
		e.Status = int(status)
	}
	if r.has("confidence") {
		confidence := event.Cut(decimalPoint(r.get("confidence")), 32)
		e.Confidence = cmp.Or(confidenceWords[confidence], confidence)
	}

	r.keepIdentity(e)
	r.keepCounting(e, derivedReason)
}

// keepIdentity gives an event the unique ID and the imports of the current row. With them, its original file is
// recognized, and an undo still applies.
func (r *rows) keepIdentity(e *event.Event) {
	e.UniqueID = cmp.Or(event.Cut(r.get("unique_id"), event.MaxString), e.UniqueID)
	if !r.lines.h.keepsRecords() {
		return
	}

	for id := range strings.FieldsSeq(r.get("import_id")) {
		if uuid.Validate(id) == nil {
			e.ImportID = event.AddImport(e.ImportID, id)
		}
	}
}

// keepCounting sets whether an event counts apart from exclusions, which the store applies again. Only those of addresses
// are final, and those in a file that doesn't name their kind.
func (r *rows) keepCounting(e *event.Event, derivedReason string) {
	switch kind := r.get("exclusion"); kind {
	case event.ByQuery, event.ByImport, event.ByCIDR:
		e.Exclusion = kind
	}

	// A further request of a pull stays uncounted, whether or not the file has the first one.
	counted, err := strconv.ParseBool(r.get("counted"))
	uncounted := err == nil && !counted
	switch {
	case e.Exclusion == event.ByImport && e.ImportID == "": // no undo could name it
		e.Uncounted = event.Excluded
	case e.Exclusion != "" && r.has("uncounted_if_included"):
		e.Uncounted = event.Cut(r.get("uncounted_if_included"), variables.MaxValue)
	case uncounted && r.get("countable") == "true": // as the archive has it
		e.Uncounted = event.SamePull
	case uncounted:
		e.Uncounted = cmp.Or(e.Uncounted, derivedReason, event.Head)
	}
	e.Countable = e.Uncounted == "" || e.Uncounted == event.Bot
}

// has reports whether the table has a column.
func (r *rows) has(name string) bool {
	_, ok := r.column[name]
	return ok
}
