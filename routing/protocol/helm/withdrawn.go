package helm

import (
	"bytes"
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
	var root yaml.Node
	if yaml.Unmarshal(x.text, &root) != nil || len(root.Content) == 0 {
		return x
	}

	isWithdrawn := func(chart *yaml.Node) bool {
		version := valueOf(chart, "version").Value
		release, _, _ := strings.Cut(version, "+")
		return versioning.Withdrawal(p, version) != nil || versioning.Withdrawal(p, release) != nil
	}

	changed := false
	for _, charts := range valueOf(root.Content[0], "entries").Content {
		if charts.Kind == yaml.SequenceNode && slices.ContainsFunc(charts.Content, isWithdrawn) {
			charts.Content, changed = slices.DeleteFunc(charts.Content, isWithdrawn), true
		}
	}
	if !changed {
		return x
	}

	// A removed chart may define a YAML anchor that other charts refer to. Decoding to plain values before encoding expands these
	// references.
	var values any
	var body bytes.Buffer
	encoder := yaml.NewEncoder(&body)
	encoder.SetIndent(2)
	if keepTexts(&root); root.Decode(&values) != nil || encoder.Encode(values) != nil {
		return x
	}
	return &Index{Body: body.Bytes(), ETag: etagOf(body.Bytes()), charts: x.charts, root: x.root}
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
