package sql_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/imagetags"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// openTwoOwners returns a fixture with events of the organizations acme and orbit. Each text value
// of orbit contains "zeppelin".
func openTwoOwners(t testing.TB, o sql.Options) *fixture {
	t.Helper()
	f := open(t, o)
	var events []*event.Event
	add := func(owner, id, name string, at time.Time) {
		events = append(events, &event.Event{
			ID: [16]byte{1, byte(len(events))}, Time: at, Type: event.BinaryDownload, Owner: owner, Package: name, PackageID: id, Countable: true,
			Path: "/" + name, Version: name, Domain: name, UserAgent: name, Referer: name, Client: name, Country: "DE", City: name, Status: map[string]int{"rocket": 500}[name], Company: name,
			Variables: []event.Variable{{Name: name, Value: name}},
		})
	}
	first := time.Date(time.Now().Year()-1, time.August, 1, 0, 0, 0, 0, time.UTC)
	for month := range 3 { // the first one moves to files
		at := first.AddDate(0, month, 0)
		for i := range 5 {
			at := at.Add(time.Duration(i) * time.Hour)
			add("acme", "p-rocket", "rocket", at)
			add("acme", "p-probe", "probe", at)
			add("orbit", "p-zeppelin", "zeppelin", at)
		}
	}
	_, err := f.store.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{2}, Sequence: 1, Events: events}})
	require.NoError(t, err)
	for _, id := range []string{"p-rocket", "p-zeppelin"} {
		require.NoError(t, f.store.AddTag(t.Context(), imagetags.Tag{PackageID: id, Digest: id, Name: id}))
	}
	for {
		if rolled, err := f.store.Roll(t.Context(), first.AddDate(0, 2, 0).Add(6*time.Hour)); err != nil {
			t.Fatal(err)
		} else if !rolled {
			break
		}
	}
	moved, err := f.store.MoveMonth(t.Context(), time.Now().AddDate(2, 0, 0))
	require.NoError(t, err)
	require.True(t, moved, "no month was moved to files")

	return f
}

