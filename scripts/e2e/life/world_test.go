package life

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// world is one installation, its model, and the files that its operator keeps.
type world struct {
	t      *testing.T
	random *rand.Rand // of the current step
	model  *model
	nodes  []*node

	dir        string
	logs       string    // directory for the nodes' logs
	today      time.Time // start of the day on which the test began
	origin     string    // address
	passphrase string    // path

	files             []*file
	exports           []export
	backups, archives []backup
	recordedAs        map[int]string  // how exclusions name an undone import, by its number
	states            map[int][]event // that old events have had, by their number
	onceUndone        map[int]bool    // imports, by their number

	lastNumber int
	oldDay     int // a day beyond the retention that hasn't expired
	daysPassed int // steps that set a clock ahead

	played  []string // steps, as -play takes them
	journal []string // what they did
}

// newWorld starts one node, with two owners and a package of each kind.
func newWorld(t *testing.T) *world {
	dir, err := os.MkdirTemp("", "life") // t.TempDir can be too long for a socket
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })

	w := &world{
		t:          t,
		random:     rand.New(rand.NewPCG(0, 0)),
		model:      newModel(),
		dir:        dir,
		logs:       t.ArtifactDir(),
		today:      time.Now().UTC().Truncate(24 * time.Hour),
		origin:     startOrigin(t),
		recordedAs: map[int]string{},
		states:     map[int][]event{},
		onceUndone: map[int]bool{},
		oldDay:     firstOldDay,
	}
	t.Cleanup(w.printJournal)
	w.passphrase = w.write("passphrase", []byte("seven lives of a gateway\n"))
	w.start(w.newNode())

	w.model.owners = []string{"north", "south"}
	for _, owner := range w.model.owners {
		w.run(w.anyNode(), "create", "organization", "name="+owner)
	}
	for _, kind := range []string{filePackage, imagePackage, eventPackage} {
		w.createPackage(w.newPackage("north", kind))
	}
	return w
}

// step runs a step and compares the figures. It reports whether the step was possible.
func (w *world) step(k kind, seed uint64) bool {
	w.random = rand.New(rand.NewPCG(seed, 1))
	w.played = append(w.played, fmt.Sprintf("%s:%d", k.name, seed))
	w.journal = append(w.journal, fmt.Sprintf("%d. %s:%d", len(w.played), k.name, seed))

	possible := k.run(w)
	if !possible {
		w.played, w.journal = w.played[:len(w.played)-1], w.journal[:len(w.journal)-1]
		return false
	}

	w.settle()
	return true
}

// settle ends a step, or a part of one that has changed the model.
func (w *world) settle() {
	w.model.trackMixedDays(len(filter(w.nodes, hasAnalytics)))
	w.rememberStates()
	w.compare()
}

// finish compares once more when the spools are read. Surplus events of the last step may still have been there.
func (w *world) finish() {
	for _, n := range w.nodes {
		n.AwaitEvents()
	}
	w.compare()
}

// printJournal prints what the steps of a failed or replayed sequence did.
func (w *world) printJournal() {
	if w.t.Failed() || *play != "" {
		journal := strings.ReplaceAll(strings.Join(w.journal, "\n"), w.dir+"/", "")
		w.t.Logf("the sequence:\n%s\n\nto repeat it: make life PLAY=%s", journal, strings.Join(w.played, ","))
	}
}

// note adds a line to the journal.
func (w *world) note(format string, args ...any) {
	w.journal = append(w.journal, "    "+fmt.Sprintf(format, args...))
}

// try runs a command on a node's data directory.
func (w *world) try(n *node, args ...string) (string, error) {
	w.note("%s$ tallygate %s", n.name, strings.Join(args, " "))
	return n.Try(args...)
}

// run is try for a command that must succeed.
func (w *world) run(n *node, args ...string) string {
	w.t.Helper()
	out, err := w.try(n, args...)
	require.NoError(w.t, err)
	return out
}

// runJSON is run for a command whose result is needed.
func (w *world) runJSON(n *node, result any, args ...string) {
	w.t.Helper()
	out := w.run(n, append(args, "-o", "json")...)
	require.NoError(w.t, json.Unmarshal([]byte(out), result))
}

func (w *world) await(what string, reached func() error) {
	w.t.Helper()
	harness.WaitUpTo(w.t, *waitTimeout, what, reached)
}

// number returns a number that is greater than all before, also after a restore.
func (w *world) number() int {
	w.lastNumber++
	return w.lastNumber
}

func (w *world) newName(prefix string) string { return fmt.Sprint(prefix, w.number()) }

func (w *world) newPath(prefix string) string { return filepath.Join(w.dir, w.newName(prefix)) }

// write creates or replaces a file, and returns its path.
func (w *world) write(name string, content []byte) string {
	path := filepath.Join(w.dir, name)
	require.NoError(w.t, os.WriteFile(path, content, 0o600))
	return path
}

// date returns the date of a day of the model.
func (w *world) date(day int) string { return w.today.AddDate(0, 0, -day).Format(time.DateOnly) }

// month returns the month of a day of the model, such as 2026-03.
func (w *world) month(day int) string { return w.date(day)[:len("2006-01")] }

func (w *world) oneIn(n int) bool { return w.random.IntN(n) == 0 }

func (w *world) between(least, most int) int { return least + w.random.IntN(most-least+1) }

func oneOf[T any](w *world, list ...T) T { return list[w.random.IntN(len(list))] }

// pick is oneOf for a list that may be empty.
func pick[T any](w *world, list []T) (chosen T, ok bool) {
	if len(list) == 0 {
		return chosen, false
	}
	return oneOf(w, list...), true
}
