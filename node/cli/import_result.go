package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing"
)

// readImport returns the state in a response. If the node has refused the import, the error is an [*importRefusal].
func readImport(resp *http.Response) (i wire.Import, err error) {
	data, err := io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	if err != nil {
		return i, err
	}
	if json.Unmarshal(data, &i) == nil && (i.ID != "" || i.Summary != nil) {
		return i, nil
	}

	var e api.Error
	_ = json.Unmarshal(data, &e) // a proxy may have answered
	switch {
	case e.Code == "unsupported-media-type":
		e.Message = otherVersion("the node doesn't accept " + wire.ImportMedia).Error()
	case e.Message == "":
		e.Message = fmt.Sprintf("the node answered %s: %s", resp.Status, strings.TrimSpace(string(data)))
	}

	isBusy := e.Code == "too-many-active-imports" || e.Code == "already-running" || resp.StatusCode == http.StatusTooManyRequests
	brokeOff := e.Code == "incomplete-body"
	return i, &importRefusal{code: e.Code, message: e.Message, temporary: isBusy || brokeOff || resp.StatusCode >= http.StatusInternalServerError}
}

// importRefusal is why a node hasn't begun an import.
type importRefusal struct {
	code      string // of the API, if the node has sent one
	message   string
	temporary bool
}

func (r *importRefusal) Error() string { return r.message }

// printImport prints the result of an import.
func (c *importCommand) printImport(env *environment, i wire.Import) error {
	if c.Output != "table" {
		return c.encode(env.stdout, i)
	}

	events := count(int(i.Imported), "event")
	if c.DryRun {
		fmt.Fprintf(env.stdout, "dry run: %s would be imported, %d failed\n", events, i.Failed)
	} else {
		fmt.Fprintf(env.stdout, "import %s: %s, %s imported, %d failed\n", i.ID, i.Status, events, i.Failed)
	}

	storedEvents := i.Status == imports.Done && i.Imported > 0 && !c.DryRun
	if storedEvents && !i.Reported && !c.Follow {
		fmt.Fprintln(env.stderr, "the events are stored; reports will include them when the analytics nodes have caught up (see tallygate status)")
	}
	if i.Status == imports.Done && i.Total == 0 {
		fmt.Fprintln(env.stderr, "the file contains no new events")
	}
	for _, l := range slices.Concat(i.Errors, i.Warnings) {
		printImportLog(env.stderr, l)
	}

	if i.Summary != nil && i.Status == imports.Done {
		printSummary(env.stdout, i.Summary)
	}
	printMissing(env.stderr, i.Missing)

	var known, repeated int64
	if i.Summary != nil {
		known, repeated = i.Summary.Known, i.Summary.LeftOut[imports.Repeated]
	}
	if i.AccessLog && repeated > 0 {
		fmt.Fprintln(env.stdout, "equal lines of several servers all count only if each log is imported with its own --server")
	}

	switch {
	case known > 0:
		fmt.Fprintf(env.stdout, "already stored: %s; these are included above, and count once in reports\n", count(int(known), "event"))
	case i.AccessLog && i.Imported > 0:
		fmt.Fprintln(env.stdout, "lines that were imported before are included above, and count once in reports")
	}

	if i.RecordedAs != "" && i.Imported > known+repeated {
		what := "it"
		if i.AccessLog || known > 0 {
			what = "the new lines"
		}
		fmt.Fprintf(env.stdout, "to undo %s: tallygate create exclusion %s import=%s\n", what, c.Owner, i.ID)
	}
	return nil
}

func printImportLog(w io.Writer, l imports.Log) {
	switch {
	case l.File != "":
		fmt.Fprintf(w, "%s, line %d: %s\n", l.File, l.Line, l.Message)
	case l.Line > 0:
		fmt.Fprintf(w, "line %d: %s\n", l.Line, l.Message)
	default:
		fmt.Fprintln(w, l.Message)
	}
}

