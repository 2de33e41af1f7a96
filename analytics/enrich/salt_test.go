package enrich

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store/clock"
)

// saltsAt opens salts with a clock that the test sets.
func saltsAt(t *testing.T, dir string, now *time.Time) *Salts {
	t.Helper()
	s, err := openSalts(dir, nil, nil, func() time.Time { return *now })
	require.NoError(t, err)
	return s
}

// expectFiles checks the names of the salt files in dir. It ignores the vault.
func expectFiles(t *testing.T, dir, want string) {
	t.Helper()
	paths, err := list(dir, saltPrefix)
	assert.NoError(t, err)
	assert.Equal(t, want, strings.ReplaceAll(strings.Join(paths, " "), dir+"/", ""), "salt files")
}

func TestSaltsAreDestroyedAfterTheMonth(t *testing.T) {
	dir := t.TempDir()
	now := time.Date(2026, 11, 15, 12, 0, 0, 0, time.UTC)
	s := saltsAt(t, dir, &now)
	salt := bytes.Repeat([]byte{7}, saltBytes)
	require.NoError(t, s.Keep("2026-11", salt))
	files, err := filepath.Glob(filepath.Join(dir, "vault", "salt-2026-11*"))
	require.NoError(t, err)
	require.Len(t, files, 1, "salt files in the vault")

	path := files[0]
	linked := filepath.Join(t.TempDir(), "seen") // to read the file's blocks after it is deleted
	require.NoError(t, os.Link(path, linked))
	tidy := func() {
		s.current(now)
		s.mu.Lock()
		defer s.mu.Unlock()
		assert.NoError(t, s.cleanUp(now))
	}
	now = time.Date(2026, 12, 1, 0, 9, 0, 0, time.UTC)
	tidy()
	// Nodes whose clock is slow still need it.
	salts, _, err := s.Known("2026-11")
	require.NoError(t, err, "within the grace period")
	assert.Equal(t, [][]byte{salt}, salts, "salts within the grace period")

	now = time.Date(2026, 12, 1, 0, 10, 0, 0, time.UTC)
	if _, _, err := s.Known("2026-11"); !errors.Is(err, ErrMonth) {
		t.Errorf("after the grace period: %v", err)
	}
	tidy()
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file wasn't deleted: %v", err)
	}
	text, err := os.ReadFile(linked)
	require.NoError(t, err)
	assert.NotContains(t, string(text), "salt", "the file wasn't overwritten")

	for _, month := range []string{"2027-02", "2026-10", "x", "2026-13"} {
		assert.ErrorIs(t, s.Keep(month, salt), ErrMonth, "keeping a salt for %s", month)
	}
	now = time.Date(2026, 12, 31, 0, 0, 0, 0, time.UTC)
	require.NoError(t, s.Keep("2027-01", salt), "keeping a salt a day ahead")
	assert.Error(t, s.Keep("2027-01", salt[1:]), "keeping a short salt")
}

// The clock is wrong for a moment, in either direction.
func TestSaltsAreKeptWhileTheClockMayBeWrong(t *testing.T) {
	right := time.Date(2026, 11, 15, 12, 0, 0, 0, time.UTC)
	for _, wrong := range []time.Time{right.AddDate(2, 0, 0), time.Unix(0, 0)} {
		dir, now := t.TempDir(), right
		guard := clock.Open(clock.Options{Last: right})
		s, err := openSalts(dir, nil, guard.Time, func() time.Time { return now })
		require.NoError(t, err)
		salt := s.Backup()["2026-11"]
		s.current(wrong)
		s, err = openSalts(dir, nil, guard.Time, func() time.Time { return now })
		require.NoError(t, err)
		if again := s.Backup()["2026-11"]; !bytes.Equal(again, salt) {
			t.Errorf("after the clock showed %v, this month's visitors are counted again", wrong)
		}
		// The salt of the wrong month is destroyed.
		expectFiles(t, dir, "salt-2026-11")
	}
}

// Releases up to commit bc6605d kept the cluster's salt in another format.
func TestSaltsOfEarlierVersionsAreRead(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "vault"), 0o700))
	text := `{"promised":{"number":1,"node":"a"},"accepted":{"number":1,"node":"a"},"salt":"BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc=","chosen":true}`
	require.NoError(t, os.WriteFile(filepath.Join(dir, "vault", "salt-2026-11"), []byte(text), 0o600))
	s, err := openSalts(dir, nil, nil, func() time.Time { return time.Date(2026, 11, 15, 12, 0, 0, 0, time.UTC) })
	require.NoError(t, err)
	salts, _, err := s.Known("2026-11")
	require.NoError(t, err)
	require.Len(t, salts, 2, "salts")
	assert.Equal(t, bytes.Repeat([]byte{7}, saltBytes), salts[0], "first salt")
}

func TestNodesAdoptTheSaltOfTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it is 1 January 2000
		dir := t.TempDir()
		restarted := func() *Salts { return saltsAt(t, dir, new(time.Now())) }
		s, err := OpenSalts(dir, nil, nil)
		require.NoError(t, err)
		cluster := map[string][]byte{"2000-01": NewSalt(), "2000-02": NewSalt()}
		reachable := time.Now().Add(time.Hour)
		s.UseCluster(func(_ context.Context, month string) ([]byte, error) {
			switch now := time.Now(); {
			case now.Before(reachable.Add(-time.Minute)) || now.Month() > time.January:
				return nil, errors.New("no leader")
			case now.Before(reachable):
				return []byte("short"), nil
			}
			return cluster[month], nil
		})
		go s.Serve(t.Context())
		// after checks which salt is used, also by a node that restarts without the others.
		after := func(d time.Duration, month string, shared bool) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			for i, s := range []*Salts{s, restarted()} {
				salts, certain, err := s.Known(month)
				uses := sum(s.key.Load()) == sum(newKey(cluster[month], time.Now()))
				when := fmt.Sprintf("at %v, after %d restarts", time.Now(), i)
				if assert.NoError(t, err, when) {
					assert.Equal(t, shared, uses, "%s: uses the cluster's salt", when)
					assert.Equal(t, shared, certain, "%s: is certain of the salt", when)
					assert.Equal(t, shared, bytes.Equal(salts[0], cluster[month]), "%s: lists the cluster's salt first", when)
				}
			}

			got := s.Status()
			assert.Equal(t, month, got.Month, "at %v: month in the status", time.Now())
			assert.Equal(t, !shared, got.Local, "at %v: the status reports a local salt", time.Now())
		}
		after(time.Hour-time.Second, "2000-01", false)
		after(time.Minute+time.Second, "2000-01", true)
		after(29*24*time.Hour, "2000-01", true)
		expectFiles(t, dir, "salt-2000-01")
		after(25*time.Hour, "2000-01", true)
		if !maps.EqualFunc(s.Backup(), cluster, bytes.Equal) {
			t.Errorf("on the last day, the backup has %d salts", len(s.Backup()))
		}
		require.NoError(t, s.Keep("2000-01", cluster["2000-01"]))
		// No request is needed to destroy salts.
		time.Sleep(time.Until(time.Date(2000, 2, 1, 0, 0, 0, 1, time.UTC)))
		expectFiles(t, dir, "salt-2000-02")
		time.Sleep(10 * time.Minute)
		expectFiles(t, filepath.Join(dir, keptDir), "")
		after(0, "2000-02", true)
		s.adopt("2000-01", cluster["2000-01"]) // a response from before midnight
		after(0, "2000-02", true)
	})
}

// A node doesn't serve requests before it has joined, so using a salt of its own until then needs
// no warning.
func TestJoiningNodesGetTheSaltWithoutWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s, err := openSalts(t.TempDir(), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})), nil, time.Now)
		require.NoError(t, err)
		joined := time.Now().Add(time.Hour)
		s.UseCluster(func(context.Context, string) ([]byte, error) {
			if time.Now().Before(joined) {
				return nil, ErrNotJoined
			}
			return bytes.Repeat([]byte{1}, saltBytes), nil
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour+time.Second)
		defer cancel()
		_ = s.Serve(ctx)
		assert.False(t, s.Status().Local, "the node still uses a local salt")
		assert.Empty(t, log.String(), "log")
	})
}

func TestSaltsChangeEachMonth(t *testing.T) {
	dir := t.TempDir()
	at := time.Date(2026, 11, 30, 23, 59, 59, 0, time.UTC)
	now := func() time.Time { return at }
	s, err := openSalts(dir, nil, nil, now)
	require.NoError(t, err)
	file := filepath.Join(dir, "salt-2026-11")
	info, err := os.Stat(file)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode().Perm(), "permissions of the salt file")

	november, err := os.ReadFile(file)
	require.NoError(t, err)
	// Keep the file open to read its content after it is deleted.
	held, err := os.Open(file)
	require.NoError(t, err)
	defer held.Close()
	before := sum(s.current(at))

	again, err := openSalts(dir, nil, nil, now)
	require.NoError(t, err)
	assert.Equal(t, before, sum(again.current(at)), "the salt changed after a restart")

	at = at.Add(time.Second)
	if sum(s.current(at)) == before {
		t.Error("the salt is the same in the next month")
	}
	expectFiles(t, dir, "salt-2026-12")
	left := make([]byte, len(november))
	_, err = held.ReadAt(left, 0)
	require.NoError(t, err)
	assert.NotEqual(t, november, left, "the old salt was not overwritten")
}

