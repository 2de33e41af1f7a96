package uptime

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// machine runs a node with clocks that the test sets. Starting it again without stopping it is a crash.
type machine struct {
	*Outages
	t        *testing.T
	dir      string
	now      time.Time
	running  time.Duration
	memberOf string
	hasPeers bool
}

// newMachine returns a node that has run for some minutes, until 22:05.
func newMachine(t *testing.T) *machine {
	m := &machine{t: t, dir: t.TempDir(), now: at("10 22:00:00"), memberOf: "first"}
	m.startAfter(0)
	m.run(5 * time.Minute)
	return m
}

func (m *machine) step(d time.Duration) { m.now = m.now.Add(d) }

func (m *machine) openAfter(d time.Duration) {
	m.step(d)
	m.running = 0
	m.Outages = OpenOutages(open(m.t, m.dir), "eu")
	m.clock = func() (time.Time, time.Duration) { return m.now, m.running }
}

func (m *machine) startAfter(d time.Duration) {
	m.openAfter(d)
	m.run(0)
}

func (m *machine) run(d time.Duration) {
	m.step(d)
	m.running += d
	m.Note(m.memberOf, !m.hasPeers)
	m.log.Record(m.now, []Look{{Region: "eu", Own: true, Up: true}})
	m.log.Save()
}

func (m *machine) minutesDown() (minutes int) {
	for _, day := range Merge(m.now, m.log.Since(""), m.Since(""))[0].Days {
		minutes += day.Down
	}
	return minutes
}

func TestOnlyTheTimeBeforeTheStartOfAnOnlyMemberIsDown(t *testing.T) {
	const year = 365 * 24 * time.Hour

	for _, tt := range []struct {
		name string
		want int // minutes, without the one in which the node last ran
		do   func(m *machine)
	}{
		{"a crash before midnight", 359, func(m *machine) { m.startAfter(6 * time.Hour) }},
		{"a quick restart", 0, func(m *machine) { m.startAfter(70 * time.Second) }},
		{"longer than the page shows", (Days-1)*24*60 + 22*60 + 5, func(m *machine) { m.startAfter(year) }},
		{"two outages", 59 + 119, func(m *machine) {
			m.startAfter(time.Hour)
			m.startAfter(2 * time.Hour)
		}},
		{"a failed start in between", 119, func(m *machine) {
			m.openAfter(time.Hour)
			m.Close()
			m.startAfter(time.Hour)
		}},
		{"days in which no checks were saved", 0, func(m *machine) {
			m.step(72 * time.Hour)
			m.Note(m.memberOf, true)
			m.startAfter(time.Second)
		}},
		{"a stop right after sleep or a clock step", 0, func(m *machine) {
			m.step(9 * time.Hour)
			m.Close()
			m.startAfter(time.Second)
		}},
		{"a clock that is ahead at the start", 59, func(m *machine) {
			m.startAfter(time.Hour + year)
			m.step(-year)
			m.run(time.Minute)
			m.startAfter(time.Second)
		}},
		{"a clock that is ahead for a whole run", 0, func(m *machine) {
			m.startAfter(48 * time.Hour)
			m.run(time.Hour)
			m.startAfter(-48 * time.Hour)
			m.run(settleTime)
			m.run(72 * time.Hour)
			m.startAfter(time.Second)
		}},
		{"a clock that is behind for a whole run", 0, func(m *machine) {
			m.startAfter(-year)
			m.run(time.Hour)
			m.startAfter(year)
		}},
		{"a clock that is behind at the start keeps earlier outages", 59, func(m *machine) {
			m.startAfter(time.Hour)
			m.startAfter(-year)
			m.step(year)
			m.run(settleTime)
		}},
		{"a restore", 0, func(m *machine) {
			m.memberOf = "second"
			m.startAfter(time.Hour)
		}},
		{"an outage after a restore", 119, func(m *machine) {
			m.memberOf = "second"
			m.startAfter(time.Hour)
			m.startAfter(2 * time.Hour)
		}},
		{"a node whose peers were removed meanwhile", 0, func(m *machine) {
			m.hasPeers = true
			m.run(time.Second)
			m.hasPeers = false
			m.startAfter(time.Hour)
		}},
		{"an upgrade", 0, func(m *machine) {
			require.NoError(m.t, os.Remove(filepath.Join(m.dir, lastRanFile)))
			m.startAfter(time.Hour)
		}},
		{"an earlier release ran meanwhile", 0, func(m *machine) {
			m.log.Record(m.now.Add(30*time.Minute), []Look{{Region: "eu", Own: true, Up: true}})
			m.log.Save()
			m.startAfter(time.Hour)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := newMachine(t)
			tt.do(m)
			if got := m.minutesDown(); got != tt.want {
				t.Errorf("got %d minutes down, want %d; outages: %v", got, tt.want, m.All())
			}
		})
	}
}

func TestAnOutageIsSettledAfterTenMinutesOfRunning(t *testing.T) {
	m := newMachine(t)
	m.startAfter(time.Hour)
	m.startAfter(time.Second)
	m.run(settleTime - time.Second)
	require.Len(t, m.All(), 1, "outages")
	require.Empty(t, m.Settled(), "settled outages, a second too early")

	m.run(time.Second)
	got := m.Settled()
	require.Len(t, got, 1, "settled outages")
	require.WithinDuration(t, at("10 22:05:00"), got[0].From, 0, "start of the outage")
	require.WithinDuration(t, at("10 23:05:00"), got[0].To, 0, "end of the outage")

	m.memberOf = "second"
	m.startAfter(time.Hour)
	m.run(settleTime)
	assert.Len(t, m.All(), 1, "outages after a restore")
	assert.Empty(t, m.Settled(), "the outage must not be reported again after a restore")
}
