// Package text decodes text from outside the cluster: files, standard input and request bodies. All
// parts of the node use it, so that a file has the same meaning whatever program saved it. It also
// formats counts, lists and foreign text for messages.
//
// It is in cluster/lib because every other folder may import from there.
package text

import (
	"bytes"
	"fmt"
	"io"
	"net/mail"
	"strings"
	stdunicode "unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"golang.org/x/text/unicode/norm"
)

const mark = "\uFEFF" // the byte order mark

// NewReader returns a reader for r's text: UTF-8 in normalization form C, with LF as line
// breaks and without byte order marks, including those within joined files.
//
// charset is the declared encoding, such as windows-1252, or empty. A byte order mark takes
// precedence over it. Without either, text is UTF-8. An unknown charset is an error.
//
// Bytes that can't be decoded, and NUL, which only occurs in text with another encoding, are
// replaced by invalid UTF-8, so that a caller can reject a single record instead of a large
// file. Callers must pass the text to [Check].
//
// Imports recognize a line by its number and its text. If the result for a file differed from
// that of 0.9.0, its import couldn't be repeated or continued.
func NewReader(r io.Reader, charset string) (io.Reader, error) {
	declared := transform.Transformer(transform.Nop)
	switch charset = strings.ToLower(strings.TrimSpace(charset)); charset {
	case "", "utf-8", "utf8", "us-ascii", "ascii":
	default:
		e, err := htmlindex.Get(charset)
		if err != nil {
			return nil, fmt.Errorf("unknown charset %q; use UTF-8, or the name of a code page such as windows-1252", charset)
		}
		declared = e.NewDecoder()
	}

	r = transform.NewReader(r, marking{unicode.BOMOverride(declared)})
	r = transform.NewReader(r, new(cleaner))
	return norm.NFC.Reader(r), nil
}

// SkipMark returns a reader that skips the byte order mark that Windows programs put before text such as JSON. If the mark
// indicates UTF-16, the reader also converts the text to UTF-8.
func SkipMark(r io.Reader) io.Reader {
	return transform.NewReader(r, unicode.BOMOverride(transform.Nop))
}

// Decode returns all text of a file, as [NewReader] does. The error is an [*Error] if
// some of it can't be decoded.
func Decode(data []byte, charset string) ([]byte, error) {
	r, err := NewReader(bytes.NewReader(data), charset)
	if err != nil {
		return nil, err
	}
	decoded, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	return decoded, Check(decoded)
}

// Secret returns the text of a file with a password, passphrase or token: without its byte order mark and the line breaks at its
// end, which editors and echo add. It is decoded only if the mark says UTF-16; any other secret keeps its raw bytes. 0.3.0
// and older kept the mark, so if the result doesn't decrypt a backup, callers must also try the file as it is.
func Secret(data []byte) string {
	decoded, _, err := transform.Bytes(marking{unicode.BOMOverride(transform.Nop)}, data)
	if err != nil || !utf8.Valid(decoded) {
		decoded = bytes.TrimPrefix(data, []byte(mark)) // a secret may consist of random bytes
	}
	return strings.TrimRight(string(decoded), "\r\n")
}

// ZeroBytes is the message for a secret with zero bytes. It begins with a verb.
const ZeroBytes = "has zero bytes, like UTF-16 without a byte order mark; " + SaveAsUTF8

// SecretVariable is like [Secret] for an environment variable or argument. Such a value can't contain zero bytes, so a shell that
// reads it from a UTF-16 file drops the zero bytes but keeps the byte order mark.
func SecretVariable(value string) string {
	for _, utf16 := range []string{"\xFF\xFE", "\xFE\xFF"} {
		if rest, marked := strings.CutPrefix(value, utf16); marked && utf8.ValidString(rest) {
			value = rest
		}
	}
	return Secret([]byte(value))
}

// QuotesAround reports whether a value is in typographic quotes, as word processors and web
// pages write them. File formats treat these as part of the value.
func QuotesAround(value string) bool {
	const opening, closing = "“„‟«‘‚‛”’", "”“»’‘"
	first, n := utf8.DecodeRuneInString(value)
	last, m := utf8.DecodeLastRuneInString(value)
	hasTwoMultibyteEnds := len(value) >= n+m && n > 1 && m > 1
	return hasTwoMultibyteEnds && strings.ContainsRune(opening, first) && strings.ContainsRune(closing, last)
}

