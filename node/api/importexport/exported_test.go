package importexport

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

func TestPublicColumnsSurviveExportAndImport(t *testing.T) {
	at, err := time.Parse(time.DateOnly, yesterday())
	require.NoError(t, err)
	e := &event.Event{
		ID: event.NewID(at), Time: at, Owner: "acme", PackageID: "p-file", Package: "rocket", PackageType: "file",
		Referer: "https://blog.example/post", Variables: []event.Variable{{Name: "edition", Value: "small"}},
		SourceID: [16]byte{1}, EndpointID: [16]byte{2}, Country: "NO", Latitude: 60.5, Longitude: 5.25,
		NetworkType: "business", ASN: 64500, Confidence: "high", Bot: true, Status: 302,
	}
	for _, c := range event.Columns {
		if c.Public() && c.Text != nil && *c.Text(e) == "" {
			*c.Text(e) = "some-" + c.Name
		}
	}
	e.PixelID, e.Pixel = "", "" // or it would be a view

	from, to := newTestEnv(t), newTestEnv(t)
	require.NoError(t, from.put(t.Context(), []*event.Event{e}))
	to.sendFile(rocketPath, from.exportAs("ndjson"))

	for _, c := range event.Columns {
		if !c.Public() {
			continue
		}

		statement := "SELECT coalesce(" + c.Name + "::VARCHAR, 'NULL') FROM events"
		got, want := to.query(statement), from.query(statement)
		if got != want {
			t.Errorf("%s is %s, want %s: see ownColumns in package exports, and keepOwnColumns", c.Name, got, want)
		}
	}
}

func TestAnExportOfAnEarlierVersionLosesItsCredentials(t *testing.T) {
	at, err := time.Parse(time.DateOnly, yesterday())
	require.NoError(t, err)
	e := &event.Event{
		ID: event.NewID(at), Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: "p-file", Package: "rocket", PackageType: "file", Countable: true,
		Variables: []event.Variable{{Name: "next", Value: "https://a.example/?token=x"}, {Name: "private_token", Value: "x"}},
	}

	from, to := newTestEnv(t), newTestEnv(t)
	require.NoError(t, from.put(t.Context(), []*event.Event{e}))
	export := from.exportAs("ndjson")
	to.sendFile(rocketPath, export)
	from.sendFile(rocketPath, export)

	variables := to.query(`SELECT concat_ws('|', cardinality(variables), variables['next']) FROM events`)
	assert.Equal(t, "1|https://a.example/", variables, "number of imported variables, and the value of next")
	if got := from.query(`SELECT count(*)::VARCHAR FROM events`); got != "1" {
		t.Errorf("its own cluster has %s events after the import", got)
	}
}

func TestALoggedLineThatATableMovesToAnotherDayCountsOnce(t *testing.T) {
	env := newTestEnv(t)
	env.importBody(importPath, logLine(0, "1", 200), nil)

	moved := env.query(`SELECT concat_ws(',', id, (time - INTERVAL 1 DAY)::DATE, counted, unique_id) FROM events`)
	env.importBody(rocketPath, "id,time,counted,unique_id\n"+moved+"\n", nil)

	got := env.query(`SELECT concat_ws(',', count(*), min(time)::DATE) FROM events`)
	if want := "1," + strings.Split(moved, ",")[1]; got != want {
		t.Errorf("rows and their day: got %s, want %s", got, want)
	}
}
