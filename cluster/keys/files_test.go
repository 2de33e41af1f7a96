package keys

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// After a crash between any two files, a voter must still have its authority.
func TestAuthoritySurvivesACrashDuringARotation(t *testing.T) {
	old, first, err := NewCluster()
	require.NoError(t, err)
	trust, second, err := old.Rotate()
	require.NoError(t, err)
	use, err := trust.Using(2)
	require.NoError(t, err)
	only, err := use.Only(2)
	require.NoError(t, err)
	for name, stage := range map[string]struct{ from, to *Key }{
		"trust": {old, trust}, "use": {trust, use}, "only": {use, only}, "abort": {trust, old},
	} {
		for written := range 4 {
			t.Run(fmt.Sprintf("%s, after %d files", name, written), func(t *testing.T) {
				dir := t.TempDir()
				ring, err := OpenKeyring(dir, "node-1", old, nil)
				require.NoError(t, err)
				for _, f := range []func() error{
					func() error { return ring.SetAuthority(first) },
					func() error { return ring.SetAuthority(second) },
					func() error { return ring.SetKey(stage.from) },
				} {
					require.NoError(t, f())
				}
				next := *ring.state.Load()
				next.key = stage.to
				for _, step := range ring.files.steps(&next, stage.from)[:min(written, 3)] {
					require.NoError(t, step())
				}
				again, err := OpenKeyring(dir, "node-1", nil, nil)
				require.NoError(t, err)
				if again.Authority() == nil {
					t.Errorf("the authority for key %v is lost", again.Key())
				}
			})
		}
	}
}
