package webapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// Limiting a response's size isn't enough to limit memory use, because the three bytes "{}," decode to a whole struct. So the
// number of entries is limited too.
const (
	maxItems  = 10_000  // of one page, such as releases
	maxNested = 100_000 // entries of the arrays inside those items, such as files
)

// streamed is a value that decodes itself, and may stop before the response ends.
type streamed interface {
	decodeFrom(d *json.Decoder) error
}

func decode(body io.Reader, into any) error {
	d := json.NewDecoder(body)
	if s, ok := into.(streamed); ok {
		return s.decodeFrom(d)
	}
	return d.Decode(into)
}

// limitedPage holds as many leading items of a JSON array as fit within [maxItems] and [maxNested]. It never truncates an item,
// because the files that were cut from a release would appear to have been deleted.
type limitedPage[T any] struct {
	items  []T
	nested int
	isCut  bool
}

func (p *limitedPage[T]) decodeFrom(d *json.Decoder) error {
	first, err := d.Token()
	if err != nil || first == nil { // null is an empty list
		return err
	}
	if first != json.Delim('[') {
		return errors.New("not a list")
	}

	err = p.decodeItems(d)
	if syntax.IsCutOff(err) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (p *limitedPage[T]) decodeItems(d *json.Decoder) error {
	var raw json.RawMessage
	for d.More() {
		if err := d.Decode(&raw); err != nil {
			return err
		}

		nested := p.nested + countEntries(raw)
		if nested > maxNested && len(p.items) == 0 {
			return fmt.Errorf("an item of the list has more than %d entries", maxNested)
		}
		if nested > maxNested || len(p.items) == maxItems {
			p.isCut = true
			return nil
		}

		var item T
		if err := json.Unmarshal(raw, &item); err != nil {
			return err
		}
		p.items, p.nested = append(p.items, item), nested
	}

	_, err := d.Token() // the closing bracket
	return err
}

// countEntries returns the number of entries of all arrays in a JSON value, which must be valid.
func countEntries(value []byte) (n int) {
	var open []byte // the brackets around the current position
	var previous byte
	for i := 0; i < len(value); i++ {
		c := value[i]
		if c <= ' ' {
			continue
		}

		beginsEntry := previous == '[' && c != ']' || previous == ',' && open[len(open)-1] == '['
		if beginsEntry {
			n++
		}
		previous = c

		switch c {
		case '[', '{':
			open = append(open, c)
		case ']', '}':
			open = open[:len(open)-1]
		case '"':
			for i++; value[i] != '"'; i++ {
				if value[i] == '\\' {
					i++
				}
			}
		}
	}
	return n
}
