package collect

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Limits of single properties, in bytes.
const (
	MaxType     = 64
	maxUniqueID = 256
)

// Parse returns the valid objects of a body, and its first fault, if any. It stops at text that
// isn't JSON. partial is the reason why the body is incomplete (see [ReadBody]), or nil.
//
// The grammar is RFC 8259's, but a byte order mark at the start is skipped.
func Parse(body []byte, partial *Fault, limits Limits, now time.Time) ([]Object, *Fault) {
	p := parser{text: body, limits: limits, now: now}
	if len(body) >= 3 && string(body[:3]) == "\uFEFF" {
		p.pos = 3
	}
	fault := p.body()
	if fault != nil && bytes.HasPrefix(body[min(p.pos, len(body)):], []byte("\uFFFD")) { // from [ReadBody]
		fault.Reason = text.Undecodable + "; send UTF-8"
	}
	if partial != nil && (fault == nil || fault.At >= int64(len(body))) {
		// The parser stopped at the end of an incomplete body.
		f := *partial
		f.At, f.Object = int64(len(body)), p.read
		fault = &f
	}
	if p.invalid != nil {
		fault = p.invalid
	}
	return p.objects, fault
}

type parser struct {
	text    []byte
	pos     int
	limits  Limits
	now     time.Time
	objects []Object
	read    int    // number of objects, including invalid ones
	invalid *Fault // of the first invalid object

	object Object // that is being read

	// The number and the size of the object's values that aren't items of lists. Only these can make it too large.
	plainCount, plainBytes int

	inSurplus bool // the parser is within an item that is beyond the end of a full list
}

func (p *parser) fault(reason string) *Fault {
	return p.faultAt(p.pos, reason)
}

func (p *parser) faultAt(pos int, reason string) *Fault {
	return &Fault{Status: http.StatusBadRequest, Reason: reason, At: int64(pos), Object: p.read}
}

func (p *parser) tooLarge(pos int, format string, args ...any) *Fault {
	f := p.faultAt(pos, fmt.Sprintf(format, args...))
	f.Status = http.StatusRequestEntityTooLarge
	return f
}

func (p *parser) spaces() {
	for p.pos < len(p.text) {
		switch p.text[p.pos] {
		case ' ', '\t', '\n', '\r':
			p.pos++
		default:
			return
		}
	}
}

// peek returns the next byte that is not white space, or 0 at the end.
func (p *parser) peek() byte {
	p.spaces()
	if p.pos >= len(p.text) {
		return 0
	}
	return p.text[p.pos]
}

func (p *parser) body() *Fault {
	for {
		c := p.peek()
		if p.pos >= len(p.text) {
			return nil
		}
		switch c {
		case '{':
			if f := p.topLevelObject(); f != nil {
				return f
			}
		case '[':
			if f := p.topLevelArray(); f != nil {
				return f
			}
		default:
			return p.fault("expected a JSON object, or an array of objects")
		}
	}
}

// topLevelArray parses an array of objects.
func (p *parser) topLevelArray() *Fault {
	_, f := p.list(']', "expected a comma or the end of the array", func() *Fault {
		if p.peek() != '{' {
			return p.fault("expected an object in the array")
		}
		return p.topLevelObject()
	})
	return f
}

// list parses a comma-separated list in brackets or braces. The parser must be at the opening bracket or brace.
func (p *parser) list(end byte, otherwise string, item func() *Fault) (empty bool, f *Fault) {
	p.pos++
	if p.peek() == end {
		p.pos++
		return true, nil
	}
	for {
		if f := item(); f != nil {
			return false, f
		}
		switch p.peek() {
		case ',':
			p.pos++
		case end:
			p.pos++
			return false, nil
		default:
			return false, p.fault(otherwise)
		}
	}
}

// name parses a member's name and the colon after it.
func (p *parser) name() (name string, start int, f *Fault) {
	if p.peek() != '"' {
		return "", p.pos, p.fault("expected a property's name in quotes")
	}
	start = p.pos
	if name, f = p.str(); f != nil {
		return "", start, f
	}
	if p.peek() != ':' {
		return "", start, p.fault("expected a colon after a property's name")
	}
	p.pos++
	return name, start, nil
}

