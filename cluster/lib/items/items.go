// Package items relates the items of a list to the variable that they belong to. Events store each item as a variable of its
// own, whose name has an index: plugins.0 and plugins.1 are items of plugins, and tools.0.name is an item of tools.name. If a
// query or a form repeats a key, its first value has no index.
//
// Recording, declarations, erasures and reports all use this package, so they agree on what a list is.
package items

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Max is the number of items that a list can have. A higher number in a name isn't an index, so status.404 is no item.
const Max = 128

// Empty is the value that is stored for a list without items.
const Empty = "[]"

// indexPattern matches what [parseIndex] accepts, with the dot before it.
const indexPattern = `\.(?:0|[1-9]\d?|1[01]\d|12[0-7])`

// parseIndex parses a part of a name that lies between dots.
func parseIndex(part string) (index int, ok bool) {
	startsWithDigit := part != "" && '0' <= part[0] && part[0] <= '9'
	if !startsWithDigit {
		return 0, false
	}

	index, err := strconv.Atoi(part)
	return index, err == nil && index < Max && part == strconv.Itoa(index)
}

func isIndex(part string) bool {
	_, ok := parseIndex(part)
	return ok
}

// Index returns the highest index in a stored name. isItem is false if the name has none.
func Index(stored string) (index int, isItem bool) {
	_, rest, found := strings.Cut(stored, ".")
	if !found {
		return 0, false
	}

	for part := range strings.SplitSeq(rest, ".") {
		if i, ok := parseIndex(part); ok {
			index, isItem = max(index, i), true
		}
	}
	return index, isItem
}

// IsItem reports whether a stored name has an index.
func IsItem(stored string) bool {
	_, isItem := Index(stored)
	return isItem
}

// List returns a stored name without its indexes.
func List(stored string) string {
	if !IsItem(stored) {
		return stored
	}

	parts := strings.Split(stored, ".")
	kept := slices.DeleteFunc(parts[1:], isIndex)
	return strings.Join(parts[:1+len(kept)], ".")
}

// ListSQL is [List] as an SQL expression, for the name in a column.
func ListSQL(column string) string {
	return "if(contains(" + column + ", '.'), regexp_replace(" + column + ", '(?:" + indexPattern + `)+(\.|$)', '\1', 'g'), ` + column + ")"
}

// Of reports whether a stored name is the given variable, or one of its items.
func Of(variable, stored string) bool { return stored == variable || List(stored) == variable }

// Examples returns a stored name for each way in which a filter on a variable can match: the name itself, and the name as an item of
// each list that it may be in. Ask [Covers] about these, because tools doesn't cover tools.name, but it does cover tools.0.name.
func Examples(variable string) []string {
	examples := []string{variable}
	if IsItem(variable) {
		return examples
	}

	for i, c := range variable {
		if c == '.' {
			examples = append(examples, variable[:i]+".0"+variable[i:])
		}
	}
	return examples
}

// Pattern returns a regular expression (RE2) that matches the whole names for which [Of] is true. The variable must have no index.
func Pattern(variable string) string {
	const indexes = "(?:" + indexPattern + ")*"
	return strings.ReplaceAll(regexp.QuoteMeta(variable), `\.`, indexes+`\.`) + indexes
}

// Covers reports whether declaring or erasing a variable applies to a stored name. Unlike [Of], it includes the members of items
// that are objects: tools covers tools.0.name.
func Covers(variable, stored string) bool {
	if !IsItem(stored) {
		return stored == variable
	}

	parts := strings.Split(stored, ".")
	for i := 1; i < len(parts); i++ {
		if isIndex(parts[i]) && Of(variable, strings.Join(parts[:i], ".")) {
			return true
		}
	}
	return Of(variable, stored)
}

// CoversPattern is [Covers] as a regular expression (RE2) for whole names.
func CoversPattern(variable string) string {
	return Pattern(variable) + "(?:" + indexPattern + `\..*)?`
}

// AnyCovers reports whether any of some variables [Covers] a stored name.
func AnyCovers(variables []string, stored string) bool {
	if !IsItem(stored) {
		return slices.Contains(variables, stored)
	}
	return slices.ContainsFunc(variables, func(variable string) bool { return Covers(variable, stored) })
}

// Repeats counts how often each key has occurred in one query or form.
type Repeats map[string]int

// Name returns the name under which the next value of a key is stored: first the key, then KEY.1, and so on. ok is false once the
// list is full.
func (r Repeats) Name(key string) (stored string, ok bool) {
	index := r[key]
	r[key]++
	if index == 0 || key == "" {
		return key, true
	}
	return key + "." + strconv.Itoa(index), index < Max
}
