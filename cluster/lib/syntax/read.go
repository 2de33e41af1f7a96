// Package syntax reads YAML and JSON files that people write. It keeps the position of each value,
// reports all errors at once, and reads large lists element by element.
//
// Packages document and manifest use a [Reader] to interpret the keys of their files.
package syntax

import (
	"bytes"
	"cmp"
	"errors"
	"path"
	"regexp"
	"unicode/utf8"

	// This library's nodes keep the line, column, comments and aliases, which error messages need. encoding/json and decoding
	// into structs don't provide them.
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

const whiteSpace = " \t\r\n"

// Node is a value in a file with its position.
type Node = yaml.Node

// Entry is a value below a top-level key of a document. Lists are returned element by element, so
// that only a part of a large file is in memory as nodes at any time.
type Entry struct {
	Document int    // index of the document in the file
	Key      *Node  // the top-level key
	Index    int    // of the list element; -1 if the value is not a list, or is empty
	Value    *Node  // may be an alias
	Path     string // "packages" or "packages[3]"
}

// Read calls visit for each top-level entry, in the order of the file, and reports syntax errors.
// Lists can have any length.
//
// A syntax error in one list element doesn't hide errors in others, if they have the same
// indentation.
func (r *Reader) Read(data []byte, visit func(Entry)) {
	data, err := text.Decode(data, "")
	if err != nil {
		p := &Problem{Message: err.Error()}
		if wrong, ok := errors.AsType[*text.Error](err); ok {
			p = &Problem{Line: wrong.Line, Column: wrong.Column, Message: text.Undecodable, Fix: text.SaveAsUTF8}
		}
		r.Add(p)
		return
	}
	r.text, r.budget = data, len(data)+1<<20

	visitAll := visit
	visit = func(e Entry) {
		if r.Count() < MaxCounted {
			visitAll(e)
		}
	}

	start := bytes.TrimLeft(data, whiteSpace)
	switch {
	case bytes.HasPrefix(start, []byte("{")):
		r.readBraces(data, visit)
	case startsSlashComment(start): // YAML would take it for text, and blame a later line
		line, column := position(data, len(data)-len(start))
		r.Add(&Problem{Line: line, Column: column, Message: "a comment can't start with " + string(start[:2]), Fix: useHashComments})
	default:
		r.readYAML(data, visit)
	}
}

// readBraces reads a file that starts with a brace: JSON, or YAML in flow style, which allows comments and unquoted words.
func (r *Reader) readBraces(data []byte, visit func(Entry)) {
	visited := 0
	at, err := readJSON(data, func(e Entry) { visited++; visit(e) })
	if err == nil {
		return
	}

	meantAsJSON := path.Ext(r.File) == ".json" || isCommentAt(data, at)
	if !meantAsJSON && r.wholeIsYAML(data) {
		r.readYAML(data, skip(visited, visit))
		return
	}

	line, column := position(data, at)
	r.Add(&Problem{Line: line, Column: column, Message: "this is not JSON: " + jsonMessage(err)})
}

// inlineComment matches a comment in JavaScript, but not an unquoted value of YAML such as //host or /*.
var inlineComment = regexp.MustCompile(`^(//\s|/\*[^,\]}].*\*/)`)

// isCommentAt reports whether the next token after an offset is a comment in JavaScript. YAML would make it part of a value.
func isCommentAt(data []byte, at int) bool {
	rest := bytes.TrimLeft(data[at:], betweenTokens)
	before := data[:len(data)-len(rest)]

	startsLine := bytes.HasSuffix(bytes.TrimRight(before, " \t"), []byte("\n"))
	return inlineComment.Match(rest) || startsLine && bytes.HasPrefix(rest, []byte("//"))
}

// skip ignores the first n entries, which were already visited.
func skip(n int, visit func(Entry)) func(Entry) {
	return func(e Entry) {
		if n > 0 {
			n--
			return
		}
		visit(e)
	}
}

// emit calls visit for each entry of a document's top-level mapping.
func emit(document int, mapping *Node, visit func(Entry)) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		key, value := mapping.Content[i], mapping.Content[i+1]
		list := Follow(value)
		if list.Kind != yaml.SequenceNode || len(list.Content) == 0 {
			visit(Entry{Document: document, Key: key, Index: -1, Value: value, Path: key.Value})
			continue
		}
		for j, element := range list.Content {
			visit(Entry{Document: document, Key: key, Index: j, Value: element, Path: elementPath(key.Value, j)})
		}
	}
}

