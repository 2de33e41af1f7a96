package store

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// firstPublicColumns are the columns with which the table, the views and the files of all versions begin.
const firstPublicColumns = "id, time, type, owner, package_id, package, package_type, pixel_id, pixel, domain, path, reference, version, digest, " +
	"platform, arch, client, client_version, user_agent, referer, page, variables, origin_id, endpoint_id, country, state, city, " +
	"latitude, longitude, network_type, asn, company, company_domain, confidence, bot, counted, status, node, region, unique_id, " +
	"origin_host, client_class"

func TestColumnsOfExistingSchemasStay(t *testing.T) {
	const (
		of7  = firstPublicColumns + ", countable, stream, incarnation, sequence, position, network_owner"
		of8  = of7 + ", sender, uncounted"
		of11 = of8 + ", network_source, exclusion, import_id, imported, recorded"
	)
	for i, want := range []string{of7, of8, of8, of8, of11, of11} {
		version := int64(7 + i)
		got := columnNames(columnsWhere(event.Columns, func(c *event.Column) bool { return c.Since <= version }))
		if got != want {
			t.Fatalf("the columns of schema %d have changed: for a new one, raise schemaVersion in schema.go, and set its Since to that\ngot  %s\nwant %s",
				version, got, want)
		}
	}
}

func TestAddedColumnsHaveAMigration(t *testing.T) {
	for _, c := range event.Columns {
		if c.Since > schemaVersion {
			t.Errorf("column %s has Since %d: raise schemaVersion in schema.go", c.Name, c.Since)
		}

		statement := "ALTER TABLE events_raw ADD COLUMN " + c.Name + " " + c.Type + ";"
		for version := 7; version <= schemaVersion; version++ {
			lacks := int64(version) < c.Since
			if strings.Contains(upgradeFrom(version), statement) != lacks {
				t.Errorf("upgradeFrom in schema.go needs %q in case %d, and the case before it must fall through", statement, c.Since-1)
				break
			}
		}
	}
}

// Nodes of different releases compare this hash, and backups contain it.
func TestHashedColumnsStay(t *testing.T) {
	const want = "hash(" + firstPublicColumns + ", network_owner, countable, stream, incarnation, sequence, position)"
	if rowHash != want {
		t.Errorf("got  %s\nwant %s", rowHash, want)
	}
}

func TestColumnsHaveAnAccessor(t *testing.T) {
	for _, c := range tableColumns {
		switch {
		case c.Type == "VARCHAR" && c.text == nil:
			t.Errorf("column %s needs Text in event.Columns", c.Name)
		case c.Type != "VARCHAR" && (c.write == nil || c.read == nil):
			t.Errorf("column %s needs an entry in accessors in columns.go", c.Name)
		}
	}
}

func TestColumnsAreReadAsTheyWereWritten(t *testing.T) {
	at := time.Date(2026, 5, 6, 7, 8, 9, 123456000, time.UTC)
	full := fullEvent()
	full.Time = at
	want := []Row{
		{Event: full, Counted: true, order: order{at.UnixMicro(), "n1", [16]byte{7}, 1 << 40, 300}, recorded: "before"},
		{Event: &event.Event{Time: at, Bot: true}, order: order{time: at.UnixMicro(), node: "n2"}, number: 1}, // keeps nothing of the first
		{Event: &event.Event{Time: at, Countable: true, Variables: []event.Variable{{Name: "c", Value: "3"}}}, order: order{time: at.UnixMicro(), node: "n3"}, number: 2},
	}

	s := open(t, Options{})
	err := insertRows(s.engine.writer, []*Row{&want[0], &want[1], &want[2]})
	require.NoError(t, err)

	got, err := readRows(t.Context(), s.engine.writer, "rowid", "events_raw ORDER BY rowid")
	require.NoError(t, err)
	require.Len(t, got, len(want), "rows read")

	for i := range want {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("got  %+v %+v\nwant %+v %+v", got[i], got[i].Event, want[i], want[i].Event)
		}
	}
}
