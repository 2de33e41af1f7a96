package cli

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
)

func TestCommandsThatWaitForInputEndWhenInterrupted(t *testing.T) {
	for _, command := range []string{"apply -f -", "sql -", "user password kim --password-stdin", "create package -f -", "restore -"} {
		synctest.Test(t, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			stdin, generator := io.Pipe()
			defer generator.Close()

			var stderr bytes.Buffer
			exit := make(chan int)
			go func() {
				exit <- Main(ctx, strings.Fields(command+" --data-dir "+t.TempDir()), stdin, io.Discard, &stderr)
			}()
			synctest.Wait()
			interrupt()

			assert.Equal(t, exitRefused, <-exit, command)
			assert.Contains(t, stderr.String(), "interrupted", command)
		})
	}
}
