package importexport

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/event"
)

// testStores is the store of a [testEnv], with faults.
type testStores struct {
	lookup.Store
	database string
	down     error
	missing  []lookup.Period
}

func (s *testStores) Lookup() lookup.Store                          { return s }
func (s *testStores) AwaitLookup(context.Context) error             { return s.down }
func (s *testStores) MissingMonths(context.Context) []lookup.Period { return s.missing }

func (s *testStores) ImportRecords(ctx context.Context, q lookup.Query) (lookup.Records, error) {
	records, err := s.Store.ImportRecords(ctx, q)
	records.Database = s.database
	return records, cmp.Or(s.down, err)
}

// replaceNode gives the store another node, which has run no imports.
func (env *testEnv) replaceNode() {
	var err error
	env.imports, err = imports.Open(imports.Options{
		Dir: env.t.TempDir(), Store: env.put, CountImported: env.store.CountImported,
	})
	require.NoError(env.t, err)
	env.handler.opts.Imports, env.handler.opts.States = env.imports, &peers.Imports{Own: env.imports, Peers: &peers.List{}}
}

const rocketPath = "/v2/packages/acme/rocket/import"

// sendFile imports a file as an operator, with the keys that the command would send.
func (env *testEnv) sendFile(path, file string) wire.Import {
	env.t.Helper()
	var keys []string
	hash := sha256.New()
	for line := range strings.Lines(file) {
		hash.Write([]byte(line))
		keys = append(keys, fmt.Sprintf("sha256:%x", hash.Sum(nil)))
	}

	last := len(keys) - 1
	header := map[string]string{wire.KeyHeader: keys[last], wire.ContinuesHeader: strings.Join(keys[:min(last, 100)], ",")}
	status, _, answer := env.ask("POST", path, "op", header, strings.NewReader(file))
	require.Equal(env.t, http.StatusOK, status, "status of the import; body: %s", answer)

	var i wire.Import
	require.NoError(env.t, json.Unmarshal([]byte(answer), &i), "body: %s", answer)
	return i
}

// exclude creates an exclusion, and returns a function that deletes it.
func (env *testEnv) exclude(x catalog.Exclusion) (remove func()) {
	x.ID, x.Owner = catalog.NewID(), cmp.Or(x.Owner, "acme")
	env.apply(catalog.Op{Exclusion: &x})
	return func() { env.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindExclusion, ID: x.ID}}) }
}

func (env *testEnv) undo(owner string, i wire.Import) (redo func()) {
	env.t.Helper()
	id, err := env.handler.RecordedAs(env.t.Context(), owner, i.ID)
	require.NoError(env.t, err)
	return env.exclude(catalog.Exclusion{Owner: owner, Import: id})
}

func (env *testEnv) transferRocket(to string) {
	p := *env.catalog.View().Package("p-file")
	p.Owner = to
	env.apply(catalog.Op{Package: &p})
	env.store.Identify(env.catalog.View(), nil)
}

// expectCounted lets the store apply the catalog, and compares the number of events that count.
func (env *testEnv) expectCounted(want int) {
	env.t.Helper()
	env.store.SetRules(corrections.New(env.catalog.View()))
	for !env.store.Judged() {
		_, err := env.store.Rejudge(env.t.Context())
		require.NoError(env.t, err)
	}

	if got := env.query("SELECT count(*) FROM events WHERE counted"); got != strconv.Itoa(want) {
		env.t.Fatalf("%s events count, want %d", got, want)
	}
}

func (env *testEnv) exportAs(format string) string {
	_, _, text := env.ask("GET", "/v2/packages/acme/events?start_date="+yesterday()+"&end_date="+yesterday()+"&format="+format, "ada", nil, nil)
	return text
}

// growingFile returns the first lines of a file with downloads of rocket.
type growingFile func(lines int) string

func growing(header, format string) growingFile {
	return func(lines int) string {
		var file strings.Builder
		file.WriteString(header)
		for n := range lines {
			at := fmt.Sprintf("%sT10:%02d:%02dZ", yesterday(), n/60%60, n%60)
			file.WriteString(strings.NewReplacer("TIME", at, "NUMBER", fmt.Sprintf("%012d", n)).Replace(format) + "\n")
		}
		return file.String()
	}
}

