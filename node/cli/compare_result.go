package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/tools/compare"
)

// printComparison writes a report for people.
func printComparison(w io.Writer, report *compare.Report) error {
	var b strings.Builder
	for _, route := range report.Routes {
		title := route.Domain + " " + cmp.Or(route.Route, "without a route")
		if route.Package != "" {
			title += " (" + route.Owner + "/" + route.Package + ")"
		}
		if route.Owner == "" {
			title = route.Domain + ", which is not one of your domains"
		}

		title += ": " + text.Count(route.Requests, "request", "requests")
		if route.Counting != "" {
			title += "; counted: " + route.Counting
		}
		printResults(&b, title, route.Results)
	}
	if len(report.LeftOut) > 0 {
		printResults(&b, "Other requests", report.LeftOut)
	}

	if report.Unreadable > 0 {
		fmt.Fprintf(&b, "%s can't be read, such as %s\n", text.Count(report.Unreadable, "line", "lines"), oneLine(report.FirstUnreadable))
	}
	if report.WithoutCount > 0 {
		rows := text.Count(report.WithoutCount, "row was counted as one request", "rows were counted as one request each")
		fmt.Fprintf(&b, "%s: %s\n", rows, oneLine(report.WhyWithoutCount))
	}
	fmt.Fprintf(&b, "%s: %d the same, %d different, %d not compared\n",
		text.Count(report.Requests, "request", "requests"), report.Same, report.Different, report.NotCompared)

	_, err := io.WriteString(w, b.String())
	return err
}

func printResults(b *strings.Builder, title string, results []*compare.Result) {
	fmt.Fprintln(b, oneLine(title))
	for _, result := range results {
		mark, label := "✓", string(result.Verdict)
		switch result.Class {
		case compare.ClassDifferent:
			mark = "✗"
		case compare.ClassNotCompared:
			mark, label = "·", "not compared: "+label
		case compare.ClassSame:
		}
		fmt.Fprintf(b, "  %s %d %s\n", mark, result.Requests, label)
		if result.Note != "" {
			fmt.Fprintf(b, "    %s\n", result.Note)
		}

		unlisted := result.Requests
		for _, example := range result.Examples {
			printExample(b, example, result.Verdict)
			unlisted -= example.Requests
		}
		if result.Class == compare.ClassDifferent && unlisted > 0 {
			fmt.Fprintf(b, "      and %s; --examples 0 lists all\n", text.Count(unlisted, "more request", "more requests"))
		}
	}
	fmt.Fprintln(b)
}

func printExample(b *strings.Builder, e *compare.Example, verdict compare.Verdict) {
	fmt.Fprintf(b, "      %s %s\n", oneLine(e.Method), oneLine(e.URL))
	if verdict == compare.Same {
		return
	}

	if e.Was != nil {
		fmt.Fprintf(b, "        was %s\n", oneLine(e.Was.String()))
	}
	printEnd(b, e.WasEnd)
	if e.Is != nil {
		fmt.Fprintf(b, "        is  %s\n", oneLine(e.Is.String()))
	}
	printEnd(b, e.IsEnd)
	if e.Was != nil && e.UserAgent != defaultUserAgent {
		fmt.Fprintf(b, "        for %s\n", oneLine(text.Clip(e.UserAgent, 120)))
	}
}

func printEnd(b *strings.Builder, end *compare.End) {
	if end != nil {
		fmt.Fprintf(b, "            then %s\n", oneLine(end.String()))
	}
}
