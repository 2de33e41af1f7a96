package analytics

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/routing/event"
)

// childEnv makes the test binary run [runChild] in the directory that it names.
const childEnv = "TALLYGATE_TEST_CHILD"

// runChild stores events from several goroutines until it is killed. It writes the ids of all
// events to the file tried, and those of acknowledged events to the file acked.
func runChild(dir string) {
	a, err := Open(Options{
		Dir: dir, NodeID: "id1", Store: true, MinFree: 1, StoreMemory: storeMemory,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
	if err != nil {
		fail(err)
	}
	super := suture.New("child", suture.Spec{EventHook: func(suture.Event) {}})
	for _, s := range a.Services() {
		super.Add(s)
	}
	super.ServeBackground(context.Background())
	tried, acked := openLog(dir, "tried"), openLog(dir, "acked")
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for {
				var events []*event.Event
				list := ""
				for range 1 + rand.IntN(3) {
					e := &event.Event{ID: event.NewID(time.Now()), Time: time.Now(), Type: event.Custom, Countable: true}
					events = append(events, e)
					list += event.FormatID(e.ID) + "\n"
				}
				if _, err := io.WriteString(tried, list); err != nil {
					fail(err)
				}
				if err := a.Recorder().Store(context.Background(), events); err != nil {
					continue
				}
				if _, err := io.WriteString(acked, list); err != nil {
					fail(err)
				}
			}
		})
	}
	wg.Wait()
}

// fail ends the child process.
func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func openLog(dir, name string) io.Writer {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		fail(err)
	}
	return f
}

// kills is the number of times that the child is killed.
const kills = 8

func TestKillsNeitherLoseNorRepeatEvents(t *testing.T) {
	dir := t.TempDir()
	for range kills {
		before := len(readIDs(filepath.Join(dir, "acked")))
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), childEnv+"="+dir)
		cmd.Stderr = t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		until(t, "the child stores events", func() bool { return len(readIDs(filepath.Join(dir, "acked"))) > before })
		time.Sleep(time.Duration(rand.IntN(400)) * time.Millisecond) // so that kills hit different steps
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // it was killed
	}
	n := start(t, Options{Dir: dir})
	n.stored()
	stored := n.ids()
	acked, tried := readIDs(filepath.Join(dir, "acked")), map[string]bool{}
	for _, id := range readIDs(filepath.Join(dir, "tried")) {
		tried[id] = true
	}
	for _, id := range acked {
		if stored[id] == 0 {
			t.Errorf("%s was acknowledged but isn't stored", id)
		}
	}
	for id, times := range stored {
		if times > 1 || !tried[id] {
			t.Errorf("%s stored %d times, tried %v", id, times, tried[id])
		}
	}
	if lost := n.manager.Streams()[0].Lost; lost > 0 {
		t.Errorf("%d messages counted as lost", lost)
	}
	t.Logf("%d kills: %d tried, %d stored, %d acknowledged", kills, len(tried), len(stored), len(acked))
}

func TestFullDiskRefusesEventsUntilFreed(t *testing.T) {
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=48m", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("mounting a small disk: %s", out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
			t.Logf("umount: %s", out)
		}
	})
	n := start(t, Options{Dir: dir})
	n.mustPut("/before")
	n.stored()
	// Another program fills the disk to the last byte.
	full, err := os.Create(filepath.Join(dir, "full"))
	if err != nil {
		t.Fatal(err)
	}
	block := make([]byte, 1<<20)
	for err == nil {
		_, err = full.Write(block)
	}
	var acked []string
	i := 0
	until(t, "not ready", func() bool {
		i++
		path := fmt.Sprintf("/full/%d", i)
		if n.put(path) == nil {
			acked = append(acked, path)
		}
		n.Recorder().Record(&event.Event{Path: "/recorded", UserAgent: string(make([]byte, 4000))})
		return n.Ready() != nil
	})
	if err := n.put("/refused"); err == nil {
		t.Error("Store succeeded on a full disk")
	}
	if err := full.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(full.Name()); err != nil {
		t.Fatal(err)
	}
	until(t, "ready again", func() bool { return n.Ready() == nil && n.put("/after") == nil })
	n.stored()
	got := n.paths()
	for _, path := range append(acked, "/before") {
		if got[path] != 1 {
			t.Errorf("%s was acknowledged but stored %d times", path, got[path])
		}
	}
	if got["/after"] == 0 {
		t.Error("nothing stored after the disk was freed")
	}
}
