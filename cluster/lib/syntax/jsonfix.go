package syntax

import (
	"bytes"
	"encoding/json"
	"errors"
	"regexp"
	"strings"
)

const (
	whiteSpace      = " \t\r\n"
	removeComment   = "remove the comment, because JSON allows none"
	useHashComments = "remove the comment, or start each of its lines with #"
)

// startsSlashComment reports whether text starts like a comment in JavaScript.
func startsSlashComment(text []byte) bool {
	return bytes.HasPrefix(text, []byte("//")) || bytes.HasPrefix(text, []byte("/*"))
}

// inlineComment matches a comment in JavaScript, but not an unquoted value of YAML such as //host or /*.
var inlineComment = regexp.MustCompile(`^(//\s|/\*[^,\]}].*\*/)`)

// isCommentAt reports whether data has a comment in JavaScript at an offset, rather than an unquoted value of YAML.
func isCommentAt(data []byte, at int) bool {
	startsLine := bytes.HasSuffix(bytes.TrimRight(data[:at], " \t"), []byte("\n"))
	return inlineComment.Match(data[at:]) || startsLine && bytes.HasPrefix(data[at:], []byte("//"))
}

// JSONFix returns the remedy for a common mistake at which a JSON parser has stopped, or "". at is the offset of the byte
// that the parser refused. The remedy never quotes data.
func JSONFix(data []byte, at int) string {
	isEscaped := at > 0 && at < len(data) && data[at-1] == '\\' // so it is inside a string
	if at >= len(data) || isEscaped {
		return ""
	}

	followsComma := bytes.HasSuffix(bytes.TrimRight(data[:at], whiteSpace), []byte(","))
	switch c := data[at]; {
	case c == '#' || startsSlashComment(data[at:]):
		return removeComment
	case followsComma && (c == ']' || c == '}'):
		return "remove the comma after the last item"
	case c == '\'':
		return "put text in double quotes"
	}
	return ""
}

// FirstJSONFix is like [JSONFix], for parsers that don't report where they have stopped.
func FirstJSONFix(data []byte) string {
	at, mistake := firstMistake(data)
	if mistake == nil {
		return ""
	}
	return JSONFix(data, at)
}

// WithJSONFix returns a parser's message about data, followed by the remedy of [FirstJSONFix] if there is one.
func WithJSONFix(message string, data []byte) string {
	if fix := FirstJSONFix(data); fix != "" {
		return message + "; " + fix
	}
	return message
}

// firstMistake returns the offset of the first byte that keeps data from being one JSON value, and the parser's error for it.
// The error is nil for valid JSON.
func firstMistake(data []byte) (at int, mistake error) {
	wrong, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(data, new(struct{})))
	if !ok {
		return 0, nil
	}
	if IsCutOff(wrong) {
		return len(data), wrong
	}

	// Depending on the release of Go, the offset points at the offending byte or at the byte after it.
	at = min(int(wrong.Offset), len(data))
	namesByteAt := func(i int) bool { return i < len(data) && strings.Contains(wrong.Error(), "'"+string(data[i])+"'") }
	if at > 0 && (namesByteAt(at-1) || !namesByteAt(at)) {
		at--
	}
	return at, wrong
}
