package main

import (
	"fmt"
	"time"
)

// redirects compares file downloads with the bare handler, first with analytics in the same process
// and then without.
func (b *bench) redirects() error {
	bare, err := startBare()
	if err != nil {
		return err
	}
	defer bare.stop()
	for _, kind := range []struct {
		name string
		args []string
	}{{"gateway and analytics", nil}, {"gateway alone", []string{"--no-analytics"}}} {
		node, err := startNode(b.binary, 1, kind.args...)
		if err != nil {
			return err
		}
		const path = "/dl/1.2/linux.tgz"
		if _, err := load(node, path, "", time.Second); err != nil { // warm up
			return err
		}
		var rounds []pair
		var last, lastBare sample
		total := 0
		for range b.rounds {
			if lastBare, err = load(bare, path, "", b.duration); err != nil {
				return err
			}
			if last, err = load(node, path, "", b.duration); err != nil {
				return err
			}
			if last.Errors > 0 {
				return fmt.Errorf("%d requests failed", last.Errors)
			}
			total += last.Requests
			rounds = append(rounds, pair{last, lastBare})
		}

		m := medianPair(rounds)
		fmt.Printf("redirects, %s: %.0f/s (bare %.0f/s), wall ratio %.2f, CPU per request %v (bare %v), ratio %.2f, p99 ratio %.2f\n",
			kind.name, m.ours.PerSecond, m.theirs.PerSecond, m.rateRatio(), m.ours.CPU, m.theirs.CPU, m.cpuRatio(), float64(m.ours.P99)/float64(m.theirs.P99))
		if kind.args == nil {
			if err := b.awaitRecorded(node, total); err != nil {
				return err
			}
		}
		node.stop()
	}
	return nil
}

// awaitRecorded waits until the events of all requests are stored, and prints how many were
// dropped.
func (b *bench) awaitRecorded(node *process, requests int) error {
	start := time.Now()
	deadline := start.Add(2 * time.Minute)
	for {
		r, err := node.recording()
		if err != nil {
			return err
		}
		if r.caughtUp() {
			rows, err := node.count("select count(*) from events")
			if err != nil {
				return err
			}
			fmt.Printf("  recorded %d, dropped %d, rows %d (at least %d requests), caught up after %v\n",
				r.Recorder.Recorded, r.Recorder.Dropped, rows, requests, time.Since(start).Round(10*time.Millisecond))
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("analytics did not catch up: %+v", r)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// recordingStatus is the part of a node's status about its events and their archive.
type recordingStatus struct {
	Recorder struct{ Recorded, Dropped, Waiting int }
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

// startAndIdle measures a restart with existing data, and the memory of an idle node.
func (b *bench) startAndIdle() error {
	node, err := startNode(b.binary, 2)
	if err != nil {
		return err
	}
	var times []float64
	for range b.rounds {
		dir := node.dir
		node.dir = ""
		node.stop()
		node.dir = dir
		start := time.Now()
		if err := node.start(2); err != nil {
			return err
		}
		times = append(times, float64(time.Since(start)))
	}
	defer node.stop()
	memory, err := node.resident()
	if err != nil {
		return err
	}
	fmt.Printf("warm start to ready: %v; idle memory %.0f MB resident\n", time.Duration(median(times)).Round(time.Millisecond), float64(memory)/1e6)
	return nil
}
