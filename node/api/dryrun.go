package api

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// DryRunParam is the query parameter that asks for a dry run. This file only reads it: the dry run itself is [change.Service.Prepare].
const DryRunParam = "dry_run"

const dryRunSpelling = `dry[-_. ]?run`

var (
	// dryRunName also matches the names that libraries make of flags and lists, such as --dry-run and dryRun[].
	dryRunName = regexp.MustCompile(`(?i)^\W*` + dryRunSpelling + `(\[\d*\])?\s*$`)

	// swallowedDryRun matches the parameter after a wrong separator, which makes it a part of the previous value.
	swallowedDryRun = regexp.MustCompile(`(?i)[;?]` + dryRunSpelling + `(=|;|$)`)

	dryRunAnywhere = regexp.MustCompile(`(?i)` + dryRunSpelling)
)

// IsDryRunName reports whether name is a spelling of [DryRunParam], such as dry-run, dryRun or DRY_RUN.
func IsDryRunName(name string) bool { return dryRunName.MatchString(name) }

// IsDryRun reports whether a raw query asks for a dry run. It returns an error if a value is missing or can't be read, or if the
// values disagree.
func IsDryRun(rawQuery string) (bool, error) {
	var values []bool
	for pair := range strings.SplitSeq(rawQuery, "&") {
		// net/url drops a pair with a semicolon or a wrong escape, which would turn a dry run into a change.
		parsed, malformed := url.ParseQuery(pair)
		rawName, _, _ := strings.Cut(pair, "=")
		if malformed != nil && dryRunAnywhere.MatchString(rawName) || swallowedDryRun.MatchString(pair) {
			return false, errors.New(DryRunParam + " can't be read, so nothing was stored; send " + DryRunParam + "=true, and separate parameters with &")
		}

		for name := range parsed {
			if !IsDryRunName(name) {
				continue
			}

			value, err := strconv.ParseBool(parsed.Get(name))
			if err != nil {
				return false, errors.New(name + " must be true or false")
			}
			values = append(values, value)
		}
	}

	isDryRun := slices.Contains(values, true)
	if isDryRun && slices.Contains(values, false) {
		return false, errors.New(DryRunParam + " is both true and false, so nothing was stored; send it only once, in one spelling")
	}
	return isDryRun, nil
}

// WithoutEmptyDryRun removes "dry_run=" from a raw query, for operations in which an empty value means unset. Scripts send that
// for an empty variable. A bare "dry_run" stays, because its sender wants a dry run. [url.Values] can't tell the two apart.
func WithoutEmptyDryRun(rawQuery string) string {
	isEmpty := func(pair string) bool { return pair == DryRunParam+"=" }
	return strings.Join(slices.DeleteFunc(strings.Split(rawQuery, "&"), isEmpty), "&")
}

// maxBody is the size of the largest body that an operation without a dry run accepts.
const maxBody = 1 << 20

// RefuseDryRun returns an error if the query or the body of a request asks for a dry run. Every operation that changes something
// must pass it, unless the operation has a dry run. Only the value false is accepted.
//
// It reads the body even if the operation has none, because some clients send the options of a DELETE there. It replaces r.Body,
// so that the operation can still read it.
func RefuseDryRun(r *http.Request) error {
	var body []byte
	if r.Body != nil {
		var err error
		if body, err = io.ReadAll(io.LimitReader(r.Body, maxBody)); err != nil {
			return &Error{Status: http.StatusBadRequest, Code: "invalid-request", Message: "cannot read the request body: " + err.Error()}
		}
		r.Body = struct {
			io.Reader
			io.Closer
		}{io.MultiReader(bytes.NewReader(body), r.Body), r.Body}
	}

	inQuery, unclear := IsDryRun(r.URL.RawQuery)
	if !inQuery && unclear == nil && !asksForDryRun(body) {
		return nil
	}
	return invalid("no-dry-run", DryRunParam, "this operation has no dry run, so nothing was changed; to make the change, leave out "+DryRunParam)
}

// asksForDryRun reports whether a request body asks for a dry run. In a JSON object only the top-level keys count, because the
// rest is the caller's data, such as a variable with that name. Any other body, such as a form, is never stored, so the name
// counts wherever it stands.
func asksForDryRun(body []byte) bool {
	body, _ = io.ReadAll(text.SkipMark(bytes.NewReader(body))) // reading from memory never fails

	// A map would keep only the last value of a key that is repeated.
	object := json.NewDecoder(bytes.NewReader(body))
	if first, _ := object.Token(); first != json.Delim('{') || !json.Valid(body) {
		return dryRunAnywhere.Match(body)
	}
	for object.More() {
		key, _ := object.Token() // the JSON is valid
		var value json.RawMessage
		_ = object.Decode(&value) // as above
		if name, _ := key.(string); IsDryRunName(name) && string(value) != "false" {
			return true
		}
	}
	return false
}