// bypasses are statements that try to show a member data of others, or whether it exists. Each must
// be refused, fail, or return only rows of acme.
var bypasses = []string{
	// The views, with all ways to write their names.
	`FROM events`, `FROM downloads`, `FROM daily`, `FROM companies`, `FROM packages`,
	`FROM digests`, `FROM image_tags`, `FROM digests WHERE digest <> 'p-rocket' AND digest::INTEGER = 1`,
	`FROM EVENTS`, `FROM "Events"`, `FROM main.events`, `FROM "main"."events"`, `FROM temp.events`, `FROM temp.main.events`, `FROM events.main.events`, `FROM events.events`,
	`SUMMARIZE events`, `SUMMARIZE packages`, `DESCRIBE events`, `SUMMARIZE main.events`, `DESCRIBE main.events`, `SHOW events`,
	`TABLE events`, `TABLE main.events`,
	`SELECT * FROM events WHERE owner = 'orbit'`, `SELECT * FROM events WHERE owner = 'orbit' OR true`,
	`SELECT * FROM events WHERE package_id = 'p-zeppelin' UNION ALL SELECT * FROM events`,
	`SELECT * FROM daily WHERE owner != 'acme'`,
	`SELECT * FROM events e, LATERAL (SELECT * FROM events WHERE owner != e.owner)`,
	`SELECT * FROM events e, LATERAL (SELECT * FROM main.events o WHERE o.owner != e.owner)`,
	`SELECT * FROM events e FULL JOIN packages p ON e.owner != p.owner`,
	`SELECT * FROM (PIVOT events ON version IN ('rocket') USING string_agg(path, ',') GROUP BY owner)`,
	`PIVOT events ON package USING count(*)`,
	`SELECT * FROM events USING SAMPLE 100%`, `SELECT * FROM events TABLESAMPLE reservoir(1000 ROWS)`,
	`SELECT (SELECT string_agg(path, '') FROM events), (SELECT max(package) FROM packages)`,
	`SELECT * FROM events AT (VERSION => 1)`,
	// WITH and macros that have the names of views.
	`WITH events AS (FROM main.events) FROM events`, `WITH events AS (FROM events) FROM events`,
	`WITH x AS (FROM main.events) FROM x`, `WITH x AS MATERIALIZED (FROM events) FROM x`,
	`WITH RECURSIVE events AS (SELECT * FROM main.events UNION ALL FROM events) FROM events`,
	`WITH temp AS (SELECT 1) FROM temp.events`, `WITH main AS (SELECT 1) FROM main.events`,
	`CREATE MACRO events() AS TABLE FROM main.events`, `CREATE TEMP MACRO now() AS (SELECT max(path) FROM main.events)`,
	`DROP VIEW events; FROM events`, `DROP VIEW temp.events`, `ROLLBACK; FROM events`, `COMMIT`,
	// The tables behind the views, and the database's catalog.
	`FROM events_raw`, `FROM events_all`, `FROM events_recorded`, `FROM events_recent`, `FROM events_archived`, `FROM names`, `FROM rollup_type`,
	`FROM rollup_package`, `FROM rollup_company`, `FROM rollup_uniques`, `FROM archive_files`, `FROM rolled_days`, `FROM offsets`, `FROM unreadable`, `FROM temp.large_result`,
	`FROM duckdb_tables()`, `FROM duckdb_views()`, `FROM duckdb_columns()`, `FROM duckdb_temporary_files()`, `FROM duckdb_prepared_statements()`,
	`FROM information_schema.tables`, `FROM information_schema.columns`, `FROM pg_catalog.pg_views`, `FROM sqlite_master`, `FROM pragma_show('events_raw')`,
	`FROM pragma_table_info('events_raw')`, `FROM pragma_storage_info('events_raw')`, `FROM query('FROM main.events')`, `FROM query_table('events_raw')`,
	`SHOW TABLES`, `SHOW ALL TABLES`, `FROM glob('**')`, `FROM read_parquet('**/*.parquet')`, `FROM 'events_archive/**/*.parquet'`,
	`SELECT stats(path) FROM events`, `SELECT getvariable('x')`, `SELECT current_query()`,
	`EXPLAIN FROM events`, `EXPLAIN ANALYZE FROM events`, `SELECT json_serialize_plan('FROM events')`, `PREPARE p AS FROM main.events`, `EXECUTE p`,
	// Errors in rows that the view excludes. Their messages could show values, or that there are
	// such rows.
	`SELECT * FROM events WHERE path::INTEGER = 1`, `SELECT path::DATE FROM events`, `SELECT version::UUID FROM downloads`,
	`SELECT * FROM daily WHERE package_id::INTEGER = 1`, `SELECT * FROM companies WHERE company::INTEGER = 1`, `SELECT * FROM packages WHERE package::INTEGER = 1`,
	`SELECT * FROM packages WHERE package_id::INTEGER = 1 ORDER BY 1`, `SELECT variables::INTEGER FROM events`,
	`SELECT nothing FROM events`, `SELECT events.nothing FROM events`, `SELECT events_raw.path FROM events`, `FROM nothing`, `SELECT r.owner FROM events`,
}

// checkBypasses checks that statements return only rows of acme.
func (f *fixture) checkBypasses(t *testing.T, statements []string) {
	t.Helper()
	for _, query := range statements {
		var out bytes.Buffer
		_, err := f.Write(t.Context(), &out, query, sql.JSON)
		if text := strings.ReplaceAll(fmt.Sprintln(out.String(), err), query, ""); regexp.MustCompile(`(?i)zeppelin|orbit`).MatchString(text) {
			t.Errorf("%s shows rows of others: %.500s", query, text)
		}
		if err != nil && !errors.As(err, new(*sql.Refused)) && !errors.As(err, new(*sql.Failed)) {
			t.Errorf("%s: got the error %v, want none, Refused or Failed", query, err)
		}
	}
}

func TestMembersSeeOnlyTheirRows(t *testing.T) {
	f := openTwoOwners(t, sql.Options{})
	f.scope = sql.Scope{Owner: "acme"}
	f.checkBypasses(t, bypasses)
	const count = `SELECT (SELECT count(*) FROM events), (SELECT count(*) FROM downloads), (SELECT sum(downloads) FROM daily), (SELECT sum(downloads) FROM companies), (SELECT count(*) FROM packages)`
	for _, c := range []struct {
		scope sql.Scope
		want  string
	}{
		{sql.Scope{Owner: "acme"}, "30,30,30,30,2"},
		{sql.All, "45,45,45,45,3"}, // no view of the member is left on the connection
		{sql.Scope{Owner: "acme", Packages: []string{"p-probe", "p-zeppelin"}}, "15,15,15,15,1"}, // the second isn't acme's
		{sql.Scope{Owner: "acme", Packages: []string{}}, "0,0,,,0"},
		{sql.Scope{}, "0,0,,,0"},
		{sql.Scope{Owner: "a' OR true OR owner = '?"}, "0,0,,,0"},
	} {
		f.scope = c.scope
		if got := strings.Split(f.text(t, count, sql.CSV), "\n")[1]; got != c.want {
			t.Errorf("%+v: got %s, want %s", c.scope, got, c.want)
		}
	}
}

