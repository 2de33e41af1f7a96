package catalog

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var testTime = time.Date(2026, 11, 24, 12, 0, 0, 123456789, time.UTC)

func operator() Actor { return Actor{Kind: "local", Operator: true} }

func command(id string, ops ...Op) *Command {
	return &Command{Format: Format, ID: id, Time: testTime, Actor: operator(), Ops: ops}
}

// recoded encodes and decodes a command, so that it shares no memory with the original.
func recoded(tb testing.TB, cmd *Command) *Command {
	tb.Helper()
	b, err := EncodeCommand(cmd)
	require.NoError(tb, err)
	cmd, err = DecodeCommand(b)
	require.NoError(tb, err)
	return cmd
}

// withPackages returns a store with 1000 owners and n file packages of one route each.
func withPackages(tb testing.TB, n int) *Store {
	tb.Helper()
	s := NewStore()
	const owners = 1000
	var ops []Op
	apply := func() {
		cmd := command(fmt.Sprintf("fill-%d", s.View().Version()), ops...)
		r, _ := s.Apply(recoded(tb, cmd))
		require.NoError(tb, r.Err())

		ops = ops[:0]
	}
	for i := range owners {
		ops = append(ops, Op{Organization: &Organization{
			ID:   fmt.Sprintf("01939f7e-0000-7000-8000-%012d", i),
			Name: fmt.Sprintf("owner-%d", i),
		}})
	}
	apply()
	for i := range n {
		// Spread the IDs over the low digits, like random ones.
		ops = append(ops, Op{Package: filePackage(i, (i*7919)%n, fmt.Sprintf("owner-%d", i%owners))})
		if len(ops) == 2000 || i == n-1 {
			apply()
		}
	}
	return s
}

func filePackage(i, id int, owner string) *Package {
	return &Package{
		ID: fmt.Sprintf("01939f7e-1111-7000-8000-%012d", id), Owner: owner, Type: File,
		Name: fmt.Sprintf("rocket-%d", i),
		Routes: []Route{{
			ID:           fmt.Sprintf("01939f7e-2222-7000-8000-%012d", i),
			IncomingPath: fmt.Sprintf("/rocket-%d/{version}/rocket-{platform}.tar.gz", i),
			OutgoingURL:  new(fmt.Sprintf("https://downloads.example.com/rocket-%d/{version}/rocket-{platform}.tar.gz", i)),
		}},
	}
}

// heap returns the number of bytes in use.
func heap() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

// applyAs applies operations of an actor as a new command, after encoding and decoding it.
func applyAs(t *testing.T, s *Store, actor Actor, ops ...Op) Result {
	t.Helper()
	cmd := command(NewID(), ops...)
	cmd.Actor = actor
	r, _ := s.Apply(recoded(t, cmd))
	return r
}

// assertFirstCode checks that the first error has the code want, or that errs is empty if want is [accepted].
func assertFirstCode(t *testing.T, want Code, errs []*Error) {
	t.Helper()
	if want == accepted {
		assert.Empty(t, errs, "want the command accepted")
	} else if assert.NotEmpty(t, errs, "want the command refused with %s", want) {
		assert.Equal(t, want, errs[0].Code, "code of the first error in:\n%s", describe(errs))
	}
}

// edited returns a changed copy of an object. The copy is shallow.
func edited[T any](o *T, edit func(*T)) *T {
	c := *o
	edit(&c)
	return &c
}

// hashOfDigit returns a valid hash that consists of one digit.
func hashOfDigit(digit string) string { return strings.Repeat(digit, 64) }
