package cli

import (
	"fmt"
	"time"

	"github.com/schollz/progressbar/v3"
)

// steps shows the progress of a command with several steps: as a bar on a terminal, and else as a line now and then.
type steps struct {
	env      *environment
	terminal bool
	next     time.Time // of the next output

	step  string
	total int
	bar   *progressbar.ProgressBar // of the step; may be nil
}

// The pauses between two outputs.
const (
	barPause  = 100 * time.Millisecond
	linePause = 5 * time.Second
)

func newSteps(env *environment) *steps {
	return &steps{env: env, terminal: isTerminal(env.stderr), next: time.Now().Add(barDelay)}
}

// show prints the progress of a step. total is -1 if it is unknown.
func (s *steps) show(step string, done, total int) {
	now := time.Now()
	if now.Before(s.next) {
		return
	}

	if !s.terminal {
		s.next = now.Add(linePause)
		if total < 0 {
			fmt.Fprintf(s.env.stderr, "%s: %d\n", step, done)
		} else {
			fmt.Fprintf(s.env.stderr, "%s: %d of %d\n", step, done, total)
		}
		return
	}

	s.next = now.Add(barPause)
	if s.bar == nil || step != s.step || total != s.total {
		s.clear()
		s.step, s.total, s.bar = step, total, newBar(s.env, int64(total), step, false)
	}
	_ = s.bar.Set(done) // fails only if the terminal is gone
}

// clear removes the bar.
func (s *steps) clear() {
	if s.bar != nil {
		_ = s.bar.Finish() // which also stops its spinner; fails only if the terminal is gone
		s.bar = nil
	}
}
