package credhelper

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// script returns a helper that runs a shell script. Each run appends a line to the file $0.runs.
func script(t *testing.T, text string) *Helper {
	t.Helper()
	path := filepath.Join(t.TempDir(), "docker-credential-test")
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\necho >>$0.runs\n"+text), 0o700))
	return New(path, "registry.example")
}

func (h *Helper) runs(t *testing.T) int {
	t.Helper()
	lines, err := os.ReadFile(h.program + ".runs")
	require.NoError(t, err)
	return len(lines)
}

// newPassword is a script that returns a password with the number of the run.
const newPassword = `read server; [ "$1 $server" = "get registry.example" ] || exit 3
echo "{\"ServerURL\":\"$server\",\"Username\":\"AWS\",\"Secret\":\"password-$(wc -l <$0.runs | tr -d ' ')\"}"`

func TestPasswordIsCached(t *testing.T) {
	h := script(t, newPassword)
	get := func(refused, want string) {
		t.Helper()
		user, password, err := h.Get(t.Context(), refused)
		h.ran = time.Now().Add(time.Hour) // however slow the machine is
		require.NoError(t, err)
		assert.Equal(t, "AWS", user, "user")
		assert.Equal(t, want, password, "password, with %q refused", refused)
	}
	get("", "password-1")
	get("", "password-1")
	get("password-1", "password-1") // too early to run the program again
	h.ran = time.Now().Add(-runsEvery)
	get("", "password-1")
	h.ran = time.Now().Add(-runsEvery)
	get("password-1", "password-2")
	get("password-1", "password-2") // another client was refused with the old password
	h.ran = time.Now().Add(-usedFor)
	get("", "password-3")
	if runs := h.runs(t); runs != 3 {
		t.Errorf("the program ran %d times, want 3", runs)
	}
}

func TestErrorsDontContainTheOutput(t *testing.T) {
	for name, tt := range map[string]struct{ script, want string }{
		"fails":             {`echo '{"Secret":"hush"}'; exit 4`, "exit status 4"},
		"hangs":             {`echo '{"Secret":"hush"}'; sleep 3600 & sleep 3600`, "did not respond within"},
		"endless output":    {`while :; do echo hushhushhushhushhushhushhushhush; done`, "larger than 64 KiB"},
		"no credentials":    {`echo credentials not found in native keychain; exit 1`, "has no credentials for registry.example"},
		"output isn't JSON": {`echo hush`, "returned no password"},
		"no password":       {`echo '{"Username":"hush"}'`, "returned no password"},
	} {
		t.Run(name, func(t *testing.T) {
			h := script(t, tt.script)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if name == "hangs" {
				go func() { // cancel as soon as the program runs
					for b, _ := os.ReadFile(h.program + ".runs"); len(b) == 0; b, _ = os.ReadFile(h.program + ".runs") {
						time.Sleep(time.Millisecond)
					}
					cancel()
				}()
			}
			for range 3 {
				_, _, err := h.Get(ctx, "")
				h.ran = time.Now().Add(time.Hour) // however slow the machine is
				require.ErrorContains(t, err, tt.want)
				require.NotContains(t, err.Error(), "hush", "the error must not contain the program's output")
			}
			if runs := h.runs(t); runs != 1 {
				t.Errorf("the program ran %d times within runsEvery, want once", runs)
			}
			p := h.Problem()
			require.NotNil(t, p, "reported problem")
			assert.Contains(t, p.Detail, tt.want, "detail of the problem")
		})
	}
}

func TestPasswordIsKeptWhileTheProgramFails(t *testing.T) {
	h := script(t, `[ -e "$0.broken" ] && exit 1
`+newPassword)
	_, _, err := h.Get(t.Context(), "")
	require.NoError(t, err)
	broken := h.program + ".broken"
	require.NoError(t, os.WriteFile(broken, nil, 0o600))
	h.ran = time.Now().Add(-usedFor)
	_, password, err := h.Get(t.Context(), "")
	require.NoError(t, err)
	assert.Equal(t, "password-1", password, "password while the program fails")
	assert.NotNil(t, h.Problem(), "problem while the program fails")

	if _, _, err := h.Get(t.Context(), "password-1"); err == nil {
		t.Error("a refused password was returned again")
	}
	require.NoError(t, os.Remove(broken))
	h.ran = time.Now().Add(-usedFor)
	_, _, err = h.Get(t.Context(), "")
	require.NoError(t, err, "after the program works again")
	assert.Nil(t, h.Problem(), "problem after the program works again")
}