var growingFiles = map[string]growingFile{
	"JSON":           growing("", `{"$time":"TIME","$package":"rocket","$version":"1.0","$remote_address":"198.51.100.4","a":"b"}`),
	"JSON with IDs":  growing("", `{"$time":"TIME","$package":"rocket","$version":"1.0","$remote_address":"198.51.100.4","$unique_id":"NUMBER"}`),
	"CSV":            growing("id,time,package,version,origin_id\n", "NUMBER,TIME,rocket,1.0,somebody"),
	"CSV with UUIDs": growing("id,time,package,version\n", "aaaaaaaa-aaaa-4aaa-8aaa-NUMBER,TIME,rocket,1.0"),
	"access log": func(lines int) string {
		var file strings.Builder
		for n := range lines {
			file.WriteString(logLine(n, "1.0", 200))
		}
		return file.String()
	},
}

func forEachFormat(t *testing.T, test func(env *testEnv, file growingFile)) {
	for name, file := range growingFiles {
		t.Run(name, func(t *testing.T) { test(newTestEnv(t), file) })
	}
}

func TestALineBelongsToItsFirstImportUntilThatIsUndone(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		send := func(lines int) wire.Import {
			defer env.replaceNode()
			return env.sendFile(rocketPath, file(lines))
		}
		monday, tuesday := send(10), send(15)
		send(17)
		env.expectCounted(17)

		redoTuesday := env.undo("acme", tuesday)
		env.expectCounted(12)
		thursday := send(20)
		env.expectCounted(20)
		if got := thursday.Summary.TakenOver; got != 5 {
			env.t.Errorf("the summary names %d lines of undone imports, want 5", got)
		}
		redoTuesday()
		env.expectCounted(20)

		redoMonday := env.undo("acme", monday)
		unchanged := send(20)
		env.expectCounted(20)
		redoUnchanged := env.undo("acme", unchanged)
		env.expectCounted(10)
		redoThursday := env.undo("acme", thursday)
		env.expectCounted(2)

		send(20)
		env.expectCounted(20)
		redoMonday()
		redoUnchanged()
		redoThursday()
		env.expectCounted(20)
	})
}

func TestAnUndoneUploadWithoutAKeyIsTakenOver(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		redo := env.undo("acme", env.importBody(rocketPath, file(1500), nil))
		env.importBody(rocketPath, file(1510), nil)
		env.expectCounted(1510)
		redo()
		env.expectCounted(1510)
	})
}

func TestAFileIsImportedAgainIfTheImportThatTookItOverIsUndone(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		redoFirst := env.undo("acme", env.sendFile(rocketPath, file(5)))
		env.undo("acme", env.sendFile(rocketPath, file(5)))
		redoFirst()
		env.expectCounted(0)

		env.sendFile(rocketPath, file(5))
		env.expectCounted(5)
	})
}

func TestAFileIsRecognizedUnderAnyOwnerAndTarget(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		first := env.sendFile(importPath, file(5))
		env.sendFile(rocketPath, file(6))
		env.expectCounted(6)

		env.transferRocket("other")
		env.sendFile("/v2/packages/other/rocket/import", file(7))
		env.sendFile("/v2/other/import", file(8))
		env.sendFile(importPath, file(9)) // acme has no such package
		env.expectCounted(8)

		redo := env.undo("other", first)
		env.expectCounted(3)
		redo()

		env.transferRocket("acme")
		env.sendFile(importPath, file(10))
		env.expectCounted(10)
	})
}

func TestLinesThatARestoredStoreLacksAreStoredAgain(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		env.sendFile(rocketPath, file(10))
		env.sendFile(rocketPath, file(20))
		env.query("DELETE FROM events_raw WHERE second(time) BETWEEN 8 AND 12 OR time = (SELECT max(time) FROM events_raw)")
		env.stores.database = "restored"

		env.sendFile(rocketPath, file(20))
		env.expectCounted(20)
	})
}

func TestExportedEventsAreRecognized(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		recorded := &event.Event{
			ID: event.NewID(time.Now()), Time: time.Now().AddDate(0, 0, -1), Type: event.BinaryDownload,
			Owner: "acme", PackageID: "p-file", Countable: true, Status: http.StatusFound,
		}
		require.NoError(env.t, env.put(env.t.Context(), []*event.Event{recorded}))
		env.sendFile(rocketPath, file(5))

		for _, format := range []string{"ndjson", "csv"} {
			i := env.sendFile(importPath, env.exportAs(format))
			env.expectCounted(6)
			if i.Summary.Known != 6 {
				env.t.Errorf("%s: %d of 6 events were recognized", format, i.Summary.Known)
			}
		}
	})
}

