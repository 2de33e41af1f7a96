package syntax

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"io"
	"iter"
	"regexp"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// TopKeys yields the top-level keys of a file's documents, and "" for a document that isn't a mapping. It takes little memory, because
// it parses no values. Of YAML in flow style, it may find only the first key. It reports no errors.
func TopKeys(data []byte) iter.Seq[string] {
	decoded := func() io.Reader {
		r, _ := text.NewReader(bytes.NewReader(data), "") // only a charset can be wrong
		return r
	}

	return func(yield func(string) bool) {
		if isJSON := topKeysOfJSON(decoded(), yield); !isJSON {
			topKeysOfYAML(decoded(), yield)
		}
	}
}

// topKeysOfJSON yields the keys of the objects in r up to the first error, and reports whether there were any.
func topKeysOfJSON(r io.Reader, yield func(string) bool) (found bool) {
	dec := jsontext.NewDecoder(r, jsontext.AllowDuplicateNames(true))
	for dec.PeekKind() == '{' {
		_, _ = dec.ReadToken() // the brace
		for dec.PeekKind() == '"' {
			key, err := dec.ReadToken()
			if err != nil {
				return found
			}

			found = true
			if !yield(key.String()) || dec.SkipValue() != nil {
				return found
			}
		}
		if _, err := dec.ReadToken(); err != nil {
			break
		}
	}
	return found
}

var (
	// beforeContent matches what may come before a document's first key: markers, a tag, an anchor and a brace.
	beforeContent = regexp.MustCompile(`^(?:\s|---|\.\.\.|[!&]\S*|\{\s*\}?)*`)

	// keyOfLine captures the key with which a line begins, without its quotes.
	keyOfLine = regexp.MustCompile(`^["']?([^\s"'#:,\[\]{}-][^"']*?)(?:["']\s*:|\s*:(?:\s|$))`)
)

// topKeysOfYAML yields the first key of each document, and then the keys that aren't indented.
func topKeysOfYAML(r io.Reader, yield func(string) bool) {
	isFirst, isFlow := true, false
	for line := range lineBeginnings(r) {
		if bytes.HasPrefix(line, []byte("---")) {
			isFirst, isFlow = true, false
		}
		if isFirst {
			before := beforeContent.Find(line)
			line, isFlow = line[len(before):], isFlow || bytes.ContainsRune(before, '{')
		}
		if blank(line) || line[0] == '%' || !isFirst && (isFlow || line[0] == ' ') {
			continue
		}

		var key string
		if m := keyOfLine.FindSubmatch(line); m != nil {
			key = string(m[1])
		}
		if (isFirst || key != "") && !yield(key) {
			return
		}
		isFirst = false
	}
}

// lineBeginnings yields up to 4 KiB of each line.
func lineBeginnings(r io.Reader) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		lines := bufio.NewReader(r)
		for isRest := false; ; {
			line, continues, err := lines.ReadLine()
			if err != nil || !isRest && !yield(line) {
				return
			}
			isRest = continues
		}
	}
}
