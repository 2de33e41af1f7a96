package delta

import (
	"encoding/json"
	"net/url"
	"time"
)

// action is a line of a commit, or a row of a checkpoint. One field is set.
type action struct {
	CommitInfo *commitInfo `json:"commitInfo,omitempty"`
	Protocol   *protocol   `json:"protocol,omitempty"`
	Metadata   *metadata   `json:"metaData,omitempty"`
	Add        *add        `json:"add,omitempty"`
	Remove     *remove     `json:"remove,omitempty"`
}

type commitInfo struct {
	Timestamp int64  `json:"timestamp"` // all times are in milliseconds
	Operation string `json:"operation"`
	Engine    string `json:"engineInfo"`
}

type metadata struct {
	ID            string            `json:"id"`
	Format        format            `json:"format"`
	Schema        string            `json:"schemaString"`
	Partitions    []string          `json:"partitionColumns"`
	Configuration map[string]string `json:"configuration"`
	Created       int64             `json:"createdTime"`
}

type format struct {
	Provider string            `json:"provider"`
	Options  map[string]string `json:"options"`
}

type add struct {
	Path       string             `json:"path"` // a relative URI
	Partition  map[string]*string `json:"partitionValues"`
	Size       int64              `json:"size"`
	Modified   int64              `json:"modificationTime"`
	DataChange bool               `json:"dataChange"`
	Stats      string             `json:"stats,omitempty"`
}

type remove struct {
	Path       string `json:"path"`
	Deleted    int64  `json:"deletionTimestamp"`
	DataChange bool   `json:"dataChange"`
}

// checkpointColumns are the columns of a checkpoint, besides the protocol. Readers expect txn and some other fields, although they are never set.
var checkpointColumns = []Column{
	{"txn", "STRUCT(appId VARCHAR, version BIGINT, lastUpdated BIGINT)"},
	{"add", "STRUCT(path VARCHAR, partitionValues MAP(VARCHAR, VARCHAR), size BIGINT, modificationTime BIGINT, dataChange BOOLEAN, " +
		"stats VARCHAR, tags MAP(VARCHAR, VARCHAR))"},
	{"remove", "STRUCT(path VARCHAR, deletionTimestamp BIGINT, dataChange BOOLEAN)"},
	{"metaData", "STRUCT(id VARCHAR, name VARCHAR, description VARCHAR, format STRUCT(provider VARCHAR, options MAP(VARCHAR, VARCHAR)), " +
		"schemaString VARCHAR, partitionColumns VARCHAR[], configuration MAP(VARCHAR, VARCHAR), createdTime BIGINT)"},
}

// Column is a column with its type in DuckDB, which writes the files.
type Column struct{ Name, Type string }

// types maps the supported DuckDB column types to their Delta Lake types.
var types = map[string]any{
	"VARCHAR": "string", "BLOB": "binary", "BOOLEAN": "boolean", "INTEGER": "integer", "BIGINT": "long", "DOUBLE": "double",
	"TIMESTAMP": "timestamp", // but see [protocol.typeOf]

	"MAP(VARCHAR, VARCHAR)": map[string]any{"type": "map", "keyType": "string", "valueType": "string", "valueContainsNull": true},
}

// schemaText returns the table schema as JSON. All columns are nullable, because older files lack the newer columns.
func schemaText(columns []Column, p *protocol) string {
	var fields []map[string]any
	for _, c := range columns {
		fields = append(fields, map[string]any{"name": c.Name, "type": p.typeOf(c), "nullable": true, "metadata": struct{}{}})
	}
	return jsonText(map[string]any{"type": "struct", "fields": fields})
}

// File is a Parquet file of a table. It must never change.
type File struct {
	Path        string // below the table's folder
	Bytes, Rows int64
	Partition   map[string]string // values by column; a missing column is NULL

	// Oldest and Newest enclose the values of [Table.TimeColumn], so that readers can skip the file.
	Oldest, Newest time.Time
}

// uri escapes a path for the log. The percent signs of escaped partition values are escaped again.
func uri(path string) string { return (&url.URL{Path: path}).EscapedPath() }

func (t *Table) newAdd(f File, now time.Time) *add {
	a := &add{Path: uri(f.Path), Partition: map[string]*string{}, Size: f.Bytes, Modified: now.UnixMilli(), DataChange: true}
	for _, column := range t.Partitions {
		a.Partition[column] = nil
		if value, ok := f.Partition[column]; ok {
			a.Partition[column] = &value
		}
	}

	stats := map[string]any{"numRecords": f.Rows}
	if t.TimeColumn != "" {
		// Statistics have only milliseconds, so the upper limit is rounded up. Without the Z, Trino 434 ignores them, also for timestamp_ntz.
		const layout = "2006-01-02T15:04:05.000Z"
		stats["minValues"] = map[string]string{t.TimeColumn: f.Oldest.UTC().Format(layout)}
		stats["maxValues"] = map[string]string{t.TimeColumn: f.Newest.Add(time.Millisecond - 1).UTC().Format(layout)}
		stats["nullCount"] = map[string]int{t.TimeColumn: 0}
	}
	a.Stats = jsonText(stats)
	return a
}

func jsonText(v any) string {
	text, _ := json.Marshal(v) // strings and numbers always encode
	return string(text)
}
