package cli

import (
	"fmt"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// textStream is standard output or standard error. Commands print text from clients and origins, which must not control a terminal.
// So it writes control characters as \u001b, except line feeds and tabs. JSON keeps its meaning that way.
type textStream struct {
	to io.Writer

	mu      sync.Mutex // guards the fields below
	pending []byte     // the start of a character whose end hasn't been written yet
	buffer  []byte
}

func (s *textStream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.pending, s.buffer = append(s.pending, p...), s.buffer[:0]
	rest := s.pending
	for utf8.FullRune(rest) {
		r, size := utf8.DecodeRune(rest)
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			s.buffer = fmt.Appendf(s.buffer, `\u%04x`, r)
		} else {
			s.buffer = utf8.AppendRune(s.buffer, r)
		}
		rest = rest[size:]
	}
	s.pending = append(s.pending[:0], rest...)

	if _, err := s.to.Write(s.buffer); err != nil {
		return 0, err
	}
	return len(p), nil
}

// raw returns the stream behind a [textStream]. It is for binary files, and for our own colors and progress bars.
func raw(w io.Writer) io.Writer {
	if s, ok := w.(*textStream); ok {
		return s.to
	}
	return w
}