// printSummary prints what the lines of an import count as.
func printSummary(w io.Writer, s *imports.Summary) {
	if !s.From.IsZero() {
		counted := count(int(s.Downloads), "download")
		if s.Others > 0 {
			counted += " and " + count(int(s.Others), "other event")
		}
		fmt.Fprintf(w, "%s, from %s to %s\n", counted, s.From.UTC().Format(time.DateOnly), s.To.UTC().Format(time.DateOnly))
		printCounts(w, "", s.Packages, func(name string) string { return name })
	}

	printCounts(w, "counted, but the transfer looks broken off:\n", s.BrokenOff, func(name string) string { return name })
	printCounts(w, "recorded, but not counted:\n", s.Uncounted, func(reason string) string { return display.Name("uncounted", reason) })
	printCounts(w, "left out:\n", s.LeftOut, describeLeftOut)
	if s.TakenOver > 0 {
		fmt.Fprintf(w, "back from undone imports: %s, included above\n", count(int(s.TakenOver), "event"))
	}

	if len(s.Unmatched) > 0 {
		fmt.Fprintln(w, "the most frequent paths without a route:")
	}
	for _, row := range s.Unmatched {
		fmt.Fprintf(w, "%9d  %s%s\n", row.Count, row.Host, printable(row.Path))
	}
}

// printMissing prints the packages and pixels that an import hasn't found. The quotes show stray spaces.
func printMissing(w io.Writer, m wire.Missing) {
	list := func(heading string, names []string) {
		if len(names) > 0 {
			fmt.Fprintln(w, heading, strings.Join(slicesx.Map(names, strconv.Quote), ", "))
		}
	}

	list("missing packages:", m.Packages)
	list("missing pixels:", m.Pixels)
	if m.More {
		fmt.Fprintln(w, "more are missing; they are listed when these exist")
	}
}

// printable escapes unprintable characters in a path, because any client can get an arbitrary path into a log.
func printable(path string) string { return strings.Trim(fmt.Sprintf("%q", path), `"`) }

// maxCounts is the number of rows in a list of the summary.
const maxCounts = 20

// printCounts prints a list, the largest count first.
func printCounts(w io.Writer, heading string, counts map[string]int64, label func(string) string) {
	if len(counts) > 0 {
		fmt.Fprint(w, heading)
	}

	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
	var rest int64
	for n, name := range names {
		if n < maxCounts {
			fmt.Fprintf(w, "%9d  %s\n", counts[name], label(name))
		} else {
			rest += counts[name]
		}
	}
	if rest > 0 {
		fmt.Fprintf(w, "%9d  (%d more)\n", rest, len(names)-maxCounts)
	}
}

var leftOutTexts = map[string]string{
	routing.OtherHost:  "for another host; if it had your files, use --domain or --package",
	routing.NoRoute:    "no route matches",
	routing.Ambiguous:  "routes of several packages match, and the log has no host; use --domain or --package",
	routing.Redirected: "redirected, probably to the same server; if it was to the files on another, use --redirects all",
	routing.OptedOut:   "the client asked not to be tracked",
	routing.NoEvent:    "nothing to record, such as a registry's login, or events in a request's body",
	imports.Repeated:   "the same line or ID occurs earlier, and counts once",
	imports.Served:     "the gateway has answered and recorded them itself",
	wire.NoRequest:     "not a request",
	wire.Expired:       "older than --retention or in a sealed month, and the totals of the day are final",
}

func describeLeftOut(reason string) string {
	return cmp.Or(leftOutTexts[reason], strings.ReplaceAll(reason, "-", " ")) // such as status-404
}

// failureOf returns the error of the command for an import that has ended, or nil. status is the HTTP status code
// of the response.
func failureOf(i wire.Import, status int) error {
	has := func(kind string) bool {
		return slices.ContainsFunc(i.Errors, func(l imports.Log) bool { return l.Type == kind })
	}
	failed := count(int(i.Failed), "line") + " could not be imported; "
	requests := i.Total
	if i.Summary != nil {
		requests -= i.Summary.LeftOut[wire.NoRequest]
	}

	switch {
	case i.Status != imports.Done && status == http.StatusBadRequest:
		return errors.New("the file is incomplete or damaged; correct the line above or check the file with gzip -t, and " + resume)
	case i.Status != imports.Done:
		return errors.New("the import did not finish: " + resume)
	case has(imports.DamagedFile):
		return errors.New("a file is incomplete or damaged; check it, for example with gzip -t, and " + resume)
	case i.AccessLog && i.Failed > requests/2:
		return errors.New(failed + "unless the errors above name another remedy, describe their format with --log-format or --fields; " +
			"then run the command again")
	case i.AccessLog: // most logs have a few lines that were cut off
		return nil
	case has(imports.ArtifactNotFound):
		return errors.New(failed + "create the missing packages or pixels and run the same command again: no event is counted twice")
	case len(i.Errors) > 0:
		return errors.New(failed + "correct them and import only those lines")
	}
	return nil
}
