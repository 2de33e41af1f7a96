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

// Tallygate's exports as Parquet and JSON lines, the SQL view "events" and the archive's files record how each request was
// classified. An import keeps this classification. It can't classify the request again, because the method, the headers and the
// address are gone.

// lacksOwnColumns is the warning for a table of events that doesn't contain Tallygate's own columns.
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

// findOwnColumns adds Tallygate's own columns to those that were found, if the table is one of its exports. In other tables, a
// column such as client may contain an IP address.
func findOwnColumns(header []string, found map[string]int) (own bool) {
	index := func(name string) int {
		return slices.IndexFunc(header, func(h string) bool { return text.Letters(h) == text.Letters(name) })
	}
	if index("counted") < 0 && index("uncounted") < 0 {
		return false
	}

	// In the SQL view "events" and in the archive, package and pixel are names, and the IDs have columns of their own.
	names := append(slicesx.Map(event.Columns, (*event.Column).ExportName), "package_id", "pixel_id", "uncounted_if_included")
	for _, name := range names {
		_, isFound := found[name]
		if i := index(name); i >= 0 && !isFound {
			found[name] = i
		}
	}
	return true
}

// confidenceWords maps the numbers that exports write for a confidence back to the stored words.
var confidenceWords = map[string]string{"0.9": "high", "0.6": "medium", "0.3": "low"}

// keepOwnColumns overwrites an event's derived fields with the values of Tallygate's own columns in the current row.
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
		set := r.variables() // only the row's variables; none are derived from the User-Agent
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

// keepIdentity copies the unique ID and the import IDs of the current row to an event. The unique ID lets a later import of the
// original file recognize the event. The import IDs keep an undo of the original import in effect.
func (r *rows) keepIdentity(e *event.Event) {
	e.UniqueID = cmp.Or(event.Cut(r.get("unique_id"), event.MaxString), e.UniqueID)
	for id := range strings.FieldsSeq(r.get("import_id")) {
		if uuid.Validate(id) == nil {
			e.ImportID = event.AddImport(e.ImportID, id)
		}
	}
}

// keepCounting restores from the current row whether an event counts. It generally disregards exclusions, because the store
// applies them again. An exclusion is final if it was by IP address, or if the file doesn't state its kind.
func (r *rows) keepCounting(e *event.Event, derivedReason string) {
	switch kind := r.get("exclusion"); kind {
	case event.ByQuery, event.ByImport, event.ByCIDR:
		e.Exclusion = kind
	}

	// A pull counts only once. Its later requests stay uncounted, whether or not the file contains its first request.
	counted, err := strconv.ParseBool(r.get("counted"))
	uncounted := err == nil && !counted
	switch {
	case e.Exclusion == event.ByImport && e.ImportID == "": // without an import ID, no undo could match the event again
		e.Uncounted = event.Excluded
	case e.Exclusion != "" && r.has("uncounted_if_included"):
		e.Uncounted = event.Cut(r.get("uncounted_if_included"), variables.MaxValue)
	case uncounted && r.get("countable") == "true": // this is how the archive marks a further request of a pull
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
