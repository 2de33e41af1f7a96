package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// trial is the measurement of one feature at one size. As in a test, a step that fails ends it.
type trial struct {
	*bench
	size     int
	files    string // a temporary directory
	cleanups []func()
}

// usage is what a job has cost.
type usage struct {
	cpu    time.Duration
	growth int64 // of the server's peak of resident memory, in bytes
}

func (u usage) per(times int) usage { return usage{u.cpu / time.Duration(times), u.growth} }

// trialFailure is the value with which a trial panics. It never leaves runTrial.
type trialFailure struct{ err error }

func (b *bench) runTrial(size int, measure func(*trial) (job, floor usage)) (job, floor usage, err error) {
	t := &trial{bench: b, size: size}
	defer func() {
		for i := range t.cleanups {
			t.cleanups[len(t.cleanups)-1-i]()
		}

		switch r := recover().(type) {
		case nil:
		case trialFailure:
			err = r.err
		default:
			panic(r)
		}
	}()

	t.files = must(os.MkdirTemp(b.dir, ""))
	t.cleanup(func() { os.RemoveAll(t.files) })

	job, floor = measure(t)
	return job, floor, nil
}

// check ends the current trial if there is an error.
func check(err error) {
	if err != nil {
		panic(trialFailure{err})
	}
}

// must is like check, for a call that also returns a value.
func must[T any](value T, err error) T {
	check(err)
	return value
}

// expect ends the current trial if a job's result is wrong.
func expect[T comparable](what string, got, want T) {
	if got != want {
		check(fmt.Errorf("%s: got %v, want %v", what, got, want))
	}
}

func (t *trial) cleanup(f func()) { t.cleanups = append(t.cleanups, f) }

func (t *trial) file(name string) string { return filepath.Join(t.files, name) }

// write returns the path of a new file with this text.
func (t *trial) write(name, text string) string {
	check(os.WriteFile(t.file(name), []byte(text), 0o600))
	return t.file(name)
}

// emptyNode starts a node with the bench's catalog and another one.
func (t *trial) emptyNode(catalog string) *meter {
	m := &meter{process: must(startNode(t.binary, 2, meterFlags...))}
	t.cleanup(m.stop)

	check(m.apply(catalog))
	check(m.awaitQuiet(500 * time.Millisecond))
	return m
}

// year returns a stopped node with the trial's number of events. Only copies of it may be started.
func (t *trial) year() *process {
	return must(t.prepare(history{binary: t.binary, lines: t.size, over: lastYear, hasAccounts: true}))
}

// copyOf starts a copy of a stopped node. Each job gets its own, because memory that an earlier job has left would hide its growth.
func (t *trial) copyOf(template *process) *meter {
	m := must(t.startCopy(template))
	t.cleanup(m.stop)
	return m
}

// usageOf runs commands and then a step, and returns what the commands and the server have used. step may be nil.
func usageOf(server *process, step func(), commands ...*exec.Cmd) usage {
	check(server.resetPeak())
	resident, before := must(server.resident()), must(server.cpu())

	used := usageOfCommands(commands...)
	if step != nil {
		step()
	}

	// The commands' memory is left out, because Linux reports at least their parent's peak for them.
	return usage{used.cpu + must(server.cpu()) - before, max(must(server.peak())-resident, 0)}
}

// usageOfCommands runs commands one after the other.
func usageOfCommands(commands ...*exec.Cmd) (used usage) {
	for _, cmd := range commands {
		var stderr strings.Builder
		cmd.Stderr = &stderr
		if err := cmd.Run(); err != nil {
			check(fmt.Errorf("%s: %w\n%s", cmd, err, &stderr))
		}
		used.cpu += cpuOf(cmd)
	}
	return used
}

// duckDB runs a statement in plain DuckDB, in the trial's directory. It must return the given number, or copy as many rows.
func (t *trial) duckDB(want int, statement string) usage {
	binary := filepath.Join(t.dir, "duckdb")
	if _, err := os.Stat(binary); err != nil {
		check(runCommand(exec.Command("go", "build", "-o", binary, "./scripts/bench/duckdb")))
	}

	var out strings.Builder
	cmd := exec.Command(binary, statement)
	cmd.Dir, cmd.Stdout = t.files, &out
	used := usageOfCommands(cmd)

	expect(statement, strings.TrimSpace(out.String()), strconv.Itoa(want))
	return used
}

// query returns a command that writes the result of a query to a file of the trial. The file's ending is the format.
func (t *trial) query(m *meter, query, file string) *exec.Cmd {
	f := must(os.Create(t.file(file)))
	t.cleanup(func() { f.Close() })

	cmd := m.cli("sql", query, "--format", strings.TrimPrefix(filepath.Ext(file), "."))
	cmd.Stdout = f
	return cmd
}