func TestAnExportKeepsImportsAndExclusionsReversible(t *testing.T) {
	forEachFormat(t, func(old *testEnv, file growingFile) {
		first, second := old.sendFile(importPath, file(5)), old.sendFile(importPath, file(8))
		old.undo("acme", second)
		old.expectCounted(5)

		env := newTestEnv(old.t)
		redo := env.exclude(catalog.Exclusion{Import: second.ID})
		moved := env.sendFile(importPath, old.exportAs("ndjson"))
		env.expectCounted(5)
		redo()
		env.expectCounted(8)

		env.sendFile(rocketPath, file(9))
		env.expectCounted(9)
		env.undo("acme", first)
		env.expectCounted(4)
		env.undo("acme", moved)
		env.expectCounted(1)
	})
}

func TestAnExportAddsNothingToItsOriginalFile(t *testing.T) {
	forEachFormat(t, func(old *testEnv, file growingFile) {
		old.sendFile(rocketPath, file(5))

		env := newTestEnv(old.t)
		env.sendFile(rocketPath, file(7))
		env.sendFile(importPath, old.exportAs("ndjson"))
		env.expectCounted(7)
	})
}

func TestOnlyChangedRowsMoveToALaterImport(t *testing.T) {
	for _, format := range []string{"JSON with IDs", "CSV", "CSV with UUIDs"} {
		t.Run(format, func(t *testing.T) {
			env, file := newTestEnv(t), growingFiles[format](3)
			env.sendFile(rocketPath, file)
			before := env.exportAs("ndjson")

			corrected := env.sendFile(rocketPath, strings.Replace(file, "1.0", "2.0", 1))
			env.sendFile(rocketPath, before)
			env.expectDownloads("2.0 1.0 1.0")

			env.undo("acme", corrected)
			env.expectCounted(2)
		})
	}
}

func TestTheLastLineWithAUniqueIDStaysIfAFileIsRepeated(t *testing.T) {
	env, line := newTestEnv(t), growingFiles["JSON with IDs"](1)
	var i wire.Import
	for _, key := range []string{"first", "second"} {
		i = env.importBody(rocketPath, line+strings.Replace(line, "1.0", "2.0", 1), map[string]string{wire.KeyHeader: key})
		env.expectDownloads("2.0")
		assert.EqualValues(t, 1, i.Summary.Downloads, "downloads in the summary")
		assert.EqualValues(t, 1, i.Summary.LeftOut[imports.Repeated], "repeated lines in the summary")
	}

	env.undo("acme", i) // the second import added no events
	env.expectCounted(1)
}

func TestTheOriginalFileTakesNoLinesFromItsExport(t *testing.T) {
	forEachFormat(t, func(old *testEnv, file growingFile) {
		old.sendFile(rocketPath, file(3))

		env := newTestEnv(old.t)
		moved := env.sendFile(importPath, old.exportAs("ndjson"))
		env.sendFile(rocketPath, file(3))
		env.undo("acme", moved)
		env.expectCounted(0)
	})
}

func TestAnotherMirrorsFileIsNotTakenForTheOriginalOfAnExport(t *testing.T) {
	mirror := func(address string) string {
		return strings.Repeat(`{"$time":"`+yesterday()+`T00:00:00Z","$remote_address":"`+address+`"}`+"\n", 3)
	}
	old, env := newTestEnv(t), newTestEnv(t)
	old.sendFile(rocketPath, mirror("198.51.100.4"))

	env.sendFile(importPath, old.exportAs("ndjson"))
	env.sendFile(rocketPath, mirror("203.0.113.9"))
	env.expectCounted(6)
}

func TestSummariesNameExcludedLines(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		env.exclude(catalog.Exclusion{Query: "version=spam"})

		for _, path := range []string{rocketPath + "?dry_run=true", rocketPath} {
			got := env.sendFile(path, strings.Replace(file(5), "1.0", "spam", 2)).Summary
			assert.EqualValues(env.t, 3, got.Downloads, "%s: downloads", path)
			assert.EqualValues(env.t, 2, got.Uncounted[event.Excluded], "%s: excluded lines", path)
		}
		env.expectCounted(3)
	})
}

