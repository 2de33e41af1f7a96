package importexport

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/event"
)

func yesterday() string { return time.Now().UTC().AddDate(0, 0, -1).Format(time.DateOnly) }

func TestEachImportOfAFileIsUndoneByItsOwnID(t *testing.T) {
	env := newTestEnv(t)
	send := func(key string) wire.Import {
		return env.importBody("/v2/packages/acme/rocket/import", `{"$time":"`+yesterday()+`T10:00:00Z"}`+"\n", map[string]string{wire.KeyHeader: key})
	}
	expect := func(owner, id, want string) {
		t.Helper()
		got, err := env.handler.RecordedAs(t.Context(), owner, id)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("import %s of %s: got %q, want %q", id, owner, got, want)
		}
	}

	first := send("sha256:1")
	expect("acme", first.ID, first.ID)
	expect("other", first.ID, "tallygate get imports other")

	env.apply(catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Import: first.ID}})
	second := send("sha256:1")
	assert.NotEqual(t, first.ID, second.ID, "an import after an undo must get a new ID")
	assert.NotEqual(t, first.ID, second.RecordedAs, "an import after an undo must record its events under a new ID")

	expect("acme", second.ID, second.RecordedAs)
	expect("acme", first.ID, first.ID)
	if got := env.query("SELECT import_id FROM events_all"); strings.TrimSpace(got) != second.RecordedAs {
		t.Errorf("the events are of %q, want one of %s", got, second.RecordedAs)
	}
}

func TestColumnsOfJudgementsAreImported(t *testing.T) {
	env := newTestEnv(t)
	const header = "id,time,package,counted,countable,uncounted,asn,network_type,network_source,exclusion,import_id,recorded\n"
	row := func(fields string) string { return header + "1," + yesterday() + " 10:00:00,rocket," + fields + "\n" }

	for fields, want := range map[string]struct{ uncounted, exclusion, source string }{
		`true,true,,64500,,list,,old,`:                      {},
		`true,true,,64500,isp,list,,,"{""version"":""1""}"`: {source: event.FromImport},
		`true,true,,,,,query,,`:                             {exclusion: event.ByQuery},
		`false,true,,,,,cidr,,`:                             {uncounted: event.SamePull, exclusion: event.ByCIDR},
		`false,,excluded,,,,,,`:                             {uncounted: event.Excluded},
	} {
		e := env.decode(row(fields))
		t.Run(fields, func(t *testing.T) {
			assert.Equal(t, want.uncounted, e.Uncounted, "Uncounted")
			assert.Equal(t, want.uncounted == "", e.Countable, "Countable")
			assert.Equal(t, want.exclusion, e.Exclusion, "Exclusion")
			assert.Equal(t, want.source, e.NetworkSource, "NetworkSource")
			assert.Empty(t, e.Variables, "Variables")
			assert.Empty(t, e.ImportID, "ImportID")
		})
	}

	for _, warning := range env.importBody("/v2/acme/import", row("true,true,,,,list,query,old,{}"), nil).Warnings {
		assert.NotContains(t, warning.Message, "unknown columns", "warning")
	}
}

func TestOnlyExportsThatMarkExcludedRowsHaveThem(t *testing.T) {
	env := newTestEnv(t)
	at := yesterday() + " 10:00:00"
	env.importBody("/v2/acme/import", "id,time,package,version,uncounted\n1,"+at+",rocket,honest,\n2,"+at+",rocket,spam,excluded\n", nil)

	for format, hasSpam := range map[string]bool{"csv": false, "ndjson": true, "ndjson&counted=true": false} {
		_, _, text := env.ask("GET", "/v2/packages/acme/events?start_date="+yesterday()+"&end_date="+yesterday()+"&format="+format, "ada", nil, nil)
		assert.Contains(t, text, "honest", format)
		assert.Equal(t, hasSpam, strings.Contains(text, "spam"), "%s: whether the excluded version spam is in\n%s", format, text)
	}
}
