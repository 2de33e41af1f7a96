package enrich

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/analytics/clock"
)

func TestSaltsAreDestroyedAfterTheMonth(t *testing.T) {
	dir := t.TempDir()
	now := time.Date(2026, 11, 15, 12, 0, 0, 0, time.UTC)
	s, err := openSalts(dir, nil, func() time.Time { return now })
	if err != nil {
		t.Fatal(err)
	}
	salt := bytes.Repeat([]byte{7}, saltBytes)
	if err := s.Keep("2026-11", salt); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "vault", "salt-2026-11*"))
	if err != nil || len(files) != 1 {
		t.Fatalf("files %v, %v", files, err)
	}
	path := files[0]
	linked := filepath.Join(t.TempDir(), "seen") // to read the file's blocks after it is deleted
	if err := os.Link(path, linked); err != nil {
		t.Fatal(err)
	}
	tidy := func() {
		s.current(now)
		s.mu.Lock()
		defer s.mu.Unlock()
		if err := s.cleanUp(now); err != nil {
			t.Error(err)
		}
	}
	now = time.Date(2026, 12, 1, 0, 9, 0, 0, time.UTC)
	tidy()
	// Nodes whose clock is slow still need it.
	if salts, _, err := s.Known("2026-11"); err != nil || len(salts) != 1 || !bytes.Equal(salts[0], salt) {
		t.Errorf("within the grace period: %x, %v", salts, err)
	}
	now = time.Date(2026, 12, 1, 0, 10, 0, 0, time.UTC)
	if _, _, err := s.Known("2026-11"); !errors.Is(err, ErrMonth) {
		t.Errorf("after the grace period: %v", err)
	}
	tidy()
	if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file wasn't deleted: %v", err)
	}
	if text, err := os.ReadFile(linked); err != nil || strings.Contains(string(text), "salt") {
		t.Errorf("the file wasn't overwritten: %q, %v", text, err)
	}
	for _, month := range []string{"2027-02", "2026-10", "x", "2026-13"} {
		if err := s.Keep(month, salt); !errors.Is(err, ErrMonth) {
			t.Errorf("%s: %v", month, err)
		}
	}
}

// The clock is wrong for a moment, in either direction.
func TestSaltsAreKeptWhileTheClockMayBeWrong(t *testing.T) {
	right := time.Date(2026, 11, 15, 12, 0, 0, 0, time.UTC)
	for _, wrong := range []time.Time{right.AddDate(2, 0, 0), time.Unix(0, 0)} {
		dir, now := t.TempDir(), right
		guard := clock.Open(clock.Options{Last: right})
		s, err := openSaltsBy(guard.Time, dir, nil, func() time.Time { return now })
		if err != nil {
			t.Fatal(err)
		}
		salt := s.Backup()["2026-11"]
		s.current(wrong)
		if s, err = openSaltsBy(guard.Time, dir, nil, func() time.Time { return now }); err != nil {
			t.Fatal(err)
		}
		if again := s.Backup()["2026-11"]; !bytes.Equal(again, salt) {
			t.Errorf("after the clock showed %v, this month's visitors are counted again", wrong)
		}
		// The salt of the wrong month is destroyed.
		if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
			t.Errorf("files %v, %v", files, err)
		}
	}
}

// Releases up to commit bc6605d kept the cluster's salt in another format.
func TestSaltsOfEarlierVersionsAreRead(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "vault"), 0o700); err != nil {
		t.Fatal(err)
	}
	text := `{"promised":{"number":1,"node":"a"},"accepted":{"number":1,"node":"a"},"salt":"BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwc=","chosen":true}`
	if err := os.WriteFile(filepath.Join(dir, "vault", "salt-2026-11"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := openSalts(dir, nil, func() time.Time { return time.Date(2026, 11, 15, 12, 0, 0, 0, time.UTC) })
	if err != nil {
		t.Fatal(err)
	}
	if salts, _, err := s.Known("2026-11"); err != nil || len(salts) != 2 || !bytes.Equal(salts[0], bytes.Repeat([]byte{7}, saltBytes)) {
		t.Errorf("salts %x, %v", salts, err)
	}
}

// sourceOf returns a [ClusterSalt] for salts by month.
func sourceOf(salts map[string][]byte) ClusterSalt {
	return func(_ context.Context, month string) ([]byte, error) {
		if salts[month] == nil {
			return nil, errors.New("no salt")
		}
		return salts[month], nil
	}
}

func TestNodesAdoptTheSaltOfTheCluster(t *testing.T) {
	dir := t.TempDir()
	now := time.Date(2026, 11, 30, 20, 0, 0, 0, time.UTC)
	s, err := openSalts(dir, nil, func() time.Time { return now })
	if err != nil {
		t.Fatal(err)
	}
	local := s.Backup()["2026-11"]
	source := map[string][]byte{}
	s.UseCluster(sourceOf(source))
	if err := s.share(t.Context(), now); err == nil || !s.Status().Local {
		t.Errorf("without a source: %v, %+v", err, s.Status())
	}
	source["2026-11"], source["2026-12"] = bytes.Repeat([]byte{1}, saltBytes), bytes.Repeat([]byte{2}, saltBytes)
	if err := s.share(t.Context(), now); err != nil {
		t.Fatal(err)
	}
	if err := s.cleanUp(now); err != nil {
		t.Fatal(err)
	}
	if salts, shared, err := s.Known("2026-11"); err != nil || !shared || bytes.Equal(salts[0], local) || s.Status().Local {
		t.Errorf("salts %x, shared %v, %v", salts, shared, err)
	}
	// The next month's salt is stored in advance, so that it is available after a restart without
	// the cluster.
	now = time.Date(2026, 12, 1, 0, 0, 1, 0, time.UTC)
	again, err := openSalts(dir, nil, func() time.Time { return now })
	if err != nil {
		t.Fatal(err)
	}
	if salts, shared, err := again.Known("2026-12"); err != nil || !shared || !bytes.Equal(salts[0], source["2026-12"]) {
		t.Errorf("salt of December: %x, shared %v, %v", salts, shared, err)
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 1 || fmt.Sprint(files[0].Name()) != "salt-2026-12" {
		t.Errorf("files %v, %v", files, err)
	}
}

// A node doesn't serve requests before it has joined, so using a salt of its own until then needs
// no warning.
func TestJoiningNodesGetTheSaltWithoutWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s, err := openSalts(t.TempDir(), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})), time.Now)
		if err != nil {
			t.Fatal(err)
		}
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
		if s.Status().Local || log.Len() > 0 {
			t.Errorf("%+v, log: %s", s.Status(), &log)
		}
	})
}
