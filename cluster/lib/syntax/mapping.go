package syntax

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Mapping is a mapping in a file that is read key by key. The getters report values of the
// wrong type, and then treat them as missing.
type Mapping struct {
	Node *Node
	Path string

	r      *Reader
	pairs  []pair
	known  []string // keys that were requested, to suggest one for a typo
	broken bool
}

type pair struct {
	key, value *Node
	read       bool
}

// Mapping reads a mapping. Anything else is reported, and the result is nil.
func (r *Reader) Mapping(n *Node, path string) *Mapping {
	n = Follow(n)
	if n.Kind != yaml.MappingNode {
		r.At(n, path, "expected keys and values, found "+kindOf(n), "")
		return nil
	}
	m := &Mapping{Node: n, Path: path, r: r, pairs: make([]pair, 0, len(n.Content)/2), known: make([]string, 0, 16)}
	var merged []*Node
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := Follow(n.Content[i]), n.Content[i+1]
		switch {
		case key.Kind != yaml.ScalarNode:
			m.report(key, path, "a key must be a word, found "+kindOf(key), "")
		case key.Value == "<<" && key.Style == 0:
			merged = append(merged, value)
		default:
			m.pairs = append(m.pairs, pair{key: key, value: value})
		}
	}
	m.checkTwice()
	for _, value := range merged {
		m.merge(value, 0)
	}
	return m
}

// checkTwice reports keys that appear more than once and keeps the first.
func (m *Mapping) checkTwice() {
	first := make(map[string]int, len(m.pairs))
	kept := m.pairs[:0]
	for _, p := range m.pairs {
		if line, twice := first[p.key.Value]; twice {
			m.report(p.key, m.sub(p.key.Value), fmt.Sprintf("this key is already in line %d", line), "remove one of them")
			continue
		}
		first[p.key.Value] = p.key.Line
		kept = append(kept, p)
	}
	m.pairs = kept
}

// merge adds the keys of a merge key, "<<: *defaults", unless the mapping has them itself.
// https://yaml.org/type/merge.html
func (m *Mapping) merge(n *Node, depth int) {
	n = Follow(n)
	switch {
	case depth > 8 || !m.r.withinBudget(n, m.Path):
		m.broken = true
	case n.Kind == yaml.SequenceNode:
		for _, each := range n.Content {
			m.merge(each, depth+1)
		}
	case n.Kind == yaml.MappingNode:
		var merged []*Node // nested merges are applied last, so that n's own keys take precedence
		for i := 0; i+1 < len(n.Content); i += 2 {
			key, value := Follow(n.Content[i]), n.Content[i+1]
			switch {
			case key.Kind != yaml.ScalarNode:
			case key.Value == "<<" && key.Style == 0:
				merged = append(merged, value)
			case m.find(key.Value) == nil:
				m.pairs = append(m.pairs, pair{key: key, value: value})
			}
		}
		for _, value := range merged {
			m.merge(value, depth+1)
		}
	default:
		m.report(n, m.Path, "\"<<\" merges keys and values, found "+kindOf(n), "give it an alias: \"<<: *name\"")
	}
}

func (m *Mapping) find(key string) *pair {
	for i := range m.pairs {
		if m.pairs[i].key.Value == key {
			return &m.pairs[i]
		}
	}
	return nil
}

func (m *Mapping) sub(key string) string {
	if m.Path == "" {
		return key
	}
	return m.Path + "." + key
}

func (m *Mapping) report(n *Node, path, message, fix string) {
	m.broken = true
	m.r.At(n, path, message, fix)
}

// Report adds an error at the value of a key, or at the whole mapping if the key is missing.
func (m *Mapping) Report(key, message, fix string) {
	n := m.Node
	if p := m.find(key); p != nil {
		n = Follow(p.value)
	}
	m.report(n, m.sub(key), message, fix)
}

// wrong reports a value of the wrong type and removes it, so that it isn't reported again.
func (m *Mapping) wrong(key, message, fix string) {
	m.Report(key, message, fix)
	if p := m.find(key); p != nil {
		n := Follow(p.value)
		p.value = &Node{Kind: yaml.ScalarNode, Tag: "!!null", Line: n.Line, Column: n.Column}
	}
}