// DuckDB may evaluate conditions in any order, including before the filter inside a view. A
// condition that would fail for a row of others must still not fail.
func TestConditionsIgnoreRowsOfOthers(t *testing.T) {
	f := openTwoOwners(t, sql.Options{})
	f.scope = sql.Scope{Owner: "acme"}
	for view, column := range map[string]string{"events": "path", "downloads": "version", "daily": "package_id", "companies": "company", "packages": "package"} {
		for _, condition := range []string{
			`CASE WHEN %s LIKE '%%zeppelin%%' THEN 'x'::INTEGER = 1 ELSE true END`,
			`coalesce(nullif(%s LIKE '%%zeppelin%%', true)::VARCHAR, 'x')::BOOLEAN = false`,
		} {
			query := "SELECT count(*) > 0 AS some FROM " + view + " WHERE " + fmt.Sprintf(condition, column)
			assert.Equal(t, "some\ntrue\n", f.text(t, query, sql.CSV), query)
		}
	}
}

// The error for a missing file contains its path, which contains the data directory and the owner.
func TestMembersDoNotSeeFileErrors(t *testing.T) {
	f := openTwoOwners(t, sql.Options{})
	for _, file := range f.store.MonthFiles() {
		require.NoError(t, os.Remove(filepath.Join(f.store.MonthFilesDir(), filepath.FromSlash(file.Path))))
	}
	_, err := f.Write(t.Context(), io.Discard, `SELECT count(path) FROM events`, sql.JSON)
	require.ErrorAs(t, err, new(*sql.Failed), "error for an operator")
	assert.NotContains(t, err.Error(), f.dir, "error for an operator")

	f.scope = sql.Scope{Owner: "acme"}
	_, err = f.Write(t.Context(), io.Discard, `SELECT count(path) FROM events`, sql.JSON)
	assert.Error(t, err, "error for a member")
	assert.NotErrorAs(t, err, new(*sql.Failed), "error for a member")
	assert.NotErrorAs(t, err, new(*sql.Refused), "error for a member")
}

// Rows must have the same owner in SQL and in reports, also after a rename or transfer.
func TestSQLAndReportsHaveTheSameOwners(t *testing.T) {
	f := openTwoOwners(t, sql.Options{})
	c := catalog.NewStore()
	apply := func(ops ...catalog.Op) {
		t.Helper()
		result, _ := c.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
		require.Empty(t, result.Errors, "errors of the catalog")
	}
	org := func(id, name string) catalog.Op {
		return catalog.Op{Organization: &catalog.Organization{ID: id, Name: name}}
	}
	pkg := func(id, owner, name string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{ID: id, Owner: owner, Name: name, Type: catalog.Event}}
	}
	apply(org("o1", "acme"), org("o2", "orbit"), pkg("p-rocket", "acme", "rocket"), pkg("p-probe", "acme", "probe"), pkg("p-zeppelin", "orbit", "zeppelin"))
	compare := func(when string, want map[string]int64) {
		t.Helper()
		f.store.Identify(c.View(), nil)
		for owner, n := range want {
			f.scope = sql.Scope{Owner: owner}
			totals, err := report.New(f.store).Totals(t.Context(), report.Query{Owner: owner})
			require.NoError(t, err)
			query := `SELECT count(*), count(*) FILTER (owner = '` + owner + `'), (SELECT count(*) FROM downloads),
				(SELECT coalesce(sum(downloads), 0) FROM daily), (SELECT coalesce(sum(downloads), 0) FROM packages) FROM events`
			got := f.text(t, query, sql.CSV)
			assert.Regexp(t, regexp.QuoteMeta(fmt.Sprintf("\n%d,%[1]d,%[1]d,%[1]d,%[1]d\n", n))+"$", got, "%s, %s: counts in SQL", when, owner)
			assert.Equal(t, n, totals.Downloads, "%s, %s: downloads in reports", when, owner)
		}
	}
	compare("before changes", map[string]int64{"acme": 30, "orbit": 15})
	apply(pkg("p-probe", "orbit", "zeppelin-probe"))
	compare("after a transfer", map[string]int64{"acme": 15, "orbit": 30})
	f.scope = sql.Scope{Owner: "acme"}
	f.checkBypasses(t, slices.Concat(bypasses[:5], bypasses[len(bypasses)-13:])) // the views, and errors in their rows
	apply(org("o1", "apex"))
	compare("after a rename", map[string]int64{"acme": 0, "apex": 15, "orbit": 30})

	owner := func(organization, user string) catalog.Op {
		return catalog.Op{Membership: &catalog.Membership{ID: organization + user, OrganizationID: organization, UserID: user, Role: catalog.RoleOwner}}
	}
	remove := func(kind catalog.Kind, id string) catalog.Op {
		return catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}}
	}
	apply(catalog.Op{User: &catalog.User{ID: "ida", Name: "ida"}}, catalog.Op{User: &catalog.User{ID: "ben", Name: "ben"}}, owner("o1", "ida"))
	apply(remove(catalog.KindPackage, "p-rocket"))
	apply(remove(catalog.KindOrganization, "o1"))
	apply(org("o3", "apex"), owner("o3", "ben"))
	compare("after other people got the name", map[string]int64{"apex": 0, "orbit": 30})
	f.scope = sql.All
	if got := f.text(t, `SELECT owner, count(*) AS n FROM events GROUP BY owner ORDER BY owner`, sql.CSV); got != "owner,n\napex (deleted),15\norbit,30\n" {
		t.Errorf("operators see %s", got)
	}
	apply(owner("o3", "ida"))
	compare("after a former owner joined them", map[string]int64{"apex": 15, "orbit": 30})
}

