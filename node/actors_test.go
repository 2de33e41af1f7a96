package node

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// faults makes the actors panic or stall at a named point.
type faults struct {
	mu    sync.Mutex
	point string
	act   func()
	count int // how often the point was reached since the fault was set
}

func (f *faults) hook(point string) {
	f.mu.Lock()
	var act func()
	if point == f.point {
		act, f.count = f.act, f.count+1
	}
	f.mu.Unlock()
	if act != nil {
		act()
	}
}

func (f *faults) set(point string, act func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.point, f.act, f.count = point, act, 0
}

func (f *faults) reached() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.count
}

// connect opens and closes a connection.
func connect(address string) {
	if conn, err := net.Dial("tcp", address); err == nil {
		conn.Close()
	}
}

// Each actor panics and stalls while the node serves requests. Redirects on open connections must not
// pause, and every acknowledged event must be stored exactly once.
func TestFailingActorsDontInterruptRedirectsOrLoseEvents(t *testing.T) {
	t.Parallel()
	f := &faults{}
	r := startWith(t, testSettings(t), WithHook(f.hook))
	r.apply(actorsCatalog)
	downloads, collector := newClient(), newClient()
	defer downloads.CloseIdleConnections()
	defer collector.CloseIdleConnections()
	acknowledged := map[string]bool{}
	collect := func() error {
		got, err := try(collector, "POST", "http://"+r.GatewayAddress()+"/events", `{"action":"launch"}`, "Host", acmeHost)
		if err != nil {
			return err
		}
		var answer struct{ IDs []string }
		if err := json.Unmarshal([]byte(got.text), &answer); err != nil || got.StatusCode != http.StatusOK || len(answer.IDs) != 1 {
			return fmt.Errorf("response %s: %w", got, err)
		}
		acknowledged[answer.IDs[0]] = true
		return nil
	}
	redirect := func() {
		t.Helper()
		got, err := try(downloads, "GET", "http://"+r.GatewayAddress()+"/dl/1.tgz", "", "Host", acmeHost)
		if assert.NoError(t, err, "redirect") {
			assert.Equal(t, http.StatusFound, got.StatusCode, "status of a download")
		}
	}
	redirect() // opens the connection for all later redirects

	points := []struct {
		name string
		// poke makes the actor reach the point.
		poke func()
	}{
		{"publish built", func() {
			r.call("POST", "/v1/apply?name=c.yaml", actorsCatalog+fmt.Sprintf("  - {owner: acme, name: p%d, type: npm}\n", time.Now().UnixNano()))
		}},
		{"recorder append", func() {}},
		{"recorder appended", func() {}},
		{"spool check", func() {}},
		{"ingest write", func() {}},
		{"ingest wrote", func() {}},
		{"store written", func() {}},
		{"gateway accept", func() { connect(r.GatewayAddress()) }},
		{"admin accept", func() { connect(r.AdminAddress()) }},
	}
	for _, kind := range []string{"panic", "stall"} {
		for _, p := range points {
			t.Run(kind+" at "+p.name, func(t *testing.T) {
				release := make(chan struct{})
				var once sync.Once
				f.set(p.name, func() {
					if kind == "stall" {
						<-release
						return
					}
					first := false
					once.Do(func() { first = true })
					if first {
						panic("test panic")
					}
				})
				var poke sync.WaitGroup
				poke.Go(p.poke)
				var events sync.WaitGroup
				events.Go(func() {
					// This may wait while the recorder or the spool stalls, and may fail after a panic.
					// Only acknowledged events matter.
					for range 5 {
						collect()
					}
				})
				testwait.For(t, "the fault", func() error {
					redirect()
					if f.reached() == 0 {
						return fmt.Errorf("%s was not reached", p.name)
					}
					return nil
				})
				for range 20 {
					redirect()
				}
				f.set("", nil)
				close(release)
				poke.Wait()
				events.Wait()
				testwait.For(t, "events to be accepted again", collect)
			})
		}
	}
	testwait.For(t, "all acknowledged events to be stored", func() error {
		out, err := r.call("POST", "/v1/sql", `{"format":"json","query":"select id, count(*) as n from events where type = 'event' group by id"}`)
		if err != nil {
			return err
		}
		var rows []struct {
			ID string
			N  int
		}
		if err := json.Unmarshal([]byte(out), &rows); err != nil {
			return err
		}
		found := 0
		for _, row := range rows {
			if row.N != 1 {
				t.Fatalf("event %s is stored %d times", row.ID, row.N)
			}
			if acknowledged[row.ID] {
				found++
			}
		}
		if found != len(acknowledged) {
			return fmt.Errorf("%d of %d acknowledged events are stored", found, len(acknowledged))
		}
		return nil
	})
	t.Logf("%d events acknowledged", len(acknowledged))
}