// Broken reports whether the mapping has errors.
func (m *Mapping) Broken() bool { return m.broken }

// Get returns the value of a key, or nil if it doesn't exist. The key then counts as known.
func (m *Mapping) Get(key string) *Node {
	if !slices.Contains(m.known, key) {
		m.known = append(m.known, key)
	}
	p := m.find(key)
	if p == nil {
		return nil
	}
	p.read = true
	return Follow(p.value)
}

// Has reports whether the key exists, without marking it as known.
func (m *Mapping) Has(key string) bool { return m.find(key) != nil }

// IsNull reports whether a value is "~", "null" or empty.
func IsNull(n *Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// IsList reports whether a value is a list.
func IsList(n *Node) bool { return n.Kind == yaml.SequenceNode }

// Text returns the value of a key as text, or "" if it doesn't exist. It accepts numbers and words
// such as "true", so that versions need no quotes.
func (m *Mapping) Text(key string) string {
	n := m.Get(key)
	if n == nil || IsNull(n) {
		return ""
	}
	if n.Kind != yaml.ScalarNode {
		m.wrong(key, "expected text, found "+kindOf(n), quoteHint(n))
		return ""
	}
	if inTypographicQuotes(n) {
		m.wrong(key, text.Quotes, text.StraightQuotes)
		return ""
	}
	return n.Value
}

// Required is like Text, but reports a missing or empty value. fix describes what to write.
func (m *Mapping) Required(key, fix string) string {
	before := m.broken
	m.broken = false
	s := m.Text(key)
	if s == "" && !m.broken {
		if m.find(key) == nil {
			m.report(m.Node, m.sub(key), key+" is missing", fix)
		} else {
			m.Report(key, key+" is empty", fix)
		}
	}
	m.broken = m.broken || before
	return s
}

// Bool returns the value of a key as a boolean, or nil if it doesn't exist.
func (m *Mapping) Bool(key string) *bool {
	n := m.Get(key)
	if n == nil || IsNull(n) {
		return nil
	}
	if n.Kind == yaml.ScalarNode { // quoted values are accepted too
		switch v := strings.ToLower(n.Value); v {
		case "true", "false":
			is := v == "true"
			return &is
		}
	}
	m.wrong(key, "expected true or false, found "+describe(n), "")
	return nil
}

// Number returns the value of a key as an integer, or zero if it doesn't exist.
func (m *Mapping) Number(key string) int {
	n := m.Get(key)
	if n == nil || IsNull(n) {
		return 0
	}
	if n.Kind == yaml.ScalarNode {
		if v, err := strconv.Atoi(n.Value); err == nil {
			return v
		}
	}
	m.wrong(key, "expected a number, found "+describe(n), "")
	return 0
}

// List returns the elements of a key's list, with aliases resolved, or nil if it doesn't exist.
func (m *Mapping) List(key string) []*Node {
	n := m.Get(key)
	if n == nil || IsNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		fix := "put each element on its own line, starting with \"- \""
		if n.Kind == yaml.ScalarNode {
			fix = fmt.Sprintf("use [%s]", n.Value)
		}
		m.wrong(key, "expected a list, found "+kindOf(n), fix)
		return nil
	}
	out := make([]*Node, 0, len(n.Content))
	for _, element := range n.Content {
		if !m.r.withinBudget(n, m.sub(key)) {
			m.broken = true
			return nil
		}
		out = append(out, Follow(element))
	}
	return out
}

// Element returns an element of a key's list as a mapping. If it isn't one, it reports that and
// returns nil.
func (m *Mapping) Element(key string, i int) *Mapping {
	inner := m.r.Mapping(m.Get(key).Content[i], elementPath(m.sub(key), i))
	if inner == nil {
		m.broken = true
	}
	return inner
}

