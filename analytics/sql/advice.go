package sql

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file chooses the message for a statement that the guard has refused. There is often no syntax
// tree, so it reads the text. A wrong guess only gives less helpful advice.

var (
	errNotReadOnly = refuse("only read-only statements are allowed: SELECT, FROM, WITH, VALUES, DESCRIBE, SUMMARIZE")

	// For a PIVOT without an IN list, DuckDB first creates a type for the values, which is a write.
	errPivotWithoutList = refuse("PIVOT needs a list of constant values with IN for each column after ON, such as: " +
		"PIVOT downloads ON platform IN ('linux', 'macos', 'windows') USING count(*) GROUP BY version")
)

var (
	commentOrQuoted = regexp.MustCompile(`(?s)--[^\n]*|/\*.*?\*/|'[^']*'|"[^"]*"|\$\$.*?\$\$`)
	pivotKeyword    = regexp.MustCompile(`\bpivot(_wider)?\b`)
	otherStatement  = regexp.MustCompile(`\b(create|insert|update|delete|merge|drop|alter|truncate|copy|set|prepare|explain)\s`)
	listingPragma   = regexp.MustCompile(`^pragma\s+(show|table_info)`)
	shellCommand    = regexp.MustCompile(`^[\\.][a-z?]`)
)

// bareText returns a query in lower case, without comments and quoted text.
func bareText(query string) string {
	return strings.ToLower(strings.TrimSpace(commentOrQuoted.ReplaceAllString(query, " ")))
}

// isShellCommand reports whether a query is a command such as psql's \dt or SQLite's .tables.
func isShellCommand(query string) bool { return shellCommand.MatchString(bareText(query)) }

// refuseNonSelect returns the error for a valid query that DuckDB doesn't parse as a SELECT.
func (g *guard) refuseNonSelect(query string) error {
	text := bareText(query)
	switch {
	case listingPragma.MatchString(text):
		return g.refuseListing("PRAGMA is not allowed")
	case pivotKeyword.MatchString(text) && !otherStatement.MatchString(text):
		return errPivotWithoutList
	default:
		return errNotReadOnly
	}
}

// refuseListing returns the error for an attempt to list tables or columns.
func (g *guard) refuseListing(cause string) error {
	return refuse("%s; the views are: %s; DESCRIBE lists the columns of one, such as DESCRIBE events", cause, g.viewNames())
}

func (g *guard) viewNames() string { return strings.Join(slices.Sorted(maps.Keys(g.views)), ", ") }
