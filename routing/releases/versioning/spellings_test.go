package versioning

import (
	"database/sql"
	"encoding/csv"
	"fmt"
	"os"
	"testing"

	_ "github.com/duckdb/duckdb-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// column is a function whose results are a column of testdata/spellings.tsv.
type column struct {
	of  func(text string) any
	sql func(column string) string // nil if it has no twin
}

func columnOf[T any](of func(string) T, sql func(string) string) column {
	return column{func(text string) any { return of(text) }, sql}
}

func releaseKeyColumn(kind catalog.PackageType) column {
	return columnOf(func(text string) string { return ReleaseKey(kind, text) }, func(c string) string { return ReleaseKeySQL(kind, c) })
}

var columns = map[string]column{
	"OfTag":             columnOf(OfTag, OfTagSQL),
	"Variant":           columnOf(Variant, nil),
	"Numbers":           columnOf(Numbers, NumbersSQL),
	"Major":             columnOf(Major, MajorSQL),
	"Minor":             columnOf(Minor, MinorSQL),
	"Base":              columnOf(Base, BaseSQL),
	"WithoutBuild":      columnOf(WithoutBuild, nil),
	"image key":         releaseKeyColumn(catalog.Docker),
	"file key":          releaseKeyColumn(catalog.File),
	"Python key":        releaseKeyColumn(catalog.Python),
	"npm key":           releaseKeyColumn(catalog.NPM),
	"IsVersion":         columnOf(IsVersion, nil),
	"IsComparable":      columnOf(IsComparable, nil),
	"IsPreRelease":      columnOf(IsPreRelease, IsPreReleaseSQL),
	"IsPlainRelease":    columnOf(IsPlainRelease, nil),
	"BeginsWithVersion": columnOf(BeginsWithVersion, BeginsWithVersionSQL),
	"IsFullTag":         columnOf(IsFullTag, IsFullTagSQL),
	"IsFinalTag":        columnOf(IsFinalTag, IsFinalTagSQL),
}

// readSpellings returns the rows of the table. The first has the names of the columns.
func readSpellings(t *testing.T) [][]string {
	t.Helper()
	file, err := os.Open("testdata/spellings.tsv")
	require.NoError(t, err)
	defer file.Close()

	table := csv.NewReader(file)
	table.Comma, table.Comment = '\t', '#'
	rows, err := table.ReadAll()
	require.NoError(t, err)
	require.Len(t, rows[0], len(columns)+1, "columns of the table")
	return rows
}

// cell returns a result as the table writes it.
func cell(text string, result any) string {
	switch result {
	case true:
		return "yes"
	case false, "":
		return "-"
	case text:
		return "="
	}
	return fmt.Sprint(result)
}

func TestSpellings(t *testing.T) {
	rows := readSpellings(t)
	for _, row := range rows[1:] {
		for i, name := range rows[0][1:] {
			assert.Equal(t, row[i+1], cell(row[0], columns[name].of(row[0])), "%s of %s", name, row[0])
		}
	}
}

func TestSpellingsInSQL(t *testing.T) {
	db, err := sql.Open("duckdb", "")
	require.NoError(t, err)
	defer db.Close()

	rows := readSpellings(t)
	for i, name := range rows[0][1:] {
		twin := columns[name].sql
		if twin == nil {
			continue
		}

		for _, row := range rows[1:] {
			var result any
			err := db.QueryRowContext(t.Context(), "SELECT "+twin("spelling")+" FROM (SELECT ?::VARCHAR AS spelling)", row[0]).Scan(&result)
			require.NoError(t, err, name)
			assert.Equal(t, row[i+1], cell(row[0], result), "%s of %s in SQL", name, row[0])
		}
	}
}

// The Releases page, a filter and a withdrawal must agree on which spellings belong to a release.
func TestAReleaseCoversTheSpellingsWithItsKey(t *testing.T) {
	rows := readSpellings(t)[1:]
	for _, kind := range []catalog.PackageType{catalog.Docker, catalog.File, catalog.Python, catalog.NPM} {
		p := &catalog.Package{Type: kind}
		for _, release := range []string{"1.4", "1.4.0", "1.4.2", "3.7.0", "4.0.19", "2031"} {
			require.True(t, IsReleaseName(kind, release), "%s names a release of a %s package", release, kind)

			for _, row := range rows {
				sameKey := ReleaseKey(kind, row[0]) == ReleaseKey(kind, release)
				assert.Equal(t, sameKey, Covers(p, release, row[0]), "whether %s of a %s package covers %s", release, kind, row[0])
			}
		}
	}
}

func FuzzATagBelongsToItsOwnVersion(f *testing.F) {
	for _, tag := range []string{"v1.4.2-rc.1-alpine", "distroless-3.7.0-M1_jre", "2031-04-05-slim", "latest"} {
		f.Add(tag)
	}

	image := &catalog.Package{Type: catalog.Docker}
	f.Fuzz(func(t *testing.T, tag string) {
		version := OfTag(tag)
		if version != "" && version == InTag(version) {
			assert.True(t, Covers(image, version, tag), "whether %q covers %q", version, tag)
		}
	})
}