// Inner returns the value of a key as a mapping, or nil if it doesn't exist.
func (m *Mapping) Inner(key string) *Mapping {
	n := m.Get(key)
	if n == nil || IsNull(n) {
		return nil
	}
	inner := m.r.Mapping(n, m.sub(key))
	if inner == nil {
		m.broken = true
	}
	return inner
}

// Unknown reports a key that is probably a typo of another one.
func (m *Mapping) Unknown(key, meant string) {
	if p := m.find(key); p != nil {
		m.reportUnknown(p.key, fmt.Sprintf("did you mean %q?", meant))
	}
}

func (m *Mapping) reportUnknown(key *Node, fix string) {
	m.broken = true
	m.r.Add(&Problem{
		Line: key.Line, Column: key.Column, Path: m.sub(key.Value),
		Message: fmt.Sprintf("unknown key %q", key.Value), Fix: fix, UnknownKey: true,
	})
}

// Adopt marks the mapping as having errors if the inner mapping has errors.
func (m *Mapping) Adopt(inner *Mapping) { m.broken = m.broken || inner.broken }

// Unread returns the keys that were not read yet.
func (m *Mapping) Unread() (keys []string) {
	for _, p := range m.pairs {
		if !p.read {
			keys = append(keys, p.key.Value)
		}
	}
	return keys
}

// Texts returns the elements of a key's list as text.
func (m *Mapping) Texts(key string) []string {
	nodes := m.List(key)
	out := make([]string, 0, len(nodes))
	for i, n := range nodes {
		switch {
		case n.Kind != yaml.ScalarNode:
			m.report(n, elementPath(m.sub(key), i), "expected text, found "+kindOf(n), quoteHint(n))
		case IsNull(n) || n.Value == "":
			m.report(n, elementPath(m.sub(key), i), "is empty", "")
		case inTypographicQuotes(n):
			m.report(n, elementPath(m.sub(key), i), text.Quotes, text.StraightQuotes)
		default:
			out = append(out, n.Value)
			continue
		}
		out = append(out, "")
	}
	return out
}

// Map returns the value of a key as a mapping of text to text, with its keys in the order of the
// file.
func (m *Mapping) Map(key string) (values map[string]string, keys []*Node) {
	inner := m.Inner(key)
	if inner == nil {
		return nil, nil
	}
	values = make(map[string]string, len(inner.pairs))
	for _, p := range slices.Clone(inner.pairs) {
		values[p.key.Value] = inner.Text(p.key.Value)
		keys = append(keys, p.key)
	}
	m.broken = m.broken || inner.broken
	return values, keys
}

// Close reports keys that were not read. The parameter "instead" maps common mistakes to the correct keys.
func (m *Mapping) Close(instead map[string]string) {
	for _, p := range m.pairs {
		if p.read {
			continue
		}
		fix := ""
		if known, ok := instead[p.key.Value]; ok && slices.Contains(m.known, known) {
			fix = fmt.Sprintf("did you mean %q?", known)
		} else {
			fix = DidYouMean(p.key.Value, m.known)
		}
		m.reportUnknown(p.key, fix)
	}
}

// kindOf returns the type of a value in words.
func kindOf(n *Node) string {
	switch {
	case n.Kind == yaml.MappingNode:
		return "a mapping"
	case n.Kind == yaml.SequenceNode:
		return "a list"
	case IsNull(n):
		return "nothing"
	case n.Style == 0 && n.ShortTag() == "!!bool":
		return "true or false"
	case n.Style == 0 && (n.ShortTag() == "!!int" || n.ShortTag() == "!!float"):
		return "a number"
	}
	return "text"
}

// describe returns a scalar in quotes, or the type of other values.
func describe(n *Node) string {
	if n.Kind == yaml.ScalarNode && len(n.Value) <= 40 {
		return strconv.Quote(n.Value)
	}
	return kindOf(n)
}

// quoteHint explains an unexpected mapping or list: without quotes, YAML reads "{version}" as a
// mapping.
func quoteHint(n *Node) string {
	if n.Style&yaml.FlowStyle != 0 {
		return "quote values that start with a brace or bracket"
	}
	return ""
}