// topLevelObject parses a top-level object. If the object is well-formed JSON but not a valid event, it notes the fault in
// p.invalid and skips the object, so that the other events aren't affected. It returns a fault only if parsing can't continue.
func (p *parser) topLevelObject() *Fault {
	if p.read == p.limits.Objects {
		return p.tooLarge(p.pos, "more than %d objects in one body", p.limits.Objects)
	}
	start := p.pos
	p.object, p.plainCount, p.plainBytes = Object{}, 0, 0
	if f := p.members("", 1); f != nil {
		var object json.RawMessage
		rest := json.NewDecoder(bytes.NewReader(p.text[start:]))
		if rest.Decode(&object) != nil {
			return f
		}
		p.invalid = cmp.Or(p.invalid, f)
		p.pos = start + int(rest.InputOffset())
		p.read++
		return nil
	}

	p.trimLists()
	p.objects = append(p.objects, p.object)
	p.read++
	return nil
}

// members parses an object and adds its values, whose names start with prefix.
func (p *parser) members(prefix string, depth int) *Fault {
	if depth > p.limits.Depth {
		return p.tooLarge(p.pos, "objects are nested deeper than %d levels", p.limits.Depth)
	}
	start := p.pos
	empty, f := p.list('}', "expected a comma or the end of the object", func() *Fault {
		name, start, f := p.name()
		if f != nil {
			return f
		}
		if prefix == "" && len(name) > 1 && name[0] == '$' {
			if known, f := p.eventProperty(name); known {
				return f
			}
		}
		return p.child(start, prefix, name, depth)
	})
	if empty && prefix != "" {
		return p.add(start, prefix, "{}")
	}
	return f
}

func (p *parser) child(start int, prefix, name string, depth int) *Fault {
	if prefix != "" {
		// Checked before joining, so that the names of nested objects can't need more memory than
		// the body.
		if len(prefix)+1+len(name) > variables.MaxName {
			return p.tooLarge(start, "a name is longer than %d bytes, including the names of its parent objects", variables.MaxName)
		}
		name = prefix + "." + name
	}
	return p.value(start, name, depth)
}

// value parses a value and adds it, or the values in it, with the given name.
func (p *parser) value(start int, name string, depth int) *Fault {
	switch c := p.peek(); c {
	case '{':
		if name == "" {
			return p.faultAt(start, "a nested object must have a name")
		}
		return p.members(name, depth+1)
	case '[':
		return p.elements(name, depth+1)
	case 'n':
		return p.literal("null") // it has no value, so nothing is recorded
	default:
		text, f := p.scalar()
		if f != nil {
			return f
		}
		return p.add(start, name, text)
	}
}

// elements parses an array in an object. The names of its values end with their indexes.
func (p *parser) elements(name string, depth int) *Fault {
	if depth > p.limits.Depth {
		return p.tooLarge(p.pos, "objects are nested deeper than %d levels", p.limits.Depth)
	}
	start, i, wasInSurplus := p.pos, 0, p.inSurplus
	defer func() { p.inSurplus = wasInSurplus }()

	empty, f := p.list(']', "expected a comma or the end of the array", func() *Fault {
		p.spaces()
		p.inSurplus = wasInSurplus || i >= items.Max
		index := strconv.Itoa(i)
		i++
		return p.child(p.pos, name, index, depth)
	})
	if empty {
		return p.add(start, name, items.Empty)
	}
	return f
}

// add adds a value.
func (p *parser) add(start int, name, value string) *Fault {
	value = event.Cut(value, variables.MaxValue)

	switch {
	case name == "":
		return nil
	case p.limits.Needs != nil && !p.limits.Needs(name):
		if len(p.object.Unneeded) < variables.MaxCount {
			p.object.Unneeded = append(p.object.Unneeded, event.Variable{Name: name, Value: value})
		}
		return nil
	case len(name) > variables.MaxName:
		return p.tooLarge(start, "a name is longer than %d bytes, including the names of its parent objects", variables.MaxName)
	case p.inSurplus:
		p.object.Dropped++
		return nil
	}

	size := len(name) + len(value)
	if !items.IsItem(name) {
		p.plainCount++
		p.plainBytes += size
	}
	switch {
	case p.plainCount > p.limits.Keys:
		return p.tooLarge(start, "more than %d values in one object", p.limits.Keys)
	case p.plainBytes > variables.MaxBytes:
		return p.tooLarge(start, "more than %d bytes of names and values in one object", variables.MaxBytes)
	}

	p.object.Variables = append(p.object.Variables, event.Variable{Name: name, Value: value})
	if len(p.object.Variables) > variables.MaxUntrimmed {
		p.trimLists()
	}
	return nil
}

