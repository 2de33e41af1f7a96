package shell

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func FuzzQuote(f *testing.F) {
	shell, err := exec.LookPath("sh")
	if err != nil {
		f.Skip("no POSIX shell")
	}
	for _, s := range []string{"", "plain", "it's", "$(touch x)", "`x`", "a\nb", `\`, "~", "*", "é", "-n"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if strings.ContainsRune(s, 0) {
			t.Skip("arguments can't contain NUL")
		}
		out, err := exec.CommandContext(t.Context(), shell, "-c", "printf %s "+Quote(s)).Output()
		require.NoError(t, err, "the shell reads %q", Quote(s))
		require.Equal(t, s, string(out), "the shell reads %q", Quote(s))
	})
}
