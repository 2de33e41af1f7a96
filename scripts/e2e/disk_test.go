package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestDownloadsContinueOnAFullDisk(t *testing.T) {
	n := harness.StartNodeWith(t, harness.NodeOptions{Dir: harness.SmallDisk(t, "640m")})
	n.Apply(filesCatalog("https://origin.example"))
	if status, body := n.GetAdmin("/readyz"); status != http.StatusOK {
		t.Fatalf("not ready before the disk is full: %s", body)
	}
	acknowledged := 0
	client := &http.Client{Timeout: harness.Patience}
	_, status, err := post(client, n.Gateway, "get.acme.test", "/events", `{"when":"before"}`)
	require.NoError(t, err)
	require.Equal(t, 200, status, "status of an event before the disk is full")
	acknowledged++

	free := harness.FillDisk(t, n.Dir)
	// The spool accepts events until its current block is full. Each acknowledged event must be
	// stored in the end.
	body := fmt.Sprintf(`{"when":"during","filler":%q}`, strings.Repeat("x", 16<<10))
	harness.WaitFor(t, "events to be rejected", func() error {
		_, status, err := post(client, n.Gateway, "get.acme.test", "/events", body)
		switch {
		case err != nil:
			return err
		case status == http.StatusOK:
			acknowledged++
			return errors.New("still accepted")
		case status != http.StatusServiceUnavailable:
			t.Fatalf("status %d, want 503", status)
		}
		return nil
	})
	harness.WaitFor(t, "the node to be unready", func() error {
		status, body := n.GetAdmin("/readyz")
		if status != http.StatusServiceUnavailable || !strings.Contains(body, "recording") {
			return fmt.Errorf("%d %s", status, body)
		}
		return nil
	})
	for range 20 {
		if got := n.Get("GET", "get.acme.test", "/dl/1/linux.tgz").StatusCode; got != 302 {
			t.Errorf("download on a full disk: got status %d, want 302", got)
		}
	}
	// Download events wait in memory until the disk has space again.
	_, metrics := n.GetAdmin("/metrics")
	for _, want := range []string{"tallygate_spool_writable 0\n", "tallygate_recorder_dropped_events_total 0\n"} {
		if !strings.Contains(metrics, want) {
			t.Errorf("metrics lack %q", want)
		}
	}

	free()
	harness.WaitFor(t, "events to be accepted again", func() error {
		_, status, err := post(client, n.Gateway, "get.acme.test", "/events", `{"when":"after"}`)
		if err != nil {
			return err
		}
		if status != http.StatusOK {
			return fmt.Errorf("status %d", status)
		}
		acknowledged++
		return nil
	})
	harness.WaitFor(t, "the node to be ready", func() error {
		if status, body := n.GetAdmin("/readyz"); status != http.StatusOK {
			return errors.New(body)
		}
		return nil
	})
	harness.WaitFor(t, "all acknowledged events to be stored", func() error {
		if got := n.Count("select count(*) from events where type = 'event'"); got < acknowledged {
			return fmt.Errorf("%d rows, %d acknowledged", got, acknowledged)
		}
		return nil
	})
	n.AwaitEvents()
	if got := n.Count("select count(*) from events where type = 'binary-download'"); got != 20 {
		t.Errorf("%d downloads of the time with a full disk stored, want 20", got)
	}
}