func TestSaltIsReplacedAfterTheClockIsCorrected(t *testing.T) {
	dir := t.TempDir()
	right := time.Date(2026, 11, 15, 12, 0, 0, 0, time.UTC)
	s, err := openSalts(dir, nil, nil, func() time.Time { return right.AddDate(3, 0, 0) })
	require.NoError(t, err)
	wrong := sum(s.current(right.AddDate(3, 0, 0)))
	november := sum(s.current(right))
	if november == wrong {
		t.Error("the salt of 2029 is used in 2026")
	}
	expectFiles(t, dir, "salt-2026-11")
	// Around midnight, a time just before the new month must not bring back the old salt.
	turn := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	december := sum(s.current(turn))
	assert.NotEqual(t, november, december, "the salt didn't change with the month")
	assert.Equal(t, december, sum(s.current(turn.Add(-time.Second))), "the salt changes back at the end of the month")
}

func TestDamagedSaltsAreReplaced(t *testing.T) {
	dir := t.TempDir()
	name, _ := month(time.Now())
	for _, text := range []string{"not hex", "abcd"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, saltPrefix+name), []byte(text), 0o600))
		s, err := OpenSalts(dir, nil, nil)
		require.NoError(t, err)
		expectFiles(t, dir, saltPrefix+name)
		again, err := OpenSalts(dir, nil, nil)
		require.NoError(t, err, "restart after replacing %q", text)
		assert.Len(t, s.salt, saltBytes, "salt that replaces %q", text)
		assert.Equal(t, sum(s.current(time.Now())), sum(again.current(time.Now())), "the salt that replaces %q isn't kept", text)
	}
}

func TestSaltSurvivesAnInterruptedReplacement(t *testing.T) {
	dir := t.TempDir()
	name, _ := month(time.Now())
	path := filepath.Join(dir, saltPrefix+name)
	require.NoError(t, writeSalt(path, make([]byte, saltBytes), false))
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.Link(path, filepath.Join(dir, newPrefix+"1-old")))

	_, err = OpenSalts(dir, nil, nil)
	require.NoError(t, err)

	expectFiles(t, dir, saltPrefix+name)
	got, err := os.ReadFile(path)
	require.NoError(t, err)
	assert.Equal(t, string(want), string(got), "the salt's file after the leftover link is removed")
}

func TestTheSaltOfTheClusterIsKnownFirstAndKept(t *testing.T) {
	dir, now := t.TempDir(), time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)
	s, candidate, agreed := saltsAt(t, dir, &now), NewSalt(), NewSalt()
	if s.Status().Local {
		t.Error("the salt of a single node is local")
	}
	old := filepath.Join(t.TempDir(), "old") // to read the file's blocks after it is replaced
	require.NoError(t, errors.Join(s.Keep("2026-11", candidate), os.Link(s.path("2026-11"), old),
		os.WriteFile(filepath.Join(dir, keptDir, "salt-2026-11-short"), []byte(`{"salt":"Bw=="}`), 0o600)))
	s.UseCluster(func(_ context.Context, month string) ([]byte, error) {
		return map[string][]byte{"2026-11": agreed, "2026-12": []byte("short")}[month], nil
	})
	now = now.Add(time.Hour)
	require.NoError(t, errors.Join(s.share(t.Context(), now), s.cleanUp(now)))
	s.adopt("2026-11", candidate) // a late response

	salts, _, err := s.Known("2026-11")
	require.NoError(t, err)
	assert.Equal(t, [][]byte{agreed, candidate}, salts, "the agreed salt, then the candidate")
	assert.WithinDuration(t, now, s.Status().Since, 0, "Status.Since")

	expectFiles(t, dir, "salt-2026-11")
	if _, _, err := readSalt(old); err == nil {
		t.Error("the local salt wasn't overwritten")
	}
}

func TestSaltsAreKeptUntilTheGuardedClockLeavesTheirMonth(t *testing.T) {
	dir, now := t.TempDir(), time.Date(2026, 11, 30, 23, 0, 0, 0, time.UTC)
	s, err := openSalts(dir, nil, func(time.Time) (time.Time, error) { return now, nil }, func() time.Time { return now })
	require.NoError(t, err)
	s.current(now.Add(time.Hour))
	expectFiles(t, dir, "salt-2026-11 salt-2026-12")
}

func TestSaltChangesEvenIfTheDiskFails(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "salts")
	at := time.Date(2026, 11, 30, 23, 0, 0, 0, time.UTC)
	s := saltsAt(t, dir, &at)
	before := sum(s.current(at))
	moved := dir + ".moved"
	require.NoError(t, os.Rename(dir, moved))
	at = at.Add(2 * time.Hour)
	december := sum(s.current(at))
	if december == before {
		t.Error("the old salt is still used")
	}
	require.NoError(t, os.Rename(moved, dir))
	require.NoError(t, s.cleanUp(at))
	again, err := openSalts(dir, nil, nil, func() time.Time { return at })
	require.NoError(t, err)
	assert.Equal(t, december, sum(again.current(at)), "the new salt wasn't written")

	expectFiles(t, dir, "salt-2026-12")
}
