package syntax

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

const betweenTokens = whiteSpace + ",:"

// readJSON passes the entries of one or more JSON objects to visit. After an error, offset is where
// reading stopped.
//
// The YAML parser isn't used for JSON because it doesn't support surrogate pairs (RFC 8259, section
// 7), and would keep the whole file in memory as nodes.
func readJSON(data []byte, visit func(Entry)) (offset int, err error) {
	s := &jsonStream{data: data, line: 1, column: 1, dec: json.NewDecoder(bytes.NewReader(data))}
	s.dec.UseNumber()
	for document := 0; ; document++ {
		node, err := s.token()
		if errors.Is(err, io.EOF) {
			return 0, nil
		}
		if err == nil && node.Kind != yaml.MappingNode {
			err = errors.New("expected an object")
		}
		if err == nil {
			err = s.entries(document, visit)
		}
		if err != nil {
			return s.stoppedAt(err), err
		}
	}
}

// jsonStream reads tokens with their positions.
type jsonStream struct {
	data         []byte
	dec          *json.Decoder
	at           int // the byte offset that line and column refer to
	line, column int
}

// entries reads the members of a top-level object.
func (s *jsonStream) entries(document int, visit func(Entry)) error {
	for s.dec.More() {
		key, err := s.token()
		if err != nil {
			return err
		}
		value, err := s.token()
		if err != nil {
			return err
		}
		if value.Kind != yaml.SequenceNode || !s.dec.More() {
			if err := s.fill(value); err != nil {
				return err
			}
			visit(Entry{Document: document, Key: key, Index: -1, Value: value, Path: key.Value})
			continue
		}
		for i := 0; s.dec.More(); i++ {
			element, err := s.token()
			if err == nil {
				err = s.fill(element)
			}
			if err != nil {
				return err
			}
			visit(Entry{Document: document, Key: key, Index: i, Value: element, Path: elementPath(key.Value, i)})
		}
		if _, err := s.token(); err != nil { // "]"
			return err
		}
	}
	_, err := s.token() // "}"
	return err
}

// fill reads the content of an object or a list.
func (s *jsonStream) fill(n *Node) error {
	if n.Kind == yaml.ScalarNode {
		return nil
	}
	for s.dec.More() {
		child, err := s.token()
		if err == nil {
			err = s.fill(child)
		}
		if err != nil {
			return err
		}
		n.Content = append(n.Content, child)
	}
	_, err := s.token()
	return err
}

// token reads the next token and returns it as a node without content.
func (s *jsonStream) token() (*Node, error) {
	token, err := s.dec.Token()
	if err != nil {
		return nil, err
	}
	s.advance(func(c byte) bool { return strings.IndexByte(betweenTokens, c) >= 0 }, len(s.data))
	n := &Node{Kind: yaml.ScalarNode, Line: s.line, Column: s.column}
	s.advance(func(byte) bool { return true }, int(s.dec.InputOffset()))
	switch v := token.(type) {
	case json.Delim:
		n.Kind = yaml.SequenceNode
		if v == '{' {
			n.Kind = yaml.MappingNode
		}
	case string:
		n.Tag, n.Value, n.Style = "!!str", v, yaml.DoubleQuotedStyle
	case json.Number:
		n.Tag, n.Value = "!!int", v.String()
		if strings.ContainsAny(n.Value, ".eE") {
			n.Tag = "!!float"
		}
	case bool:
		n.Tag, n.Value = "!!bool", strconv.FormatBool(v)
	default:
		n.Tag, n.Value = "!!null", "null"
	}
	return n, nil
}

// advance skips bytes while pass returns true, at most up to an offset, and updates the position.
func (s *jsonStream) advance(pass func(byte) bool, until int) {
	for s.at < until && pass(s.data[s.at]) {
		switch c := s.data[s.at]; {
		case c == '\n':
			s.line, s.column = s.line+1, 1
		case utf8.RuneStart(c):
			s.column++
		}
		s.at++
	}
}

// stoppedAt returns the offset of the character that caused an error.
func (s *jsonStream) stoppedAt(err error) int {
	if IsCutOff(err) {
		return len(s.data)
	}
	if wrong, ok := errors.AsType[*json.SyntaxError](err); ok {
		return int(wrong.Offset) - 1
	}
	return max(int(s.dec.InputOffset())-1, 0) // the token was read, but it doesn't start an object
}

// WithJSONPosition returns a parser's message about data, followed by the position of the syntax error if data has one before
// its end.
func WithJSONPosition(message string, data []byte) string {
	wrong, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(struct{})))
	if !ok || IsCutOff(wrong) {
		return message
	}

	line, column := position(data, int(wrong.Offset)-1)
	return fmt.Sprintf("%s, at line %d, column %d", message, line, column)
}

// IsCutOff reports whether an error of package json means that the input ends too early. The error for that depends on the function
// that was called.
func IsCutOff(err error) bool {
	if wrong, ok := errors.AsType[*json.SyntaxError](err); ok {
		return strings.HasPrefix(wrong.Error(), "unexpected end")
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// jsonMessage returns a readable message for an error of package json.
func jsonMessage(err error) string {
	if IsCutOff(err) {
		return "unexpected end of the file"
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}

// elementPath returns the path of a list element.
func elementPath(list string, index int) string {
	return list + "[" + strconv.Itoa(index) + "]"
}
