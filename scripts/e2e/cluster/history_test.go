package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
)

// history records writes and their responses. Each write sets a key (a package) to a new value.
type history struct {
	mu    sync.Mutex
	start time.Time
	ops   []operation
}

type operation struct {
	writer   int
	key      string
	value    string
	call     int64 // nanoseconds since history.start
	response int64
	version  uint64 // of the catalog; zero: no response, so it may have taken effect
}

// startHistory starts writers and records their writes. stop ends them.
func (c *testCluster) startHistory(writers int) (h *history, stop func()) {
	h = &history{start: time.Now()}
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	for i := range writers {
		done.Go(func() { h.writeTo(ctx, i, c.nodes) })
	}
	stop = func() { cancel(); done.Wait() }
	c.t.Cleanup(stop)
	return h, stop
}

// writeTo writes until ctx ends, to one node after the other.
func (h *history) writeTo(ctx context.Context, writer int, nodes []*member) {
	for n := 0; ctx.Err() == nil; n++ {
		h.write(nodes[(writer+n)%len(nodes)], writer, fmt.Sprintf("key%d", (writer+n)%4), fmt.Sprintf("w%d-%d", writer, n))
	}
}

// write sets a key on a node. It doesn't retry a write without a response, as it may have taken
// effect.
func (h *history) write(m *member, writer int, key, value string) error {
	op := operation{writer: writer, key: key, value: value}
	attempt, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	op.call = int64(time.Since(h.start))
	version, err := m.write(attempt, key, value)
	op.response = int64(time.Since(h.start))
	if err == nil {
		op.version = version
	} else if refused(err) || rejected(err) {
		return err
	}
	h.mu.Lock()
	h.ops = append(h.ops, op)
	h.mu.Unlock()
	return err
}

// forget makes the writes that were acknowledged after t uncertain: a restored backup may lack them.
func (h *history) forget(t time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.ops {
		if h.ops[i].response > int64(t.Sub(h.start)) {
			h.ops[i].version = 0
		}
	}
}

// refused reports whether a request had no effect because the connection was refused.
func refused(err error) bool { return strings.Contains(err.Error(), "connection refused") }

// rejected reports whether the catalog rejected a write, because of a concurrent one.
func rejected(err error) bool { return strings.Contains(err.Error(), "422 ") }

// timeToNextWrite returns the time from t to the next acknowledged write, or zero if there is
// none.
func (h *history) timeToNextWrite(t time.Time) time.Duration {
	after := int64(t.Sub(h.start))
	h.mu.Lock()
	defer h.mu.Unlock()
	first := int64(0)
	for _, op := range h.ops {
		if op.version != 0 && op.response > after && (first == 0 || op.response < first) {
			first = op.response
		}
	}
	if first == 0 {
		return 0
	}
	return time.Duration(first - after)
}

// check verifies that the history is linearizable and ends with the final values. A key is a
// register: an acknowledged write took effect once, between its call and its response, at the
// version in the response. A write without a response took effect at most once, at any time after
// its call.
func (h *history) check(t *testing.T, final map[string]string) {
	t.Helper()
	versions := map[uint64]string{}
	byKey := map[string][]porcupine.Operation{}
	acknowledged := 0
	end := int64(time.Since(h.start))
	for _, op := range h.ops {
		answer := op.response
		if op.version == 0 {
			answer = end
		} else {
			acknowledged++
			if other, ok := versions[op.version]; ok {
				t.Errorf("%s and %s got the same version %d", other, op.value, op.version)
			}
			versions[op.version] = op.value
		}
		byKey[op.key] = append(byKey[op.key], porcupine.Operation{ClientId: op.writer, Input: op, Output: op.version, Call: op.call, Return: answer})
	}
	if t.Failed() {
		return // the search below may never end for such a history
	}
	for key, ops := range byKey {
		ops = append(ops, porcupine.Operation{ClientId: 1000, Input: operation{key: key, value: final[key], writer: -1}, Output: uint64(0), Call: end, Return: end + 1})
		if !porcupine.CheckOperations(register, ops) {
			t.Errorf("the history of %s isn't linearizable with the final value %q:\n%s", key, final[key], lastWrites(h.ops, key))
		}
	}
	report(t, "%d writes, %d acknowledged, on %d keys: linearizable", len(h.ops), acknowledged, len(byKey))
}

// state is a register's value and the version of its last acknowledged write.
type state struct {
	value   string
	version uint64
}

// register is a register whose writes are ordered by version, with one read at the end. A write
// without a response leads to two possible states.
var register = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{state{}} },
	Step: func(s, input, output any) []any {
		now, op, version := s.(state), input.(operation), output.(uint64)
		switch {
		case op.writer < 0: // the final read
			if now.value == op.value {
				return []any{now}
			}
			return nil
		case version == 0:
			return []any{now, state{op.value, now.version}}
		case version > now.version:
			return []any{state{op.value, version}}
		}
		return nil
	},
}).ToModel()

func lastWrites(ops []operation, key string) string {
	var lines []string
	for _, op := range ops {
		if op.key == key {
			lines = append(lines, fmt.Sprintf("writer %d: %s, %v to %v, version %d", op.writer, op.value, time.Duration(op.call), time.Duration(op.response), op.version))
		}
	}
	return strings.Join(lines[max(0, len(lines)-20):], "\n")
}

// finalValues returns the current values of the keys that [history.writeTo] writes.
func (m *member) finalValues(t *testing.T) map[string]string {
	t.Helper()
	final := map[string]string{}
	for _, key := range []string{"key0", "key1", "key2", "key3"} {
		location, err := m.location(context.Background(), key)
		require.NoError(t, err)
		value, _ := strings.CutPrefix(location, "http://origin.acme.test/")
		final[key], _, _ = strings.Cut(value, "/")
	}
	return final
}

func TestHistoryCheckFindsALostWrite(t *testing.T) {
	h := &history{start: time.Now().Add(-time.Minute), ops: []operation{
		{writer: 1, key: "k", value: "a", call: 1, response: 2, version: 5},
		{writer: 2, key: "k", value: "b", call: 3, response: 4, version: 6},
		{writer: 2, key: "k", value: "c", call: 5, response: 6}, // no response
	}}
	linearizable := func(final string, ops []operation) bool {
		var all []porcupine.Operation
		for _, op := range ops {
			answer := op.response
			if op.version == 0 {
				answer = 100
			}
			all = append(all, porcupine.Operation{ClientId: op.writer, Input: op, Output: op.version, Call: op.call, Return: answer})
		}
		all = append(all, porcupine.Operation{ClientId: 9, Input: operation{value: final, writer: -1}, Output: uint64(0), Call: 100, Return: 101})
		return porcupine.CheckOperations(register, all)
	}
	swapped := slices.Clone(h.ops)
	swapped[0].version, swapped[1].version = 6, 5
	for _, c := range []struct {
		name  string
		final string
		ops   []operation
		want  bool
	}{
		{name: "last acknowledged write", final: "b", ops: h.ops, want: true},
		{name: "write without a response took effect", final: "c", ops: h.ops, want: true},
		{name: "acknowledged write lost", final: "a", ops: h.ops, want: false},
		{name: "no value", final: "", ops: h.ops, want: false},
		{name: "versions not in order of time", final: "b", ops: swapped, want: false},
	} {
		if got := linearizable(c.final, c.ops); got != c.want {
			t.Errorf("%s: linearizable = %v, want %v", c.name, got, c.want)
		}
	}
}
