package template

import (
	"regexp"
	"strings"
)

// AppendRaw appends a part of a request's URL unchanged, except that "#" and bytes that are invalid
// in a URL are percent-encoded, so that the result is valid in a Location header.
func AppendRaw(dst []byte, s string) []byte {
	for i := range len(s) {
		c := s[i]
		isValid := classes[c] != other || c == '%'
		if isValid && c != '#' {
			dst = append(dst, c)
		} else {
			dst = appendTriplet(dst, c)
		}
	}
	return dst
}

// signature finds a signature in a query.
var signature = regexp.MustCompile(`(?i)(?:signature|sig|hmac|token)=`)

// EncodePlus writes each "+" in a path as "%2B", because Amazon S3 and similar stores read a "+" there as a
// space. With a signature in the query, the path stays as it is, because the signature may cover its bytes.
func EncodePlus(path, query string) string {
	if strings.IndexByte(path, '+') < 0 || signature.MatchString(query) {
		return path
	}
	return strings.ReplaceAll(path, "+", "%2B")
}

// class is the class of a byte in a URI (RFC 3986 section 2).
type class uint8

const (
	other      class = iota // never as itself in a URI: space, quotes, controls, non-ASCII
	unreserved              // section 2.3
	reserved                // section 2.2: gen-delims and sub-delims
)

var classes = func() (t [256]class) {
	for _, c := range []byte("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~") {
		t[c] = unreserved
	}
	for _, c := range []byte(":/?#[]@!$&'()*+,;=") {
		t[c] = reserved
	}
	return t
}()

const upperHex = "0123456789ABCDEF"

// unhex returns the value of a hex digit, or a number above 15.
func unhex(c byte) byte {
	switch {
	case '0' <= c && c <= '9':
		return c - '0'
	case 'a' <= c && c <= 'f':
		return c - 'a' + 10
	case 'A' <= c && c <= 'F':
		return c - 'A' + 10
	}
	return 255
}

// triplet decodes the percent-encoded byte at s[i:].
func triplet[S string | []byte](s S, i int) (b byte, ok bool) {
	if i+2 >= len(s) || s[i] != '%' {
		return 0, false
	}
	hi, lo := unhex(s[i+1]), unhex(s[i+2])
	return hi<<4 | lo, hi < 16 && lo < 16
}

func appendTriplet(dst []byte, b byte) []byte {
	return append(dst, '%', upperHex[b>>4], upperHex[b&15])
}

// appendEncoded appends s like an expansion of {v}: all except unreserved characters are
// percent-encoded (RFC 6570 section 3.2.1, "U").
func appendEncoded(dst []byte, s string) []byte {
	for i := range len(s) {
		if classes[s[i]] == unreserved {
			dst = append(dst, s[i])
		} else {
			dst = appendTriplet(dst, s[i])
		}
	}
	return dst
}

// appendReserved appends s like an expansion of {+v} or a literal: all except unreserved
// characters, reserved characters and triplets are percent-encoded (RFC 6570 section 3.2.1, "U+R").
func appendReserved(dst []byte, s string) []byte {
	for i := 0; i < len(s); i++ {
		switch {
		case classes[s[i]] != other:
			dst = append(dst, s[i])
		case s[i] == '%':
			if _, ok := triplet(s, i); ok {
				dst = append(dst, s[i:i+3]...)
				i += 2
				continue
			}
			dst = appendTriplet(dst, '%')
		default:
			dst = appendTriplet(dst, s[i])
		}
	}
	return dst
}

// mustEncode reports whether appendReserved changes a literal of a template.
func mustEncode(s string) bool {
	for i := range len(s) {
		if classes[s[i]] == other && s[i] != '%' {
			return true
		}
	}
	return false
}

// EscapePath encodes a path in the form of [Subject.Path] as clients do.
func EscapePath(path string) string {
	const plain = "/:@!$&'()*+,;="
	dst := make([]byte, 0, len(path))
	for i := 0; i < len(path); i++ {
		c := path[i]
		if _, ok := triplet(path, i); ok {
			dst = append(dst, path[i:i+3]...)
			i += 2
			continue
		}
		if classes[c] == unreserved || strings.IndexByte(plain, c) >= 0 {
			dst = append(dst, c)
		} else {
			dst = appendTriplet(dst, c)
		}
	}
	return string(dst)
}
