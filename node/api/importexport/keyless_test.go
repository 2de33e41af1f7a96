package importexport

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestALineCountsOnceHoweverItArrives(t *testing.T) {
	forEachFormat(t, func(env *testEnv, file growingFile) {
		pipe := func(lines int) { env.importBody(rocketPath, file(lines), nil) }

		pipe(3)
		pipe(3)
		env.expectCounted(3)

		env.sendFile(rocketPath, file(3))
		env.sendFile(rocketPath, file(5))
		env.expectCounted(5)

		env.replaceNode()
		for _, lines := range []int{5, 1500, 3, 1600} {
			pipe(lines)
		}
		env.expectCounted(1600)
	})
}

func TestEqualLinesOfABodyWithoutAKeyAllCount(t *testing.T) {
	env, line := newTestEnv(t), growingFiles["JSON"](1)
	env.importBody(rocketPath, strings.Repeat(line, 3), nil)
	env.importBody(rocketPath, strings.Repeat(line, 5), nil)
	env.expectCounted(5)
}

func TestAHeldBodyThatBreaksOffStoresNothing(t *testing.T) {
	env, file := newTestEnv(t), growingFiles["JSON"]
	env.importBody(rocketPath, file(3), nil)

	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	_, _ = io.WriteString(z, file(3000))
	require.NoError(t, z.Flush()) // without its end

	status, _, answer := env.ask("POST", rocketPath, "op", nil, &zipped)
	assert.Equal(t, http.StatusBadRequest, status, answer)
	env.expectCounted(3)
}
