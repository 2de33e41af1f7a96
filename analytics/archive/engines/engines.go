// Package engines generates the SQL statements that create the views "events" and "downloads" over an archive in other query
// engines. The views are built from the same columns and definitions as a node's views, so the same query gives the same answer.
package engines

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// Engine is a program that reads Delta Lake tables.
type Engine string

// The engines.
const (
	Trino      Engine = "trino"
	Spark      Engine = "spark"
	ClickHouse Engine = "clickhouse"
	DuckDB     Engine = "duckdb"
)

// schema is the schema or database that contains the views.
const schema = "tallygate"

// dialect is what differs between engines.
type dialect struct {
	prepare func(at Location) []string // statements before the views
	table   func(at Location, name, folder string) string
	uuid    string // format of the SQL expression that converts the 16 bytes in %s to a UUID
}

// trinoSchema is the schema's full name in Trino. It assumes that the Delta Lake connector's catalog is called
// "delta", as in Trino's manual.
const trinoSchema = "delta." + schema

var dialects = map[Engine]dialect{
	Trino: {
		prepare: func(at Location) []string {
			register := func(name, folder string) string {
				return fmt.Sprintf("CALL delta.system.register_table(schema_name => '%s', table_name => '%s', table_location => %s)", schema, name, sqltext.Quote(at.uri("s3", folder)))
			}
			return []string{"CREATE SCHEMA IF NOT EXISTS " + trinoSchema, "USE " + trinoSchema, register(recordedTable, ""), register(namesTable, NamesDir)}
		},
		table: func(_ Location, name, _ string) string { return name },
		uuid:  "CAST(%s AS uuid)",
	},
	Spark: {
		prepare: func(Location) []string {
			return []string{"SET TIME ZONE 'UTC'", "CREATE SCHEMA IF NOT EXISTS " + schema, "USE " + schema}
		},
		table: func(at Location, _, folder string) string {
			return "delta.`" + strings.ReplaceAll(at.uri("s3a", folder), "`", "``") + "`"
		},
		uuid: "regexp_replace(lower(hex(%s)), '(.{8})(.{4})(.{4})(.{4})(.{12})', '$1-$2-$3-$4-$5')",
	},
	ClickHouse: {
		prepare: func(Location) []string { return []string{"CREATE DATABASE IF NOT EXISTS " + schema, "USE " + schema} },
		table: func(at Location, _, folder string) string {
			if at.Bucket == "" {
				return "deltaLakeLocal(" + sqltext.Quote(at.path(folder)) + ")"
			}
			return "deltaLake(" + sqltext.Quote(at.url(folder)) + ")"
		},
		uuid: "toUUIDOrNull(hex(%s))",
	},
	DuckDB: {
		prepare: func(Location) []string { return []string{"INSTALL delta", "SET TimeZone = 'UTC'"} },
		table: func(at Location, _, folder string) string {
			return "delta_scan(" + sqltext.Quote(at.uri("s3", folder)) + ")"
		},
		uuid: "CAST(%s AS UUID)",
	},
}

// The names of the archive's tables, in engines that register them.
const (
	recordedTable = "recorded_events"
	namesTable    = "names"
)

// Statements returns the statements for an archive, in order. It returns none for an unknown engine.
func Statements(engine Engine, at Location) []string {
	d, ok := dialects[engine]
	if !ok {
		return nil
	}
	return append(d.prepare(at), Views(engine, d.table(at, recordedTable, ""), d.table(at, namesTable, NamesDir))...)
}

// Views returns the statements that create the views from the two tables of an archive.
func Views(engine Engine, recorded, names string) []string {
	var events, downloads []string
	for _, c := range event.Columns {
		if !c.Public() {
			continue
		}

		events = append(events, dialects[engine].selected(c))
		if !slices.Contains(report.NotInDownloads(), c.Name) {
			downloads = append(downloads, c.Name)
		}
	}

	joined := slicesx.Join(subjectColumns, "\n    AND ", func(name string) string { return "n." + recordedPrefix + name + " = coalesce(e." + name + ", '')" })
	return []string{
		"CREATE OR REPLACE VIEW events AS SELECT\n    " + strings.Join(events, ",\n    ") +
			"\nFROM (SELECT *,\n    " + report.Counted + " AS is_counted,\n    " + strings.Join(strings.Fields(report.Uncounted), " ") + " AS why_uncounted" +
			"\n    FROM " + recorded + ") e\nLEFT JOIN " + names + " n ON " + joined,
		"CREATE OR REPLACE VIEW downloads AS SELECT\n    " + strings.Join(downloads, ", ") + "\nFROM events WHERE " + report.InDownloads,
	}
}

// selected returns the expression for a column of the "events" view.
func (d dialect) selected(c *event.Column) string {
	value := "e." + c.Name
	switch {
	case c.Name == "counted":
		value = "e.is_counted"
	case c.Name == "uncounted":
		value = "e.why_uncounted"
	case c.Type == "UUID":
		value = fmt.Sprintf(d.uuid, value)
	case slices.Contains(renamedColumns, c.Name):
		value = "coalesce(n." + currentPrefix + c.Name + ", " + value + ")"
	}
	return value + " AS " + c.Name
}