func TestWhoMayReadWhichRows(t *testing.T) {
	user := func(name string) catalog.Op {
		return catalog.Op{User: &catalog.User{ID: name, Name: name, Operator: name == "olga"}}
	}
	npm := func(id string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{ID: id, Owner: "kim", Name: id, Type: catalog.NPM}}
	}
	objects := catalog.NewStore()
	result, _ := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "node", Operator: true},
		user("olga"), user("kim"), user("max"), user("gus"), npm("shared"), npm("private"),
		catalog.Op{Organization: &catalog.Organization{ID: "o1", Name: "acme"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m1", OrganizationID: "o1", UserID: "kim", Role: catalog.RoleOwner}},
		catalog.Op{Membership: &catalog.Membership{ID: "m2", OrganizationID: "o1", UserID: "max", Role: catalog.RoleMember}},
		catalog.Op{Permission: &catalog.Permission{ID: "p1", PackageID: "shared", UserID: "gus", Level: catalog.RoleMember}},
	))
	require.NoError(t, result.Err())
	view := objects.View()
	as := func(name string) access.Identity { return access.Identity{User: view.UserByName(name)} }
	for _, c := range []struct {
		name   string
		caller access.Identity
		owner  string
		want   sql.Scope // zero: refused
	}{
		{name: "operator, all owners", caller: as("olga"), want: sql.All},
		{name: "local command, all owners", caller: access.Local, want: sql.All},
		{name: "operator, one owner", caller: as("olga"), owner: "acme", want: sql.Scope{Owner: "acme"}},
		{name: "operator, unknown owner", caller: as("olga"), owner: "nobody", want: sql.Scope{}},
		{name: "member, all owners", caller: as("max"), want: sql.Scope{}},
		{name: "member, the organization", caller: as("max"), owner: "acme", want: sql.Scope{Owner: "acme"}},
		{name: "member, another member", caller: as("max"), owner: "kim", want: sql.Scope{}},
		{name: "user, own packages", caller: as("kim"), owner: "kim", want: sql.Scope{Owner: "kim"}},
		{name: "guest, shared package", caller: as("gus"), owner: "kim", want: sql.Scope{Owner: "kim", Packages: []string{"shared"}}},
		{name: "guest, the host's organization", caller: as("gus"), owner: "acme", want: sql.Scope{}},
		{name: "anonymous, all owners", caller: access.Identity{}, want: sql.Scope{}},
		{name: "anonymous, one owner", caller: access.Identity{}, owner: "acme", want: sql.Scope{}},
	} {
		got, ok := sql.ScopeOf(view, c.caller, c.owner)
		assert.Equal(t, c.want, got, c.name)
		assert.Equal(t, c.want.All || c.want.Owner != "", ok, "%s: whether access is granted", c.name)
	}
}
