package table

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

const (
	maxNearest  = 3  // suggestions of each kind
	maxCompared = 16 // segments of a path
)

// Nearest returns the visible rules that somebody may have meant by a request that nothing matches, the most similar first. For a
// repository these are images and collections, and otherwise routes and Python projects.
func (h *Host) Nearest(c Choice, viewer Viewer) []Candidate {
	asked := segmentsOf(cmp.Or(c.Image, c.Path))
	distances := map[*Rule]float64{}
	found := candidates{}
	for _, r := range h.Rules() {
		isImage := r.Kind == ImageRule || r.Kind == CollectionRule
		if isImage != (c.Image != "") || !viewer.Sees(r.Owner(), r.Package) {
			continue
		}

		found.add(r, false, nil)
		pattern, _, _ := strings.Cut(found[len(found)-1].Pattern, "?")
		if r.Kind == RegexpRule {
			pattern = r.pattern.beginning() + "*"
		}
		distances[r] = pathDistance(asked, segmentsOf(pattern))
	}

	slices.SortStableFunc(found, func(a, b Candidate) int { return cmp.Compare(distances[a.rule], distances[b.rule]) })
	found = found[:min(len(found), maxNearest)]
	for i := range found {
		found[i].Why = "It does not match."
	}
	return found
}

func segmentsOf(path string) []string {
	segments := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	return segments[:min(len(segments), maxCompared)]
}

// pathDistance returns how many segments of a path must be added, removed or changed so that it fits a pattern. A misspelled
// segment counts as a fraction.
func pathDistance(path, pattern []string) float64 {
	// row[n] is the distance between the first n segments of the path and the part of the pattern that has been read.
	row := make([]float64, len(path)+1)
	for n := range row {
		row[n] = float64(n)
	}

	for _, part := range pattern {
		before := slices.Clone(row)

		missing := otherWord // the cost if the path lacks this part
		if variablePart.MatchString(part) {
			missing = 1
		}
		row[0] += missing

		extra := 1.0 // the cost of one more segment in the path
		if strings.HasSuffix(part, "*") || strings.Contains(part, "{+") {
			extra = 0
		}
		for n, segment := range path {
			row[n+1] = min(before[n]+segmentDistance(segment, part), before[n+1]+missing, row[n]+extra)
		}
	}
	return row[len(path)]
}

var variablePart = regexp.MustCompile(`\{[^}]*\}?|\*`)

// segmentDistance returns how far a segment is from a pattern's segment.
func segmentDistance(segment, pattern string) float64 {
	// A variable fits anything, so only the text around it is compared. A small cost keeps literal patterns ahead.
	const variableCost = 0.1
	literals := variablePart.Split(pattern, -1)
	if len(literals) == 1 {
		return wordDistance(segment, pattern)
	}

	prefix, suffix := literals[0], literals[len(literals)-1]
	ends := segment
	if len(segment) > len(prefix)+len(suffix) {
		ends = segment[:len(prefix)] + segment[len(segment)-len(suffix):]
	}
	return max(variableCost, wordDistance(ends, prefix+suffix))
}

// otherWord is the distance of a word that is missing or different. It is above 1, because a forgotten variable is likelier.
const otherWord = 1.5

// wordDistance returns the share of misspelled characters, or [otherWord].
func wordDistance(a, b string) float64 {
	const maxMisspelling = 0.5
	if share := misspelling(a, b); share <= maxMisspelling {
		return share
	}
	return otherWord
}

// misspelling returns the share of characters in which two words differ, from 0 to 1.
func misspelling(a, b string) float64 {
	longest := max(len(a), len(b), 1)
	return float64(syntax.EditDistance(strings.ToLower(a), strings.ToLower(b), longest)) / float64(longest)
}

// NearestHosts returns the visible hosts that somebody may have meant by a request that nothing serves. Those that serve the
// requested path or image come first, and then those with a similar name.
func (t *Table) NearestHosts(name string, c Choice, viewer Viewer) []string {
	const maxMisspelling = 0.25
	asked := t.Host(name)

	var serving, similar []string
	var m Match
	for _, h := range t.Hosts() {
		if h.owner == "" || h == asked || t.Host(h.name) != h {
			continue
		}

		isSimilar := asked == nil && misspelling(name, h.name) <= maxMisspelling
		isOfSameOwner := asked != nil && asked.owner == h.owner
		if !isSimilar && !isOfSameOwner {
			continue
		}

		switch r := h.specificRule(c, &m); {
		case r != nil && viewer.Sees(r.Owner(), r.Package):
			serving = append(serving, h.name)
		case isSimilar && viewer.Sees(h.owner, nil):
			similar = append(similar, h.name)
		}
	}

	byName := func(a, b string) int {
		return cmp.Or(cmp.Compare(misspelling(name, a), misspelling(name, b)), cmp.Compare(a, b))
	}
	slices.SortFunc(serving, byName)
	slices.SortFunc(similar, byName)
	all := append(serving, similar...)
	return all[:min(len(all), maxNearest)]
}

// specificRule returns the host's rule for a request, or nil. It ignores a catch-all for every path, which shows nothing.
func (h *Host) specificRule(c Choice, m *Match) *Rule {
	switch {
	case c.Image != "":
		return h.Image(c.Image)
	case h.ServesIndex(c.Path, nil):
		return h.Python(projectIn(c.Path))
	case h.Match(c.Path, c.Query, m) && m.Rule.Route.IncomingPath != "/*":
		return m.Rule
	}
	return nil
}
