package install

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// powerShellLoop reads one script from each line, in Base64, and pipes it into iex in a scope of its own. It ends the script's
// output with a zero byte and the digit 0 for success or 1 for failure.
const powerShellLoop = `
while ($null -ne ($encodedScript = [Console]::In.ReadLine())) {
	& {
		try {
			[Text.Encoding]::UTF8.GetString([Convert]::FromBase64String($encodedScript)) | iex | Out-Host
			$scriptStatus = [int](-not $?)
		} catch {
			Write-Host "$_"
			$scriptStatus = 1
		}
		[Console]::Out.Write("$([char]0)$scriptStatus")
	}
}`

// powerShell is a process that runs one script after another, like a user's terminal. Starting it takes ten times as long as
// an installation.
type powerShell struct {
	env    []string
	input  io.Writer
	output *bufio.Reader
}

// startPowerShell starts a process that ends with the test.
func (f *fixture) startPowerShell(env []string) *powerShell {
	cmd := exec.CommandContext(f.Context(), f.shell[0], "-NoProfile", "-NonInteractive", "-Command", powerShellLoop)
	input, err := cmd.StdinPipe()
	require.NoError(f.T, err)
	output, err := cmd.StdoutPipe()
	require.NoError(f.T, err)
	cmd.Dir, cmd.Env, cmd.Stderr = f.home, env, cmd.Stdout
	cmd.Cancel = input.Close // a killed process would leave its sockets in the temporary directory

	require.NoError(f.T, cmd.Start())
	f.Cleanup(func() { _ = cmd.Wait() }) // it returns the context's error
	return &powerShell{env: env, input: input, output: bufio.NewReader(output)}
}

// runInPowerShell runs a script in the process of the previous one, unless the variables differ.
func (f *fixture) runInPowerShell(script []byte, variables []string) (output string, status int) {
	f.Helper()
	env := slices.Concat(f.env, variables)
	if f.powerShell == nil || !slices.Equal(f.powerShell.env, env) {
		f.powerShell = f.startPowerShell(env)
	}

	_, err := fmt.Fprintln(f.powerShell.input, base64.StdEncoding.EncodeToString(script))
	require.NoError(f.T, err)

	output, err = f.powerShell.output.ReadString(0)
	require.NoError(f.T, err, "the script must not end PowerShell; output:\n%s", output)
	_, err = fmt.Fscanf(f.powerShell.output, "%1d", &status)
	require.NoError(f.T, err, "status after the output:\n%s", output)
	return strings.TrimSuffix(output, "\x00"), status
}
