package syntax

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// errNotMapping is returned if a document is not a mapping.
var errNotMapping = errors.New("the top of the file is not a mapping")

// readYAML calls visit for each entry of all documents in the file.
func (r *Reader) readYAML(data []byte, visit func(Entry)) {
	texts, lines := documents(data)
	number := 0
	for i, text := range texts {
		if r.readDocument(number, text, lines[i], visit) {
			number++
		}
	}
}

// readDocument parses a document in pieces. If that fails, it parses the document as a whole. If that fails too, it parses each
// list element separately, so that it can report every broken element. It returns false for a document without content.
func (r *Reader) readDocument(number int, text []byte, line int, visit func(Entry)) bool {
	all := pieces(text, line)
	visited, inPieces := 0, len(all) > 0 && !hasDirective(text)
	count := func(e Entry) { visited++; visit(e) }
	for i, p := range all {
		err := errNotMapping
		if inPieces {
			err = p.read(number, count)
		}
		if err == nil {
			continue
		}
		whole, wholeErr := parseYAML(text, line)
		switch {
		case wholeErr == nil && whole == nil:
			return false
		case wholeErr == nil && whole.Kind != yaml.MappingNode:
			r.At(whole, "", errNotMapping.Error(), fmt.Sprintf("start it with a key, such as %q", cmp.Or(r.FirstKey, "packages")+":"))
		case wholeErr == nil:
			emit(number, whole, skip(visited, visit))
		default:
			r.recover(number, all[i:], text, line, wholeErr, visit)
		}
		return true
	}
	return len(all) > 0
}

// recover reads the valid pieces of a document with syntax errors, and reports the others.
func (r *Reader) recover(number int, broken []piece, text []byte, line int, whole error, visit func(Entry)) {
	before := r.Count()
	for _, p := range broken {
		if p.read(number, visit) == nil {
			continue
		}
		for i := range p.starts {
			element := p.element(i)
			if err := element.read(number, visit); err != nil && !missesAnchor(err, whole) {
				r.syntaxError(element.text, element.line, err)
			}
		}
		if len(p.starts) == 0 {
			switch top, err := parseYAML(p.text, p.line); {
			case err != nil && !missesAnchor(err, whole):
				r.syntaxError(p.text, p.line, err)
			case err == nil && top != nil && startsSlashComment([]byte(top.Value)):
				r.At(top, "", "this is not YAML: it has no key", useHashComments)
			case err == nil && top != nil && top.Kind == yaml.ScalarNode:
				r.At(top, "", "this is not YAML: it has no key", "write a colon and a space between key and value")
			}
		}
	}
	if r.Count() == before {
		r.syntaxError(text, line, whole)
	}
}

// missesAnchor reports whether a list element fails to parse only because it refers to an anchor elsewhere in the document.
func missesAnchor(err, whole error) bool {
	return strings.Contains(err.Error(), "unknown anchor") && !strings.Contains(whole.Error(), "unknown anchor")
}

// read parses a piece and calls visit for its entries.
func (p piece) read(document int, visit func(Entry)) error {
	top, err := parseYAML(p.text, p.line)
	if err != nil {
		return err
	}
	if p.key == nil {
		if top == nil {
			return nil
		}
		if top.Kind != yaml.MappingNode || top.Column != 1 {
			return errNotMapping // or the piece is indented differently from the lists around it
		}
		emit(document, top, visit)
		return nil
	}
	if top == nil || top.Kind != yaml.SequenceNode || len(top.Content) != len(p.starts) {
		return errNotMapping
	}
	key := &Node{
		Kind: yaml.ScalarNode, Tag: "!!str", Line: p.keyLine + 1, Column: 1,
		Value: string(listKey.FindSubmatch(p.key)[2]),
	}
	for i, element := range top.Content {
		visit(Entry{
			Document: document, Key: key, Index: p.first + i, Value: element,
			Path: elementPath(key.Value, p.first+i),
		})
	}
	return nil
}

// parseYAML parses one document. line is the number of its first line, from zero. If it has no
// content, top is nil.
func parseYAML(text []byte, line int) (top *Node, err error) {
	defer func() {
		// The parser was ported from C and may panic, which must not stop the node.
		if r := recover(); r != nil {
			top, err = nil, fmt.Errorf("yaml: %v", r)
		}
	}()
	var document Node
	dec := yaml.NewDecoder(bytes.NewReader(text))
	if err := dec.Decode(&document); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	// Otherwise, text after the first value would be ignored.
	if err := dec.Decode(new(Node)); err == nil {
		return nil, errors.New("yaml: did not expect more after the first value")
	} else if !errors.Is(err, io.EOF) {
		return nil, err
	}
	if len(document.Content) == 0 {
		return nil, nil
	}
	top = document.Content[0]
	shiftLines(top, line)
	return top, nil
}

// shiftLines adds a number to the lines of a node and its content.
func shiftLines(n *Node, lines int) {
	n.Line += lines
	for _, c := range n.Content {
		shiftLines(c, lines)
	}
}

func (r *Reader) wholeIsYAML(data []byte) bool {
	top, err := parseYAML(data, 0)
	return err == nil && top != nil
}

func hasDirective(text []byte) bool {
	return text[0] == '%' || bytes.Contains(text, []byte("\n%"))
}

var yamlErrorLine = regexp.MustCompile(`^yaml: (?:line (\d+): )?`)

// syntaxError reports an error that the parser found in text. line is the number of lines in the file before text.
func (r *Reader) syntaxError(text []byte, line int, err error) {
	m := yamlErrorLine.FindStringSubmatch(err.Error())
	if m == nil {
		m = []string{"", ""}
	}
	at, _ := strconv.Atoi(m[1])
	at = max(at, 1)
	message := strings.TrimPrefix(err.Error(), m[0])
	lines := bytes.Split(text, []byte("\n"))
	var bad []byte
	if at <= len(lines) {
		bad = trimEnd(lines[at-1])
	}
	r.Add(&Problem{
		Line: line + at, Column: 1 + len(bad) - len(bytes.TrimLeft(bad, " \t")),
		Message: "this is not YAML: " + message, Fix: syntaxFix(message, bad),
	})
}

const useHashComments = "remove the comment, or start each of its lines with #"

// startsSlashComment reports whether text starts like a comment in JavaScript.
func startsSlashComment(text []byte) bool {
	return bytes.HasPrefix(text, []byte("//")) || bytes.HasPrefix(text, []byte("/*"))
}

// syntaxFix returns a fix for common errors.
func syntaxFix(message string, line []byte) string {
	indent := line[:len(line)-len(bytes.TrimLeft(line, " \t"))]
	switch {
	case bytes.HasPrefix(line[len(indent):], []byte("```")):
		return "remove the lines that start with ```"
	case startsSlashComment(line[len(indent):]):
		return useHashComments
	case bytes.IndexByte(indent, '\t') >= 0 || strings.Contains(message, "cannot start any token") && bytes.IndexByte(line, '\t') >= 0:
		return "indent with spaces instead of tabs"
	case strings.Contains(message, "mapping values are not allowed"):
		return "quote values that contain \": \", and indent all keys of an entry equally"
	case strings.Contains(message, "unknown anchor"):
		return "define it earlier in this file, or quote values that start with \"*\""
	case strings.Contains(message, "flow"), bytes.ContainsAny(line, "{["):
		return "inside { } or [ ], quote values that contain braces, brackets, commas or colons"
	case strings.Contains(message, "cannot start any token"):
		return "quote values that start with \"@\", \"%\" or a backquote"
	case strings.Contains(message, "did not find expected"):
		return "check the indentation and quotes of this entry"
	}
	return ""
}
