package wire

import (
	"errors"
	"net/url"
	"slices"
	"strconv"
)

// DryRunSpellings all mean [DryRunParam], so that a trial never stores anything. Nodes up to 0.7.0 know only the first.
var DryRunSpellings = []string{DryRunParam, "dry-run", "dryRun"}

// IsDryRun reports whether a query asks for a dry run. It returns an error if a value can't be read, or if the values disagree.
func IsDryRun(query url.Values) (bool, error) {
	var values []bool
	for _, name := range DryRunSpellings {
		for _, text := range query[name] {
			value, err := strconv.ParseBool(text)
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