// trimLists drops the items for which the object's event has no room.
func (p *parser) trimLists() {
	before := len(p.object.Variables)
	p.object.Variables = variables.TrimLists(p.object.Variables)
	p.object.Dropped += before - len(p.object.Variables)
}

// scalar parses a string, number or boolean as text. A number stays as it was written, because it
// can be a version (1.10) or a long ID.
func (p *parser) scalar() (string, *Fault) {
	c := p.peek()
	switch {
	case c == '"':
		return p.str()
	case c == 't':
		return "true", p.literal("true")
	case c == 'f':
		return "false", p.literal("false")
	case c == '-' || '0' <= c && c <= '9':
		return p.number()
	}
	return "", p.fault("expected a value")
}

func (p *parser) literal(word string) *Fault {
	for i := 0; i < len(word); i++ {
		if p.pos >= len(p.text) || p.text[p.pos] != word[i] {
			return p.fault("expected " + word)
		}
		p.pos++
	}
	return nil
}

// number parses a number (RFC 8259 section 6).
func (p *parser) number() (string, *Fault) {
	start := p.pos
	if p.text[p.pos] == '-' {
		p.pos++
	}
	switch {
	case p.digit() && p.text[p.pos] == '0':
		p.pos++
	case p.digit():
		p.digits()
	default:
		return "", p.fault("expected a digit")
	}
	if p.pos < len(p.text) && p.text[p.pos] == '.' {
		p.pos++
		if !p.digit() {
			return "", p.fault("expected a digit after the decimal point")
		}
		p.digits()
	}
	if p.pos < len(p.text) && (p.text[p.pos] == 'e' || p.text[p.pos] == 'E') {
		p.pos++
		if p.pos < len(p.text) && (p.text[p.pos] == '+' || p.text[p.pos] == '-') {
			p.pos++
		}
		if !p.digit() {
			return "", p.fault("expected a digit in the exponent")
		}
		p.digits()
	}
	return string(p.text[start:p.pos]), nil
}

func (p *parser) digit() bool {
	return p.pos < len(p.text) && '0' <= p.text[p.pos] && p.text[p.pos] <= '9'
}

func (p *parser) digits() {
	for p.digit() {
		p.pos++
	}
}

// str parses a string with its quotes.
func (p *parser) str() (string, *Fault) {
	start, escapes := p.pos, false
	p.pos++
	for p.pos < len(p.text) {
		switch c := p.text[p.pos]; {
		case c == '"':
			p.pos++
			quoted := p.text[start:p.pos]
			if !escapes {
				return string(quoted[1 : len(quoted)-1]), nil
			}
			var s string
			_ = json.Unmarshal(quoted, &s) // it is valid
			return s, nil
		case c == '\\':
			escapes = true
			if f := p.escape(); f != nil {
				return "", f
			}
		case c < 0x20:
			return "", p.fault("control characters in a string must be escaped")
		case c < utf8.RuneSelf:
			p.pos++
		default:
			r, size := utf8.DecodeRune(p.text[p.pos:])
			switch {
			case !utf8.FullRune(p.text[p.pos:]):
				size = len(p.text) - p.pos // the body was cut off within a character
			case r == utf8.RuneError && size == 1:
				return "", p.fault(text.Undecodable + "; send UTF-8")
			}
			p.pos += size
		}
	}
	return "", p.fault("the body ends inside a string")
}

// escape validates an escape sequence and skips it.
func (p *parser) escape() *Fault {
	length := 2
	if p.pos+1 < len(p.text) && p.text[p.pos+1] == 'u' {
		length = 6
	}
	for i := 1; i < length; i++ {
		switch {
		case p.pos+i >= len(p.text):
			p.pos = len(p.text)
			return p.fault("the body ends inside a string")
		case length == 2 && strings.IndexByte(`"\/bfnrt`, p.text[p.pos+i]) < 0:
			return p.fault("invalid escape sequence in a string")
		case i > 1 && strings.IndexByte("0123456789abcdefABCDEF", p.text[p.pos+i]) < 0:
			return p.fault("expected four hexadecimal digits in an escape")
		}
	}
	p.pos += length
	return nil
}
