package archive

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

const (
	erasedValue = "kim@a.example"
	hasEmail    = "map_contains(variables, 'email')"
)

func erasingEmail() []catalog.Op {
	return []catalog.Op{
		organization("acme"),
		{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "p", Type: catalog.NPM}},
		{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "email"}},
	}
}

// eraser also has an exclusion of download 1, which must not reach the files.
func (h *history) eraser() Eraser {
	objects := catalog.NewStore()
	result, _ := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"}, append(erasingEmail(), excluding("1"))...))
	require.NoError(h.t, result.Err())
	return store.FileEraser{Store: h.Store, Rules: corrections.New(objects.View())}
}

// record stores a download with some fields.
func (h *history) record(e event.Event) {
	h.t.Helper()
	h.sequence++
	e.ID, e.Type, e.Owner, e.Countable = event.NewID(time.Now()), event.BinaryDownload, "acme", true
	_, err := h.Write(h.t.Context(), []store.Message{{Node: h.node, Incarnation: [16]byte{h.node[1]}, Sequence: h.sequence, Events: []*event.Event{&e}}})
	require.NoError(h.t, err)
}

// personalDownload stores a download with an e-mail address.
func (h *history) personalDownload(at time.Time) {
	h.record(event.Event{PackageID: "p", Package: "p", Time: at, Version: fmt.Sprint(h.sequence + 1), Variables: []event.Variable{{Name: "email", Value: erasedValue}}})
}

// personalArchive returns an archive whose table has the downloads 1 to 4. A sealed file has 1 and 2, and another has 3. A spare
// file has 8, and a kept one has 9. The downloads 1, 8 and 9 have an e-mail address.
func personalArchive(t *testing.T) (h *history, dir string) { return personalFixture.open(t) }

var personalFixture = fixture{build: buildPersonalArchive}

func buildPersonalArchive(t *testing.T) (h *history, dir string) {
	holding := func(sequence uint64) *history {
		h := newHistory(t, "n1", store.Options{Retention: nodeRetention, HasArchive: true})
		require.NoError(t, h.HoldRows(true))
		h.sequence = sequence
		h.personalDownload(daysAgo(200))
		return h
	}

	h = holding(0)
	for _, ago := range []int{200, 400, 1} {
		h.download("p", daysAgo(ago), "")
	}
	h.age()
	to, dir := newDirectory(t)
	syncAt(t, keeping(newArchive(t, to, "n1", h, nodeRetention), 0), afterGrace)

	spare := holding(7)
	spare.age()
	syncAt(t, ofNextDatabase(t, to, spare, nodeRetention), afterGrace)

	kept := newArchive(t, to, "n1", holding(8), nodeRetention)
	kept.opts.Database = "0000000d"
	syncAt(t, kept, afterGrace)

	for _, later := range []time.Duration{afterGrace, 3 * oneDay} {
		syncAt(t, newArchive(t, to, "n1", h, nodeRetention), later)
	}
	list, err := readList(t.Context(), to)
	require.NoError(t, err)
	require.Len(t, list.Kept, 1, "kept files in the list")
	require.Len(t, list.Seals.Months[daysAgo(200).Format(monthLayout)].Spares, 1, "spare files of the sealed month")

	return h, dir
}

// eraseSealed erases as a node that has just started.
func eraseSealed(t *testing.T, h *history, to Destination, dryRun bool) (status.SealedErasure, error) {
	a := newArchive(t, to, "n1", h, nodeRetention)
	a.opts.Now = func() time.Time { return time.Now().Add(3 * oneDay) }
	return a.EraseSealed(t.Context(), h.eraser(), dryRun)
}

func expectIntactArchive(t *testing.T, what, dir string) {
	t.Helper()
	expectTable(t, what, dir, "1 2 3 4")

	b, err := OpenBackup(t.Context(), dir, "")
	require.NoError(t, err)
	if err := b.Check(t.Context()); err != nil {
		t.Errorf("%s: %v", what, err)
	}
}

// expectErased checks that a day later, the folders of a [personalArchive] have each old download once, and no address.
func expectErased(t *testing.T, what string, h *history, dir string) {
	t.Helper()
	syncAt(t, newArchive(t, directory(dir), "n1", h, nodeRetention), 4*oneDay)
	expectIntactArchive(t, what, dir)

	got := askFiles(t, `SELECT string_agg(concat(version, variables), ' ' ORDER BY version)
		FROM read_parquet('%s/**/month=*/*.parquet', hive_partitioning = false) WHERE version <> '4'`, dir)
	if got != "1 2 3 8 9" {
		t.Errorf("%s: the files have %q, want 1 2 3 8 9", what, got)
	}
}

