package accesslog

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"
)

// unwrapContainer returns the line that a container has written, if a line is from the files of Docker or Kubernetes.
func unwrapContainer(line string) string {
	if strings.HasPrefix(line, `{"log":"`) {
		return strings.TrimSpace(gjson.Get(line, "log").Str)
	}

	const longestPrefix = len("2026-11-02T09:30:00.123456789+01:00 stdout F ")
	for _, mark := range []string{" stdout F ", " stderr F "} {
		if at := strings.Index(line[:min(len(line), longestPrefix)], mark); at >= 0 {
			return line[at+len(mark):]
		}
	}
	return line
}

// readWrapped is [Parser.read] for a line that may be an entry of syslog or journald.
//
// It first reads the whole line, because a user's format may describe the entry's header too. If that succeeds, the result
// determines the line's [identity], even if the machine name in the syslog header was mistaken for the request's host.
func (p *Parser) readWrapped(line string) error {
	wholeErr := p.read(line)
	isDescribed := p.format.template != nil

	// The recognized formats skip syslog's traditional header themselves.
	isRead := wholeErr == nil && !isDescribed && !mayBeRFC5424(line)
	if isRead || errors.Is(wholeErr, errEvent) {
		return wholeErr
	}

	message, isEntry := systemMessage(line)
	switch {
	case !isEntry:
		return wholeErr
	case wholeErr != nil:
		return p.readMessage(message)
	}

	whole := p.request.identity
	err := p.read(message)
	describesHeader := isDescribed && !p.request.Addr.IsValid()
	if err != nil || describesHeader {
		return p.read(line)
	}

	p.request.identity = whole
	return nil
}

var errOmitted = errors.New("journalctl has left out a long message; run it with --all")

// omitted is what journalctl writes in place of a long message.
const omitted = "null"

// readMessage parses a message from syslog or journald. Not every message is a request: "Started nginx.service" is an example.
func (p *Parser) readMessage(message string) error {
	if message == omitted {
		return errOmitted
	}

	err := p.read(message)
	isUnknown := errors.Is(err, errUnknown) || errors.Is(err, errMismatch)
	if isUnknown && !mentionsRequest(message) {
		return ErrNoRequest
	}
	return err
}

var (
	// rfc5424 matches the header of RFC 5424, section 6, which may follow the entry's length (RFC 6587):
	//
	//	<PRIORITY>1 TIME HOST PROGRAM PID ID [STRUCTURED DATA]
	rfc5424 = regexp.MustCompile(`^(?:\d+ )?<\d{1,3}>1 (?:\S+ ){5}(?:-|(?:\[(?:[^"\]]|"(?:[^"\\]|\\.)*")*\])+)(?: +\x{FEFF}?|$)`)

	// traditional matches the header of RFC 3164, also as rsyslog and journalctl write it:
	//
	//	<PRIORITY>TIME HOST PROGRAM[PID]:
	traditional = regexp.MustCompile(`^(?:<\d{1,3}>)?(?:\w{3} [ \d]\d [\d:.]{8,}|\d{4}-\d\d-\d\dT\S+) (?:\S+ )??[^\s:]+: +`)
)

// mayBeRFC5424 is a quick test for [rfc5424].
func mayBeRFC5424(line string) bool {
	return strings.Contains(line[:min(len(line), len("65535 <191>1 "))], ">1 ")
}

// systemMessage extracts the message from a syslog or journald entry. ok is false for any other line.
func systemMessage(line string) (message string, ok bool) {
	if strings.HasPrefix(line, "{") {
		return journalMessage(line)
	}

	header := traditional
	if mayBeRFC5424(line) {
		header = rfc5424
	}
	end := len(header.FindString(line))
	return line[end:], end > 0
}

// journalMessage returns the message of a line of `journalctl -o json`.
func journalMessage(line string) (message string, ok bool) {
	value := gjson.Get(line, "MESSAGE")
	if !value.Exists() || !gjson.Valid(line) {
		return "", false
	}
	marks := gjson.GetMany(line, "__REALTIME_TIMESTAMP", "__CURSOR", "_SYSTEMD_UNIT", "SYSLOG_IDENTIFIER")
	if !slices.ContainsFunc(marks, gjson.Result.Exists) {
		return "", false
	}

	switch {
	case value.Type == gjson.Null:
		return omitted, true
	case !value.IsArray():
		return strings.TrimSpace(value.Str), true
	}

	// A message with control characters or invalid UTF-8 is a list of bytes.
	var text []byte
	for _, b := range value.Array() {
		text = append(text, byte(b.Uint()))
	}
	return strings.TrimSpace(string(text)), true
}
