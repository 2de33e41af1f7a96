package accesslog

import (
	"strconv"
	"strings"
)

// splitCommon splits a line in the common or combined format of Apache and nginx:
//
//	[HOST] ADDRESS IDENT USER [TIME] "REQUEST" STATUS SIZE ["REFERER" "AGENT" ["X-FORWARDED-FOR"]]
//
// Further fields may follow.
func splitCommon(line string, v *values) error {
	head, rest, ok := strings.Cut(line, `] "`)
	bracket := strings.LastIndex(head, " [")
	if !ok || bracket < 0 {
		return errUnknown
	}
	splitClient(head[:bracket], v)
	v.set(timeOfDay, head[bracket+len(" ["):])

	w := words{rest: `"` + rest}
	v.set(request, w.next())
	v.set(status, w.next())
	v.set(size, w.next())

	if w.atQuote() {
		v.set(referer, w.next())
		v.set(userAgent, w.next())
	}
	if w.incomplete {
		return errIncomplete
	}

	if w.atQuote() {
		v.set(forwardedFor, w.next())
	}
	return nil
}

// splitClient splits the text before the time. The address may be a list, and the user's name may have spaces.
// Syslog's prefix may come first. lighttpd writes the host in place of the ident.
func splitClient(head string, v *values) {
	var ident string
	if before, _, ok := strings.Cut(head, " - "); ok {
		head = before
	} else {
		head, _ = cutLastWord(head) // the user
		head, ident = cutLastWord(head)
	}

	head = strings.ReplaceAll(head, ", ", ",")
	head, client := cutLastWord(head)
	v.set(address, client)

	_, name := cutLastWord(head)
	switch {
	case name == "" || strings.HasSuffix(name, ":"):
		if strings.Contains(ident, ".") {
			v.set(host, ident)
		}
	case lastAddress(name, isPublicOrShared).IsValid():
		// Either a client has asked for the server by its address, or the format begins with X-Forwarded-For.
		v.set(host, name)
		v.set(forwardedFor, name)
	default:
		v.set(host, name)
	}
}

func cutLastWord(s string) (before, word string) {
	space := strings.LastIndexByte(s, ' ')
	return s[:max(space, 0)], s[space+1:]
}

// words reads space-separated values. A value that contains spaces is in quotes.
type words struct {
	rest       string
	incomplete bool // a value was missing, or its closing quote
}

func (w *words) atQuote() bool { return strings.HasPrefix(w.rest, `"`) }

// next returns the next value, without quotes and escapes.
func (w *words) next() (value string) {
	if !w.atQuote() {
		w.incomplete = w.incomplete || w.rest == ""
		value, w.rest, _ = strings.Cut(w.rest, " ")
		return value
	}

	// A quote ends the value only before a space or at the end of the line, because some servers don't escape quotes.
	text := w.rest[1:]
	end := indexUnescaped(text, `" `)
	if end < 0 && strings.HasSuffix(text, `"`) {
		end = len(text) - 1
	}
	if end < 0 {
		w.rest, w.incomplete = "", true
		return ""
	}

	w.rest = strings.TrimLeft(text[end+1:], " ")
	return unescape(text[:end])
}

// indexUnescaped is like [strings.Index], but skips matches that a backslash escapes.
func indexUnescaped(s, substr string) int {
	for from := 0; ; from++ {
		i := strings.Index(s[from:], substr)
		if i < 0 {
			return -1
		}
		from += i

		backslashes := from - len(strings.TrimRight(s[:from], `\`))
		if backslashes%2 == 0 {
			return from
		}
	}
}

// unescape undoes the escapes of nginx and Apache, such as \x22 and \".
func unescape(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}

	var plain []byte
	for {
		backslash := strings.IndexByte(s, '\\')
		if backslash < 0 {
			return string(plain) + s
		}
		plain, s = append(plain, s[:backslash]...), s[backslash:]

		r, isRune, tail, err := strconv.UnquoteChar(s, '"')
		switch {
		case err != nil:
			plain, s = append(plain, '\\'), s[1:]
		case isRune:
			plain, s = append(plain, string(r)...), tail
		default:
			plain, s = append(plain, byte(r)), tail
		}
	}
}
