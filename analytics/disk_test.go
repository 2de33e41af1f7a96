package analytics

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

func TestFullDiskRefusesEventsUntilFreed(t *testing.T) {
	dir := t.TempDir()
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=48m", "tmpfs", dir).CombinedOutput(); err != nil {
		t.Skipf("needs root to mount a small disk: %s", out)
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
	require.NoError(t, err)
	block := make([]byte, 1<<20)
	for err == nil {
		_, err = full.Write(block)
	}
	var acked []string
	i := 0
	testwait.Until(t, "not ready", func() bool {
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
	require.NoError(t, full.Close())
	require.NoError(t, os.Remove(full.Name()))
	testwait.Until(t, "ready again", func() bool { return n.Ready() == nil && n.put("/after") == nil })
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