// The kernel makes a disk read-only when it finds errors.
func TestDownloadsContinueOnAReadOnlyDisk(t *testing.T) {
	disk := harness.NewDisk(t)
	n := harness.StartNodeWith(t, harness.NodeOptions{Dir: disk.Dir})
	n.Apply(filesCatalog("https://origin.example"))
	client := &http.Client{Timeout: harness.Patience}
	acknowledged := 0
	for range 20 {
		_, status, err := post(client, n.Gateway, "get.acme.test", "/events", `{"when":"before"}`)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, status, "status of an event before the disk is read-only")
		acknowledged++
	}
	allStored := func() error {
		if got := n.Count("select count(*) from events where type = 'event'"); got < acknowledged {
			return fmt.Errorf("%d rows, %d acknowledged", got, acknowledged)
		}
		return nil
	}
	// Stored rows are on the disk. The spool may not be, as it syncs only from time to time.
	harness.WaitFor(t, "the events to be stored", allStored)
	refused := make(chan struct{})
	go func() { // so that DuckDB may be writing when the disk fails
		defer close(refused)
		for status := http.StatusOK; status == http.StatusOK; {
			_, status, _ = post(client, n.Gateway, "get.acme.test", "/events", `{"when":"failing"}`)
		}
	}()

	disk.Fail()
	<-refused
	harness.WaitFor(t, "events to be rejected", func() error {
		_, status, err := post(client, n.Gateway, "get.acme.test", "/events", `{"when":"during"}`)
		if err == nil && status != http.StatusServiceUnavailable {
			err = fmt.Errorf("status %d", status)
		}
		return err
	})
	harness.WaitFor(t, "the node to be unready", func() error {
		if status, body := n.GetAdmin("/readyz"); status != http.StatusServiceUnavailable {
			return fmt.Errorf("%d %s", status, body)
		}
		return nil
	})
	for range 20 {
		if got := n.Get("GET", "get.acme.test", "/dl/1/linux.tgz").StatusCode; got != http.StatusFound {
			t.Errorf("download on a read-only disk: got status %d, want 302", got)
		}
	}
	if out, err := n.Try("create", "organization", "name=late"); err == nil {
		t.Errorf("a change on a read-only disk succeeded: %s", out)
	}

	n.Kill()
	disk.Repair()
	n.Start()
	harness.WaitFor(t, "the stored events after the repair", allStored)
	harness.WaitFor(t, "events to be accepted again", func() error {
		_, status, err := post(client, n.Gateway, "get.acme.test", "/events", `{"when":"after"}`)
		if err == nil && status != http.StatusOK {
			err = fmt.Errorf("status %d", status)
		}
		return err
	})
	acknowledged++
	harness.WaitFor(t, "the new event to be stored", allStored)
	if got := n.Get("GET", "get.acme.test", "/dl/1/linux.tgz").StatusCode; got != http.StatusFound {
		t.Errorf("download after the repair: got status %d, want 302", got)
	}
}

// A disk with few writes per second delays changes and events, but not downloads. Nothing
// acknowledged is lost.
func TestDownloadsContinueOnASlowDisk(t *testing.T) {
	harness.Long(t, "waits for a slow disk")
	disk := harness.NewDisk(t)
	n := harness.StartNodeWith(t, harness.NodeOptions{Dir: disk.Dir})
	n.Apply(filesCatalog("https://origin.example"))
	const writes, changes = 4, 4
	disk.LimitWrites(n, writes)

	var acknowledged, changed atomic.Int64
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var clients sync.WaitGroup
	for range 4 {
		clients.Go(func() {
			client := &http.Client{Timeout: harness.Patience}
			defer client.CloseIdleConnections()
			for ctx.Err() == nil {
				if _, status, err := post(client, n.Gateway, "get.acme.test", "/events", `{"when":"during"}`); err == nil && status == http.StatusOK {
					acknowledged.Add(1)
				}
			}
		})
	}
	start := time.Now()
	clients.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			if _, err := n.Try("create", "organization", fmt.Sprintf("name=slow-%d", i)); err == nil {
				changed.Add(1)
			}
		}
	})
	downloads := 0
	harness.WaitFor(t, "some changes", func() error {
		if got := n.Get("GET", "get.acme.test", "/dl/1/linux.tgz").StatusCode; got != http.StatusFound {
			t.Fatalf("download on a slow disk: got status %d, want 302", got)
		}
		downloads++
		if changed.Load() < changes {
			return fmt.Errorf("%d", changed.Load())
		}
		return nil
	})
	elapsed := time.Since(start)
	stop()
	clients.Wait()
	t.Logf("%d downloads during %d changes in %v; %d events acknowledged", downloads, changed.Load(), elapsed.Round(time.Millisecond), acknowledged.Load())
	if minimum := changes / writes * time.Second / 2; elapsed < minimum {
		t.Errorf("%d changes took only %v: the disk isn't slow", changes, elapsed) // each is synced before it is acknowledged
	}
	harness.WaitFor(t, "all acknowledged events to be stored", func() error {
		if got := n.Count("select count(*) from events where type = 'event'"); int64(got) < acknowledged.Load() {
			return fmt.Errorf("%d of %d", got, acknowledged.Load())
		}
		return nil
	})
	if got := strings.Count(n.Run("export"), "slow-"); int64(got) < changed.Load() {
		t.Errorf("%d of %d changes are in the catalog", got, changed.Load())
	}
}
