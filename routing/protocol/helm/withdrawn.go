package helm

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// filtered is an index without the withdrawn versions of a package.
type filtered struct {
	versions string // the withdrawn versions, separated by spaces
	index    *Index
}

// Without returns the index without the charts of a package's withdrawn versions, because Helm installs the highest version that
// the index lists. p may be nil. If no chart is withdrawn, or the index can't be parsed, it returns x.
func (x *Index) Without(p *catalog.Package) *Index {
	if p == nil || !p.HasWithdrawals() {
		return x
	}

	var versions strings.Builder
	for _, w := range p.Withdrawn {
		if w.UndoneAt.IsZero() {
			versions.WriteString(w.Version + " ")
		}
	}

	// The lock lets one request parse a large index while the others wait.
	x.filtering.Lock()
	defer x.filtering.Unlock()
	if x.filtered.versions != versions.String() {
		x.filtered = filtered{versions.String(), x.filter(p)}
	}
	return x.filtered.index
}

func (x *Index) filter(p *catalog.Package) *Index {
	known := map[string]bool{} // the charts of a repository often have the same versions
	isWithdrawn := func(version string) bool {
		is, ok := known[version]
		if !ok {
			release, _, _ := strings.Cut(version, "+")
			is = versioning.Withdrawal(p, version) != nil || versioning.Withdrawal(p, release) != nil
			known[version] = is
		}
		return is
	}

	// The forms that Helm writes need no tree of the whole index.
	without := withoutLines
	if isJSON(x.text) {
		without = withoutObjects
	}
	body, ok := without(x.text, isWithdrawn)
	if !ok {
		body = withoutNodes(x.text, isWithdrawn)
	}

	if body == nil {
		return x
	}
	return &Index{Body: body, ETag: etagOf(body), charts: x.charts, root: x.root}
}

// chartLines are the lines of one version of a chart.
type chartLines struct {
	start, end int // offsets in the index
	column     int // of the keys
	version    string
}

var (
	plainVersion = regexp.MustCompile(`^version: +["']?([\w.+-]+)["']?\s*$`)
	plainName    = regexp.MustCompile(`^[^\s#]+:\s*(?:\[\]\s*)?$`)
	knownTopKey  = regexp.MustCompile(`^(?:---|(?:apiVersion|entries|generated|publicKeys|serverInfo|annotations):)(?:\s|$)`)
	anchor       = regexp.MustCompile(`[\s\[{,]&[\w-]+\s`)
)

// chartsOf returns the charts of an index, or false unless all are written in plain block style.
func chartsOf(index []byte) (charts []chartLines, ok bool) {
	offset, inChart := 0, false
	for l := range linesOf(index) {
		switch l.role {
		case chartStart:
			charts, inChart = append(charts, chartLines{start: offset, column: l.column}), true
		case chartKey, chartValue:
			if !inChart {
				return nil, false
			}
		case between:
			if !plainName.Match(l.content) {
				return nil, false
			}
			inChart = false
		case topKey:
			if !knownTopKey.Match(l.content) { // it may be the rest of a quoted text
				return nil, false
			}
			inChart = false
		case outside:
			inChart = false
		case blank:
		}

		if offset += len(l.text); !inChart {
			continue
		}
		chart := &charts[len(charts)-1]
		chart.end = offset
		if l.role != chartValue && bytes.HasPrefix(l.content, []byte("version:")) {
			if m := plainVersion.FindSubmatch(l.content); m != nil {
				chart.version = string(m[1])
			}
		}
	}

	lacksVersion := func(c chartLines) bool { return c.version == "" }
	return charts, len(charts) > 0 && !slices.ContainsFunc(charts, lacksVersion)
}

// withoutLines returns an index in YAML without the lines of withdrawn charts, or nil if it has none. It reports false if the
// lines don't tell, or if other charts may refer to them.
func withoutLines(index []byte, isWithdrawn func(version string) bool) (body []byte, ok bool) {
	charts, ok := chartsOf(index)
	if !ok || !slices.ContainsFunc(charts, func(c chartLines) bool { return isWithdrawn(c.version) }) {
		return nil, ok
	}

	body = make([]byte, 0, len(index))
	copied, isListEmpty := 0, false
	for i, c := range charts {
		startsList := i == 0 || charts[i-1].end != c.start
		endsList := i == len(charts)-1 || charts[i+1].start != c.end
		if isListEmpty = (startsList || isListEmpty) && isWithdrawn(c.version); !isWithdrawn(c.version) {
			continue
		}
		if anchor.Match(index[c.start:c.end]) {
			return nil, false
		}

		body, copied = append(body, index[copied:c.start]...), c.end
		if endsList && isListEmpty {
			body = append(body, strings.Repeat(" ", c.column)+"[]\n"...)
		}
	}
	return append(body, index[copied:]...), true
}

// withoutObjects is [withoutLines] for an index in JSON.
func withoutObjects(index []byte, isWithdrawn func(version string) bool) (body []byte, ok bool) {
	var file map[string]json.RawMessage
	var entries map[string][]json.RawMessage
	if json.Unmarshal(index, &file) != nil || json.Unmarshal(file["entries"], &entries) != nil {
		return nil, false
	}

	changed := false
	for name, charts := range entries {
		kept := charts[:0]
		for _, chart := range charts {
			var about struct{ Version string }
			if json.Unmarshal(chart, &about) != nil {
				return nil, false
			}
			if !isWithdrawn(about.Version) {
				kept = append(kept, chart)
			}
		}
		entries[name], changed = kept, changed || len(kept) < len(charts)
	}
	if !changed {
		return nil, true
	}

	var err error
	if file["entries"], err = json.Marshal(entries); err == nil {
		body, err = json.Marshal(file)
	}
	return body, err == nil
}

// withoutNodes is [withoutLines] for any YAML. It returns nil if the index can't be parsed.
func withoutNodes(index []byte, isWithdrawn func(version string) bool) []byte {
	var root yaml.Node
	if yaml.Unmarshal(index, &root) != nil || len(root.Content) == 0 {
		return nil
	}

	hasWithdrawnVersion := func(chart *yaml.Node) bool { return isWithdrawn(valueOf(chart, "version").Value) }
	changed := false
	for _, charts := range valueOf(root.Content[0], "entries").Content {
		if charts.Kind == yaml.SequenceNode && slices.ContainsFunc(charts.Content, hasWithdrawnVersion) {
			charts.Content, changed = slices.DeleteFunc(charts.Content, hasWithdrawnVersion), true
		}
	}
	if !changed {
		return nil
	}

	// A removed chart may define a YAML anchor that other charts refer to. Decoding to plain values before encoding expands these
	// references.
	var values any
	var body bytes.Buffer
	encoder := yaml.NewEncoder(&body)
	encoder.SetIndent(2)
	if keepTexts(&root); root.Decode(&values) != nil || encoder.Encode(values) != nil {
		return nil
	}
	return body.Bytes()
}

// keepTexts marks decimal numbers and timestamps as strings, so that a version such as 1.10 doesn't become 1.1.
func keepTexts(n *yaml.Node) {
	if n.Kind == yaml.ScalarNode && (n.Tag == "!!float" || n.Tag == "!!timestamp") {
		n.Tag = "!!str"
	}
	for _, inner := range n.Content {
		keepTexts(inner)
	}
}

// valueOf returns the value of a key in a mapping, or an empty node.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return new(yaml.Node)
}