// The message and the fix for a value in typographic quotes.
const (
	Quotes         = "the typographic quotes around this value would be part of it"
	StraightQuotes = `use straight quotes ("); to keep typographic ones, put straight quotes around them`
)

// IsAddress reports whether s is an e-mail address without a name. It can have letters of any alphabet,
// but no typographic quotes and no-break spaces, which word processors and web pages add.
func IsAddress(s string) bool {
	a, err := mail.ParseAddress(s)
	return err == nil && a.Address == s && !strings.ContainsFunc(s, func(r rune) bool {
		return r <= ' ' || r >= utf8.RuneSelf && !stdunicode.In(r, stdunicode.L, stdunicode.M, stdunicode.N)
	})
}

// Error is the position of the first text that can't be decoded.
type Error struct {
	Line, Column int // from 1; columns are characters
}

func (e *Error) Error() string {
	return fmt.Sprintf("line %d, column %d: %s; %s", e.Line, e.Column, Undecodable, SaveAsUTF8)
}

// The parts of an [Error]: what is wrong and how to fix it.
const (
	Undecodable = "this character can't be decoded"
	SaveAsUTF8  = "save the file as UTF-8"
)

// Check returns an [*Error] if the text has bytes that couldn't be decoded.
func Check(text []byte) error {
	if utf8.Valid(text) {
		return nil
	}
	at := 0
	for {
		r, size := utf8.DecodeRune(text[at:])
		if r == utf8.RuneError && size == 1 {
			before := text[:at]
			return &Error{
				Line:   1 + bytes.Count(before, []byte("\n")),
				Column: 1 + utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]),
			}
		}
		at += size
	}
}

// marking turns input that a decoder of package encoding can't decode into invalid UTF-8. Such
// decoders return U+FFFD instead, which could also be a character of the file.
type marking struct{ transform.Transformer }

func (m marking) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = m.Transformer.Transform(dst, src, atEOF)
	if bytes.Contains(src[:nSrc], []byte("\uFFFD")) { // the input is UTF-8, which is only copied
		return nDst, nSrc, err
	}

	for rest := dst[:nDst]; ; {
		at := bytes.Index(rest, []byte("\uFFFD"))
		if at < 0 {
			return nDst, nSrc, err
		}
		rest = rest[at+copy(rest[at:], "\xFF\xFF\xFF"):]
	}
}

// cleaner drops byte order marks and writes line breaks as LF. It makes NUL invalid UTF-8:
// PowerShell appends UTF-16 to files in other encodings.
type cleaner struct {
	afterCR bool // a following LF is part of the line break
}

func (c *cleaner) Reset() { c.afterCR = false }

func (c *cleaner) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	for nSrc < len(src) {
		rest := src[nSrc:]
		switch {
		case c.afterCR && rest[0] == '\n':
			nSrc++
		case bytes.HasPrefix(rest, []byte(mark)):
			nSrc += len(mark)
			continue // a mark between CR and LF doesn't come from a joined file, but is harmless
		case !atEOF && len(rest) < len(mark) && strings.HasPrefix(mark, string(rest)):
			return nDst, nSrc, transform.ErrShortSrc
		case nDst == len(dst):
			return nDst, nSrc, transform.ErrShortDst
		case rest[0] == '\r':
			dst[nDst] = '\n'
			nDst, nSrc = nDst+1, nSrc+1
			c.afterCR = true
			continue
		case rest[0] == 0:
			dst[nDst] = 0xFF
			nDst, nSrc = nDst+1, nSrc+1
		default:
			n := copy(dst[nDst:], rest[:plain(rest)])
			nDst, nSrc = nDst+n, nSrc+n
		}
		c.afterCR = false
	}
	return nDst, nSrc, nil
}

// plain returns the number of bytes before the next byte order mark, line break or NUL.
func plain(text []byte) int {
	n := len(text)
	for _, special := range []byte{'\r', mark[0], 0} {
		if at := bytes.IndexByte(text[1:n], special); at >= 0 {
			n = at + 1
		}
	}
	return n
}
