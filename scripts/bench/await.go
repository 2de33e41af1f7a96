package main

import (
	"fmt"
	"strings"
	"time"
)

// idleAfter is how long a node must be quiet to count as idle. It exceeds the pauses of a node that still has work to do: a node
// checkpoints its database two to three seconds after the last write.
const idleAfter = 3500 * time.Millisecond

// await checks a condition ten times a second, until it holds.
func await(what string, done func() (bool, error)) error {
	const timeout = 30 * time.Minute

	for start := time.Now(); time.Since(start) < timeout; time.Sleep(100 * time.Millisecond) {
		ok, err := done()
		if ok || err != nil {
			return err
		}
	}
	return fmt.Errorf("still waiting for %s after %v", what, timeout)
}

// awaitQuiet waits until a process has used less than 4% of a core for the given time. Checking this puts no load on the process.
func (p *process) awaitQuiet(length time.Duration) error {
	var since time.Time
	var before time.Duration
	return await("an idle node", func() (bool, error) {
		used, err := p.cpu()
		if since.IsZero() || used-before > length/25 {
			since, before = time.Now(), used
		}
		return time.Since(since) >= length, err
	})
}

// awaitIdle waits until the node has finished its background work.
func (p *process) awaitIdle() error { return p.awaitQuiet(idleAfter) }

// awaitTotals waits until the node is idle, and its pages no longer say that totals of the last year are missing.
func (m *meter) awaitTotals() error {
	return await("the totals", func() (bool, error) {
		if err := m.awaitIdle(); err != nil {
			return false, err
		}
		return m.hasTotals()
	})
}

func (m *meter) hasTotals() (bool, error) {
	notices, err := m.view("/panel/backlog?owner=acme&period=1y")
	return !strings.Contains(notices, "Totals for") && !strings.Contains(notices, "computed again"), err
}

// recordingStatus is the part of a node's status about its events and their archive.
type recordingStatus struct {
	Recorder struct{ Waiting int }
	Spool    struct{ Pending int }
	Store    struct {
		FileEvents int `json:"file_events"`
		Bucket     struct{ Updated, Error string }
	}
}

func (r recordingStatus) caughtUp() bool {
	return r.Recorder.Waiting == 0 && r.Spool.Pending == 0
}

func (p *process) recording() (recordingStatus, error) {
	var status struct{ Recording recordingStatus }
	err := p.call("GET", "/v1/status", nil, &status)
	return status.Recording, err
}
