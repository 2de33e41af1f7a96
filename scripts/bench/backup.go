package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

// backupMemory sets a low memory limit, to reveal whether memory use grows with the number of events.
const backupMemory = "--analytics-memory=256MB"

// backups measures backups and restores of a year with a million events, and with ten million.
func (b *bench) backups() error {
	for _, events := range []int{1_000_000, 10_000_000} {
		fmt.Printf("%d events, %s\n", events, backupMemory)
		if err := b.backUp(events); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) backUp(events int) error {
	dir, err := os.MkdirTemp("", "tallygate-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	file, archive, passphrase := filepath.Join(dir, "backup"), filepath.Join(dir, "archive"), filepath.Join(dir, "passphrase")
	if err := os.WriteFile(passphrase, []byte("correct horse battery"), 0o600); err != nil {
		return err
	}

	m, err := b.startWithHistory(events)
	if err != nil {
		return err
	}
	defer m.stop()

	elapsed, err := m.timeBackup(file, passphrase)
	if err != nil {
		return err
	}
	if err := m.fillArchive("--archive-url", archive, "--archive-passphrase-file", passphrase); err != nil {
		return err
	}
	for _, source := range []string{file, archive} {
		if err := b.restore(source, passphrase, filepath.Join(dir, "restored")); err != nil {
			return err
		}
	}
	return b.redirectsDuringBackups(m.process, passphrase, max(b.duration, elapsed))
}

// timeBackup prints what a backup costs, and returns how long it took.
func (m *meter) timeBackup(file, passphrase string) (time.Duration, error) {
	before, err := m.cpu()
	if err := errors.Join(err, m.resetPeak()); err != nil {
		return 0, err
	}

	start := time.Now()
	if err := m.run("backup", file, "--passphrase-file", passphrase, "--require-statistics"); err != nil {
		return 0, err
	}
	elapsed := time.Since(start)

	after, cpuErr := m.cpu()
	memory, memoryErr := m.peak()
	info, err := os.Stat(file)
	if err := errors.Join(cpuErr, memoryErr, err); err != nil {
		return 0, err
	}
	fmt.Printf("  backup: %v, %v of CPU time, %d MB of memory in the node, a file of %d MB\n", tenths(elapsed), tenths(after-before), memory/1e6, info.Size()/1e6)
	return elapsed, nil
}

// startWithHistory starts a node with a year of events, whose totals are computed and whose old months are in files.
func (b *bench) startWithHistory(events int) (*meter, error) {
	node, err := startNode(b.binary, 2)
	if err != nil {
		return nil, err
	}
	node.halt()

	m := &meter{process: node}
	if err := m.fillYear(events); err != nil {
		node.stop()
		return nil, err
	}
	return m, nil
}

// fillYear gives a stopped node a year of events, lets the node finish processing them, and restarts it.
func (m *meter) fillYear(events int) error {
	if err := m.addSynthetic("-events", strconv.Itoa(events), "-days", "365", "-packages", "50"); err != nil {
		return err
	}
	if err := errors.Join(m.start(2), m.awaitIdle()); err != nil {
		return err
	}

	// The node has just recounted the pulls. Restart it, or it would wait ten minutes after that write before it moves old months
	// to files.
	m.halt()
	if err := m.start(2); err != nil {
		return err
	}
	if _, err := m.awaitMonthFiles(); err != nil {
		return err
	}
	if err := m.awaitIdle(); err != nil {
		return err
	}

	m.halt() // so that the memory for this work isn't attributed to the backup
	return m.start(2, backupMemory)
}

// fillArchive restarts the node with an archive, and waits for its first round.
func (m *meter) fillArchive(flags ...string) error {
	m.halt()
	start := time.Now()
	if err := m.start(2, append(flags, backupMemory)...); err != nil {
		return err
	}

	if err := m.awaitArchive(); err != nil {
		return err
	}

	memory, err := m.peak()
	fmt.Printf("  first round of the archive: %v, %d MB of memory in the node\n", time.Since(start).Round(100*time.Millisecond), memory/1e6)
	return err
}

// awaitArchive waits until the node has updated its archive once.
func (p *process) awaitArchive() error {
	return await("the archive's first round", func() (bool, error) {
		status, err := p.recording()
		if err != nil {
			return false, err
		}

		archive := status.Store.Bucket
		if archive.Error != "" {
			return false, errors.New(archive.Error)
		}
		return archive.Updated != "", nil
	})
}

func (b *bench) restore(source, passphrase, dir string) error {
	defer os.RemoveAll(dir)
	cmd := exec.Command(b.binary, "restore", source, "--passphrase-file", passphrase, "--data-dir", dir, backupMemory)
	start := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("restore: %w\n%s", err, out)
	}

	peak := cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss << 10
	fmt.Printf("  restore of the %s: %v, %d MB of memory\n", filepath.Base(source), time.Since(start).Round(100*time.Millisecond), peak/1e6)
	return nil
}

// redirectsDuringBackups compares the latency of redirects during back-to-back backups with their latency without backups.
func (b *bench) redirectsDuringBackups(node *process, passphrase string, duration time.Duration) error {
	const path = "/dl/1.2/linux.tgz"
	var ratios []float64
	var without, during sample
	for range b.rounds {
		var err error
		if without, err = load(node, path, "", duration); err != nil {
			return err
		}

		ctx, stop := context.WithCancel(context.Background())
		ended := make(chan error)
		go func() {
			var err error
			for err == nil && ctx.Err() == nil {
				backup := node.cli("backup", "-", "--passphrase-file", passphrase, "--require-statistics")
				backup.Stdout = io.Discard
				err = backup.Run()
			}
			ended <- err
		}()
		during, err = load(node, path, "", duration)
		stop()
		if err = errors.Join(err, <-ended); err != nil {
			return err
		}
		ratios = append(ratios, float64(during.P99)/float64(without.P99))
	}
	fmt.Printf("  redirects during backups: p99 %v, %v without, ratio %.2f\n", during.P99, without.P99, median(ratios))
	return nil
}
