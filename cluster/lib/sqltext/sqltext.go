// Package sqltext writes values into SQL where DuckDB accepts no parameter, as in views and in the file name of COPY.
package sqltext

import "strings"

// Quote returns text as an SQL string literal. A backslash has no special meaning in one.
func Quote(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
