// Package credhelper gets passwords for registries from Docker credential helpers: programs on the node's
// machine that return short-lived passwords, such as docker-credential-ecr-login.
//
// The programs are named in the node's configuration, never in the catalog: otherwise
// anyone who may change the catalog could run programs on every node.
package credhelper

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/docker-credential-helpers/client"
	"github.com/docker/docker-credential-helpers/credentials"

	"github.com/tallygate/tallygate/node/internal/program"
)

const (
	timeout   = 20 * time.Second // of one run
	usedFor   = 10 * time.Minute // how long a password is cached
	runsEvery = 3 * time.Second  // minimum time between two runs
)

// Helper is one program for one registry. It is safe for concurrent use.
type Helper struct {
	program, server string

	mu    sync.Mutex // held while the program runs, so that others wait for its result
	last  credentials.Credentials
	ran   time.Time
	cause error // why the last run failed, or nil

	problem atomic.Pointer[Problem] // nil if none exists
}

// Problem describes why the last run failed.
type Problem struct {
	Detail string
	At     time.Time
}

// New returns a helper for a registry. server must be the name that docker uses for that registry.
func New(program, server string) *Helper { return &Helper{program: program, server: server} }

// Get returns a user name and a password. The parameter "refused" is a password that the registry has rejected. If it equals the
// cached password, Get runs the program to get a new password. While the program fails, the cached password stays in use, unless
// it was rejected.
func (h *Helper) Get(ctx context.Context, refused string) (username, password string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	wanted := h.last.Secret == "" || h.last.Secret == refused || time.Since(h.ran) >= usedFor
	if wanted && time.Since(h.ran) >= runsEvery {
		got, err := h.run(ctx)
		h.ran, h.cause = time.Now(), err
		if err != nil {
			h.problem.Store(&Problem{err.Error(), h.ran})
		} else {
			h.last = *got
			h.problem.Store(nil)
		}
	}
	if h.last.Secret == "" || h.cause != nil && h.last.Secret == refused {
		return "", "", h.cause
	}
	return h.last.Username, h.last.Secret, nil
}

// Problem returns why the last run failed, or nil if it did not.
func (h *Helper) Problem() *Problem { return h.problem.Load() }

// run runs the program. Errors don't contain its output, which may include a password.
func (h *Helper) run(ctx context.Context) (*credentials.Credentials, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	name := filepath.Base(h.program)
	failed := func(why string) error {
		return fmt.Errorf("credential helper %s %s; to see its error, run as the node's user: echo %s | %s get", name, why, h.server, h.program)
	}
	p := &run{}
	got, err := client.Get(func(args ...string) client.Program {
		p.cmd = program.Command(ctx, h.program, args...)
		return p
	}, h.server)
	switch {
	case err == nil && got.Secret != "":
		return got, nil
	case credentials.IsErrCredentialsNotFound(err):
		return nil, failed("has no credentials for " + h.server)
	case ctx.Err() != nil:
		return nil, failed(fmt.Sprintf("did not respond within %s", timeout))
	case p.err != nil:
		return nil, failed("failed: " + p.err.Error())
	}
	return nil, failed("returned no password")
}

// run is a run of the program with limited output. It implements [client.Program].
type run struct {
	cmd *exec.Cmd
	err error
}

func (p *run) Input(in io.Reader) { p.cmd.Stdin = in }

func (p *run) Output() (out []byte, err error) {
	out, p.err = program.Output(p.cmd)
	return out, p.err
}