func TestErasuresReachSealedSpareAndKeptFiles(t *testing.T) {
	h, dir := personalArchive(t)
	before, queried := listFiles(t, dir), committed(t, dir)

	for _, dryRun := range []bool{true, false} {
		got, err := eraseSealed(t, h, directory(dir), dryRun)
		want := status.SealedErasure{Checked: 4, Files: 3, Events: 3, Months: []string{daysAgo(200).Format(monthLayout)}}
		require.NoError(t, err, "dry run %v", dryRun)
		require.Equal(t, fmt.Sprintf("%+v", want), fmt.Sprintf("%+v", got), "result with dry run %v", dryRun)

		if dryRun && !slices.Equal(listFiles(t, dir), before) {
			t.Errorf("after a dry run, the files are %v, want %v", listFiles(t, dir), before)
		}
	}

	if left := askTable(t, dir, "SELECT count(*) FROM events WHERE "+hasEmail); left != "0" {
		t.Errorf("the table has %s addresses", left)
	}
	for _, name := range queried {
		if _, err := os.Stat(name); err != nil {
			t.Errorf("a running query would fail: %v", err)
		}
	}

	again, err := eraseSealed(t, h, directory(dir), false)
	assert.NoError(t, err, "second erasure")
	assert.Zero(t, again.Files, "files changed by a second erasure")

	expectErased(t, "afterwards", h, dir)
	expectRestored(t, "afterwards", dir, figures(t, h.Store))
}

func TestNoRowIsLostIfAnErasureEndsAtAnyStep(t *testing.T) {
	h, original := personalArchive(t)

	// A change of the archive is two steps: it is made, and the node learns of it. Both leave the same files.
	stride := 2
	if testing.Short() {
		stride = 6
	}

	for last, ended := 1, false; !ended; last += stride {
		dir, what := copyOfDir(t, original), fmt.Sprint("stopped after step ", last)
		stopping := &stoppingDestination{Destination: directory(dir), last: last}
		_, err := eraseSealed(t, h, stopping, false)
		ended = stopping.steps <= last
		if ended != (err == nil) {
			t.Errorf("%s of %d: %v", what, stopping.steps, err)
		}

		expectIntactArchive(t, what, dir)
		if !testing.Short() {
			expectRestored(t, what, dir, figures(t, h.Store))
		}

		_, err = eraseSealed(t, h, directory(dir), false)
		require.NoError(t, err)
		expectErased(t, what, h, dir)
	}
}

func TestAnErasureLeavesDamagedFilesAlone(t *testing.T) {
	h, original := personalArchive(t)

	for _, name := range filesWith(t, original, hasEmail) {
		dir := copyOfDir(t, original)
		file := filepath.Join(dir, name)
		content, err := os.ReadFile(file)
		require.NoError(t, err)

		expectSkipped := func(others int) {
			got, err := eraseSealed(t, h, directory(dir), false)
			require.NoError(t, err, "with damage to %s", name)
			assert.Equal(t, others, got.Files, "changed files with damage to %s", name)
			require.Len(t, got.Skipped, 1, "skipped files with damage to %s", name)
			assert.Contains(t, got.Skipped[0], name+" is missing or damaged")
		}

		// Only the checksum shows this damage.
		require.NoError(t, os.WriteFile(file, []byte(strings.Replace(string(content), "DuckDB", "DuckDC", 1)), 0o600))
		expectSkipped(2)
		require.NoError(t, os.Remove(file))
		expectSkipped(0)

		require.NoError(t, os.WriteFile(file, content, 0o600))
		_, err = eraseSealed(t, h, directory(dir), false)
		require.NoError(t, err)
		expectErased(t, "with an intact copy of "+name, h, dir)
	}
}

// truncatingDestination loses the end of month files.
type truncatingDestination struct{ Destination }

func (d truncatingDestination) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	if monthFile.MatchString(name) {
		size--
	}
	return d.Destination.Replace(ctx, name, from, size)
}

func TestAnErasureUsesNoFileThatReadsBackWrongly(t *testing.T) {
	h, dir := personalArchive(t)
	_, err := eraseSealed(t, h, truncatingDestination{directory(dir)}, false)
	assert.ErrorContains(t, err, "wrong checksum")

	expectIntactArchive(t, "after the failure", dir)

	_, err = eraseSealed(t, h, directory(dir), false)
	require.NoError(t, err)
	expectErased(t, "repeated", h, dir)
}

func TestAKeptFileWithoutASealIsErasedAfterItsMerge(t *testing.T) {
	first := newHistory(t, "n1", store.Options{Retention: nodeRetention, HasArchive: true})
	first.personalDownload(daysAgo(200))
	to, dir := newDirectory(t)
	syncAt(t, keeping(newArchive(t, to, "n1", first, nodeRetention), 0), 0)

	// The next database has greater totals of that day, so no restore brings the row back.
	peer := newHistory(t, "n1", store.Options{Retention: nodeRetention})
	peer.personalDownload(daysAgo(200))
	peer.download("p", daysAgo(200), "")
	peer.age()
	got, err := ofNextDatabase(t, to, peer, nodeRetention).EraseSealed(t.Context(), peer.eraser(), false)
	require.NoError(t, err, "before the merge")
	require.Zero(t, got.Files, "changed files before the merge")
	require.Len(t, got.Unmerged, 1, "reported as unmerged before the merge")

	h, a := restoreInto(t, peer, to, dir, false)
	got, err = a.EraseSealed(t.Context(), h.eraser(), false)
	require.NoError(t, err, "after the merge")
	require.Equal(t, 1, got.Files, "changed files after the merge")
	require.Nil(t, got.Unmerged, "reported as unmerged after the merge")

	syncAt(t, a, oneDay)
	assert.Len(t, filesWith(t, dir, "version = '1'"), 1, "files with the erased event, among %v", listFiles(t, dir))
	assert.Nil(t, filesWith(t, dir, hasEmail), "files with the email address")
	assert.Nil(t, a.Status().Unmerged, "unmerged months")

	expectRestored(t, "afterwards", dir, figures(t, h.Store))
}