// Follow returns the node to which an alias refers, or otherwise the node itself.
func Follow(n *Node) *Node {
	for n.Kind == yaml.AliasNode && n.Alias != nil {
		n = n.Alias
	}
	return n
}

// position returns the line and the column of an offset, both from 1.
func position(data []byte, at int) (line, column int) {
	at = min(max(at, 0), len(data))
	before := data[:at]
	return 1 + bytes.Count(before, []byte("\n")), 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:])
}

// maxProblems is the number of errors that are kept for a file: the first ones by position. Further
// ones are counted.
const maxProblems = 1000

// MaxCounted is the number of errors after which [Reader.Read] ignores further entries. Such a file is of another kind, and its
// entries would only fill the memory.
const MaxCounted = 10_000

// Reader reads a file and collects its errors.
type Reader struct {
	File     string // name for messages
	FirstKey string // a key that the file may start with, for messages; default: packages
	Problems []*Problem

	text   []byte // decoded content
	more   int    // number of errors beyond maxProblems
	budget int    // number of list elements that may still be read
}

// At adds an error at the value n.
func (r *Reader) At(n *Node, path, message, fix string) {
	r.Add(&Problem{Line: n.Line, Column: n.Column, Path: path, Message: message, Fix: fix})
}

// Add adds an error. It is in the reader's file, unless it names another.
func (r *Reader) Add(p *Problem) {
	p.File = cmp.Or(p.File, r.File)
	if r.Problems = append(r.Problems, p); len(r.Problems) >= 2*maxProblems {
		r.keepFirst()
	}
}

// keepFirst sorts the errors and keeps the first maxProblems of them. The rest are dropped and counted.
func (r *Reader) keepFirst() {
	SortProblems(r.Problems)
	kept := min(len(r.Problems), maxProblems)
	r.Problems, r.more = r.Problems[:kept], r.Count()-kept
}

// Count returns the number of errors so far.
func (r *Reader) Count() int { return len(r.Problems) + r.more }

// Finish returns the errors, sorted by position. If there are too many, see [Problem.More].
func (r *Reader) Finish() []*Problem {
	r.keepFirst()
	if len(r.Problems) > 0 {
		r.nameInvisible(r.text)
		r.keepFirst()
	}
	r.text = nil
	if r.more > 0 {
		r.Problems[len(r.Problems)-1].More = r.more
	}
	return r.Problems
}

// Text returns the text of a scalar, and reports other values.
func (r *Reader) Text(n *Node, path string) string {
	if n.Kind != yaml.ScalarNode || IsNull(n) {
		r.At(n, path, "expected text, found "+kindOf(n), "")
		return ""
	}
	if inTypographicQuotes(n) {
		r.At(n, path, text.Quotes, text.StraightQuotes)
		return ""
	}
	return n.Value
}

// inTypographicQuotes reports whether a value has typographic quotes instead of YAML's.
func inTypographicQuotes(n *Node) bool {
	return n.Kind == yaml.ScalarNode && n.Style == 0 && text.QuotesAround(n.Value)
}

// withinBudget limits the number of list elements, which aliases can multiply ("billion laughs").
// Without aliases, a file has fewer elements than bytes.
func (r *Reader) withinBudget(n *Node, path string) bool {
	if r.budget <= 0 {
		if r.budget == 0 {
			r.budget--
			r.At(n, path, "aliases expand this file to too many elements", "use fewer aliases of lists")
		}
		return false
	}
	r.budget--
	return true
}
