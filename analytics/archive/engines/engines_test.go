package engines

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The views themselves are compared with a node's in package archive, and run in Trino by the end-to-end tests.
func TestStatementsNameTheArchive(t *testing.T) {
	for _, tt := range []struct {
		engine        Engine
		archive, want string
	}{
		{Trino, "https://s3.example.org/bucket/a/b/?region=eu", "table_location => 's3://bucket/a/b/_names'"},
		{Trino, "/mnt/it's/", "table_location => 'file:///mnt/it''s')"},
		{Spark, "s3://bucket", "FROM delta.`s3a://bucket`"},
		{ClickHouse, "http://s3.example.org:9000/bucket/a", "FROM deltaLake('http://s3.example.org:9000/bucket/a/')"},
		{ClickHouse, "/mnt/archive", "JOIN deltaLakeLocal('/mnt/archive/_names')"},
		{DuckDB, "s3://bucket/a", "FROM delta_scan('s3://bucket/a')"},
	} {
		at, err := ParseLocation(tt.archive)
		require.NoError(t, err, "%s, %s", tt.engine, tt.archive)
		got := strings.Join(Statements(tt.engine, at), ";\n")
		assert.Contains(t, got, tt.want, "%s, %s", tt.engine, tt.archive)
	}

	for _, archive := range []string{"", "archive", "https://s3.example.org", "ftp://host/bucket"} {
		_, err := ParseLocation(archive)
		assert.ErrorIs(t, err, ErrLocation, "location %q", archive)
	}
}
