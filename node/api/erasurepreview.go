package api

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/routing/event/variables"
)

const (
	maxSearchedVariables = 10_000
	maxSimilarVariables  = 5
)

// ErasurePreview counts the stored events that have a variable.
type ErasurePreview struct {
	Events  int64         `json:"events" doc:"Stored events of the package or pixel that have the variable, apart from excluded ones"`
	InPages int64         `json:"in_pages" doc:"Stored events with a parameter of this name in the page, the referrer or a URL in a variable"`
	Similar []VariableUse `json:"similar" nullable:"false" doc:"Variables with similar names, which the erasure leaves. The most frequent is first"`
	Notes   []string      `json:"notes" nullable:"false" doc:"The same as sentences"`
}

// VariableUse is a variable and how often it occurs.
type VariableUse struct {
	Variable string `json:"variable"`
	Events   int64  `json:"events" doc:"Counted downloads, views and events that have it"`
}

func previewErasure(c *Call, in *struct{ Body ErasureBody }) (*output[ErasurePreview], error) {
	variable := in.Body.Variable
	e, err := newErasure(c, "", in.Body)
	if err != nil {
		return nil, err
	}
	if variable == "" {
		return nil, invalid(catalog.CodeFieldIsMissing, "variable", "variable is missing; set it to the name of a variable, such as email")
	}
	if c.api.opts.Reports == nil {
		return nil, noFigures()
	}

	ctx, cancel := context.WithTimeout(c.Context(), reportTimeout)
	defer cancel()

	// Unlike countVariables, find includes requests that don't count in the statistics.
	find := func(s report.Selection) (report.Preview, error) {
		s.Owner, s.PackageID, s.PixelID = c.owner, e.PackageID, e.PixelID
		return c.api.opts.Reports.Preview(ctx, s)
	}
	hasVariable := report.Filter{Dimension: report.Dimension("variable:" + variable), Values: []string{""}, Exclude: true}
	stored, err := find(report.Selection{Filters: []report.Filter{hasVariable}})
	if err != nil {
		return nil, c.reportError(err)
	}
	counts, err := countVariables(ctx, c.api.opts.Reports, report.Query{Owner: c.owner, PackageID: e.PackageID, PixelID: e.PixelID, From: stored.KeptFrom, Bots: true})
	if err != nil {
		return nil, c.reportError(err)
	}

	// Take the larger number: the hasVariable filter misses events in which the variable is empty, but countVariables includes them.
	out := ErasurePreview{Events: max(stored.Total().Requests, counts[variable])}

	// Reports name the members of a list's objects without their index, as they name nested values. Only the former are erased.
	isMember := func(name string) bool { return strings.HasPrefix(name, variable+".") }
	if slices.ContainsFunc(slices.Collect(maps.Keys(counts)), isMember) {
		covered, err := find(report.Selection{NamePattern: items.CoversPattern(variable)})
		if err != nil {
			return nil, c.reportError(err)
		}
		if n := covered.Total().Requests; n > out.Events {
			out.Events = n
			maps.DeleteFunc(counts, func(name string, _ int64) bool { return isMember(name) })
		}
	}
	out.Similar = similarVariables(variable, counts)

	inURLs, err := find(report.Selection{URLPattern: variables.ParameterPattern(variable)})
	if err != nil {
		return nil, c.reportError(err)
	}
	out.InPages = inURLs.Total().Requests

	object := "package"
	if e.PixelID != "" {
		object = "pixel"
	}
	out.Notes = append(out.sentences(variable, object), display.SealedErasureNotes(c.sealedMonths())...)
	return &output[ErasurePreview]{Body: out}, nil
}

// countVariables returns the number of downloads, views and events that have each variable.
func countVariables(ctx context.Context, r *report.Client, q report.Query) (map[string]int64, error) {
	counts := map[string]int64{}
	for _, q.Measure = range []report.Measure{report.Downloads, report.Views, report.Events} {
		rows, err := r.Top(ctx, q, report.ByVariable, maxSearchedVariables)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			counts[row.Key] += row.Count
		}
	}
	return counts, nil
}

// similarVariables returns the most frequent other variables that the user may have meant.
func similarVariables(variable string, counts map[string]int64) []VariableUse {
	similar := []VariableUse{}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if name != variable && namesResemble(strings.ToLower(variable), strings.ToLower(name)) {
			similar = append(similar, VariableUse{name, counts[name]})
		}
	}

	slices.SortStableFunc(similar, func(a, b VariableUse) int { return cmp.Compare(b.Events, a.Events) })
	return similar[:min(len(similar), maxSimilarVariables)]
}

// namesResemble reports whether one name contains the other, or typed is a misspelling of name or of one of its words.
func namesResemble(typed, name string) bool {
	const shortestPart = 3 // shorter ones are in too many names
	contains := func(whole, part string) bool { return len(part) >= shortestPart && strings.Contains(whole, part) }

	words := strings.FieldsFunc(name, func(r rune) bool { return strings.ContainsRune("._- ", r) })
	return contains(name, typed) || contains(typed, name) || syntax.Nearest(typed, append(words, name)) != ""
}

// sentences describes a preview. object is "package" or "pixel".
func (p ErasurePreview) sentences(variable, object string) (list []string) {
	stored := func(n int64) string { return display.Plural(n, "stored event", "stored events") }
	if p.Events > 0 {
		list = append(list, fmt.Sprintf("The variable %q is in %s of this %s.", variable, stored(p.Events), object))
	}
	if p.InPages > 0 {
		list = append(list, fmt.Sprintf("The parameter %q is in a URL of %s of this %s.", variable, stored(p.InPages), object))
	}
	if len(list) == 0 {
		list = append(list, fmt.Sprintf("No stored event of this %s has the variable %q, unless it is excluded. Check the spelling. "+
			"Erasing it anyway removes it from new events.", object, variable))
	}
	if len(p.Similar) == 0 {
		return list
	}

	var names []string
	for _, use := range p.Similar {
		names = append(names, fmt.Sprintf("%q (%s)", use.Variable, display.Plural(use.Events, "event", "events")))
	}
	return append(list, "Variables with similar names are not erased: "+strings.Join(names, ", ")+".")
}