func TestPeopleSeeTheirPartOfAnImport(t *testing.T) {
	env := newTestEnv(t)
	env.sendFile(importPath, strings.Replace(growingFiles["JSON"](5), "rocket", "left-pad", 2)+"not JSON\n")
	expect := func(user, owner, want string) {
		t.Helper()
		var page importPage
		_, _, answer := env.ask("GET", "/v2/imports/"+owner, user, nil, nil)
		require.NoError(t, json.Unmarshal([]byte(answer), &page))

		var got []string
		for _, i := range page.Imports {
			got = append(got, fmt.Sprint(i.Imported, i.Summary.Packages, len(i.Errors)))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s sees the events, downloads and errors %q of %s, want %q", user, got, owner, want)
		}
	}
	expect("bob", "acme", "5 map[left-pad:2 rocket:3] 1")
	expect("eve", "acme", "")
	expect("op", "other", "")

	permit := func(level catalog.Role) {
		env.apply(catalog.Op{Permission: &catalog.Permission{ID: "e", PackageID: "p-npm", UserID: "u-stranger", OrganizationID: "o1", Level: level}})
	}
	permit(catalog.RoleMember)
	expect("eve", "acme", "")
	permit(catalog.RoleAdmin)
	expect("eve", "acme", "2 map[left-pad:2] 0")

	env.transferRocket("other")
	expect("bob", "acme", "2 map[left-pad:2] 0")
	expect("op", "other", "3 map[rocket:3] 0")
}

func TestOthersWhoGetANameSeeNoneOfItsImports(t *testing.T) {
	env := newTestEnv(t)
	unmatched := env.sendFile(importPath, strings.Replace(logLine(0, "1", 200), "/dl/", "/secret/", 1))

	env.apply(catalog.Op{Organization: &catalog.Organization{ID: "o1", Name: "renamed"}})
	taking := catalog.NewCommand(time.Now().Add(time.Minute), nodeActor,
		catalog.Op{Organization: &catalog.Organization{ID: "o3", Name: "acme"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m3", OrganizationID: "o3", UserID: "u-stranger", Role: catalog.RoleOwner}})
	result, _ := env.catalog.Apply(taking)
	require.NoError(t, result.Err())

	status, _, answer := env.ask("GET", "/v2/imports/acme", "eve", nil, nil)
	assert.Equal(t, http.StatusOK, status, "status; body: %s", answer)
	assert.NotContains(t, answer, unmatched.ID, "the list must not have the former owner's import")
}

func TestSharedStatesHaveNoTextOfLines(t *testing.T) {
	env := newTestEnv(t)
	env.sendFile(rocketPath, growingFiles["JSON"](5))
	env.sendFile(importPath, strings.Replace(logLine(0, "1", 200), "/dl/", "/secret/", 1))

	require.NoError(t, env.imports.ShareAll(t.Context()))
	if got := env.query("SELECT count(*) FROM imports WHERE state NOT LIKE '%secret%'"); got != "2" {
		t.Errorf("got %s records without text of lines, want 2", got)
	}

	env.replaceNode()
	env.sendFile(rocketPath, growingFiles["JSON"](6))
	env.expectCounted(6)
}

func TestImportsThatMightCountTwiceAreRefused(t *testing.T) {
	env := newTestEnv(t)
	expect := func(format string, want int, says string) {
		t.Helper()
		status, _, answer := env.ask("POST", rocketPath, "ada", nil, strings.NewReader(growingFiles[format](2)))
		assert.Equal(t, want, status, "%s: status; body: %s", format, answer)
		assert.Contains(t, answer, says, format)
	}

	env.stores.missing = []lookup.Period{{From: time.Now().AddDate(0, 0, -3), To: time.Now()}}
	expect("JSON", http.StatusServiceUnavailable, "put the file back")
	expect("access log", http.StatusServiceUnavailable, "put the file back")
	env.expectCounted(0)

	env.stores.missing, env.stores.down = nil, errors.New("down")
	expect("JSON", http.StatusServiceUnavailable, "no analytics node")
	expect("access log", http.StatusOK, "done")
	env.expectCounted(2)
}

func TestTheFollowerOfALogHearsOfATransfer(t *testing.T) {
	env := newTestEnv(t)
	first := env.importBody(importPath, logLine(1, "1.0", 200), nil)
	env.transferRocket("other")

	next := env.importBody(importPath+"?"+wire.AppendParam+"="+first.ID, logLine(2, "1.0", 200), nil)
	if got := fmt.Sprint(next.Warnings); !strings.Contains(got, "rocket has another owner") {
		t.Errorf("got the warnings %s, want one about the transfer", got)
	}
}
