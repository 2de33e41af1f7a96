package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
)

// The size of the small server.
const (
	smallMemory = 512 << 20
	smallSystem = 100 << 20 // what the operating system takes of it
	smallEvents = 1_000_000
	smallRate   = 10 // downloads a second
)

// smallServer is a node that shares a cgroup with its commands.
type smallServer struct {
	*meter
	files    string // directory for everything but the node's data
	logLines int
}

// small measures the memory of a maintainer's jobs on a small server. It fails if a job or a download fails.
func (b *bench) small() (err error) {
	group, err := newCgroup(smallMemory)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, group.remove()) }()

	system, err := group.occupy(smallSystem)
	if err != nil {
		return err
	}
	defer system.Close()

	events := cmp.Or(b.size, smallEvents)
	s, err := b.newSmallServer(group, events)
	if err != nil {
		return err
	}

	fmt.Printf("A server of %d MiB with %d events: peaks of anonymous memory\n", smallMemory>>20, events)
	if err := s.runNode(s.everydayJobs(), "--allow-private-origins"); err != nil {
		return err
	}

	archive := []smallJob{{"archive", s.awaitArchive}}
	if err := s.runNode(archive, "--archive-url", s.file("archive"), "--archive-passphrase-file", s.file("passphrase")); err != nil {
		return err
	}
	return s.watch(smallJob{"restore from a file", func() error { return s.restore() }})
}

// newSmallServer returns a stopped node with a year of events. It prepares them outside the cgroup.
func (b *bench) newSmallServer(group *cgroup, events int) (*smallServer, error) {
	template, err := b.startWithHistory(events)
	if err != nil {
		return nil, err
	}
	template.halt()
	defer os.RemoveAll(template.dir)

	files, err := os.MkdirTemp(b.dir, "")
	if err != nil {
		return nil, err
	}
	s := &smallServer{files: files, logLines: events / 2}
	s.meter = &meter{process: &process{dir: s.file("data"), binary: s.file("tallygate"), cgroup: group}}

	if err := writeAccessLog(s.file("original.log"), s.logLines, lastMonth); err != nil {
		return nil, err
	}
	return s, errors.Join(
		group.copy(b.binary, s.binary),
		group.copy(template.dir, s.dir),
		group.copy(s.file("original.log"), s.file(accessLog)),
		os.WriteFile(s.file("passphrase"), []byte("correct horse battery"), 0o600),
	)
}

func (s *smallServer) file(name string) string { return filepath.Join(s.files, name) }

type smallJob struct {
	name string
	run  func() error
}

// runNode starts the node, and does the jobs one after the other while it serves downloads.
func (s *smallServer) runNode(jobs []smallJob, flags ...string) error {
	if err := s.start(2, flags...); err != nil {
		return err
	}
	defer s.halt()

	if err := s.signIn(); err != nil {
		return err
	}

	visitors := newAudience(1)
	stopDownloads := every(time.Second/smallRate, func() error { return s.download(visitors.next()) })

	for _, job := range jobs {
		if err := s.watch(job); err != nil {
			return errors.Join(err, stopDownloads())
		}
	}
	return stopDownloads()
}

// watch does a job, and prints the cgroup's peak of anonymous memory.
func (s *smallServer) watch(job smallJob) error {
	var peak int
	stopSampling := every(50*time.Millisecond, func() error {
		used, err := s.cgroup.anonymous()
		peak = max(peak, used)
		return err
	})
	err := job.run()
	err = errors.Join(err, stopSampling())

	kills, killsErr := s.cgroup.kills()
	if kills > 0 {
		killsErr = errors.New("a process was killed for lack of memory")
	}
	if err := errors.Join(killsErr, err); err != nil {
		return fmt.Errorf("%s: %w", job.name, err)
	}

	fmt.Printf("  %-24s %d MiB\n", job.name, peak>>20)
	return nil
}

// every repeats a step in the background until it fails. The returned function stops that, and returns the step's error.
func every(interval time.Duration, step func() error) (stop func() error) {
	ctx, cancel := context.WithCancel(context.Background())

	var group errgroup.Group
	group.Go(func() error {
		for ticks := time.Tick(interval); ctx.Err() == nil; <-ticks {
			if err := step(); err != nil {
				return err
			}
		}
		return nil
	})

	return func() error {
		cancel()
		return group.Wait()
	}
}

// download requests a file on a new connection.
func (s *smallServer) download(v visit) error {
	transport := &http.Transport{DialContext: v.dialer().DialContext, DisableKeepAlives: true, ResponseHeaderTimeout: time.Minute}
	return requestWith(transport, "http://"+s.Gateway, v)
}
