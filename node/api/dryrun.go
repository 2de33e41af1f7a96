package api

import (
	"errors"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// DryRunParam is the query parameter that asks for a dry run.
const DryRunParam = "dry_run"

// DryRunSpellings all mean [DryRunParam], so that a trial never stores anything. Nodes up to 0.7.0 know only the first.
var DryRunSpellings = []string{DryRunParam, "dry-run", "dryRun"}

// IsDryRun reports whether a raw query asks for a dry run. It returns an error if a value is missing or can't be read, or if the
// values disagree.
func IsDryRun(rawQuery string) (bool, error) {
	var values []bool
	for pair := range strings.SplitSeq(rawQuery, "&") {
		// net/url drops a pair with a semicolon or a wrong escape, which would turn a trial into a change.
		parsed, malformed := url.ParseQuery(pair)
		if malformed != nil && namesDryRun(pair) {
			return false, errors.New(DryRunParam + " can't be read, so nothing was stored; send " + DryRunParam + "=true, and separate parameters with &")
		}

		for _, name := range DryRunSpellings {
			if !parsed.Has(name) {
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

// namesDryRun reports whether a malformed part of a query has a parameter for a dry run.
func namesDryRun(malformed string) bool {
	for pair := range strings.SplitSeq(malformed, ";") {
		name, _, _ := strings.Cut(pair, "=")
		if slices.Contains(DryRunSpellings, name) {
			return true
		}
	}
	return false
}

// WithoutEmptyDryRun removes "dry_run=" from a raw query, for operations in which an empty value means unset. Scripts send that
// for an empty variable. A bare "dry_run" stays, because its sender wants a trial. [url.Values] can't tell the two apart.
func WithoutEmptyDryRun(rawQuery string) string {
	isEmpty := func(pair string) bool { return pair == DryRunParam+"=" }
	return strings.Join(slices.DeleteFunc(strings.Split(rawQuery, "&"), isEmpty), "&")
}
