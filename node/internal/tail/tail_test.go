package tail

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// log is a followed file in a directory of its own.
type log struct {
	*Tail
	t      *testing.T
	losses int
}

func newLog(t *testing.T, text string) *log {
	path := filepath.Join(t.TempDir(), "access.log")
	l := &log{t: t}
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))

	var err error
	l.Tail, err = Open(path)
	require.NoError(t, err)
	t.Cleanup(l.Close)
	l.OnLoss = func() { l.losses++ }
	return l
}

// write appends to the log, or to the file with a suffix.
func (l *log) write(suffix, text string) {
	f, err := os.OpenFile(l.path+suffix, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	require.NoError(l.t, err)
	defer f.Close()
	_, err = f.WriteString(text)
	require.NoError(l.t, err)
}

func (l *log) rename(suffix string) { require.NoError(l.t, os.Rename(l.path, l.path+suffix)) }

// expect reads all new lines, and compares them as NUMBER:TEXT.
func (l *log) expect(want string) {
	l.t.Helper()
	var got []string
	for {
		lines, err := l.Read(16, 0)
		require.NoError(l.t, err)
		if len(lines.Text) == 0 {
			break
		}
		for i, line := range strings.Fields(string(lines.Text)) {
			got = append(got, fmt.Sprint(lines.First+int64(i), ":", line))
		}
	}
	if strings.Join(got, " ") != want {
		l.t.Errorf("lines read from the log (number:text): got %q, want %q", got, want)
	}
}

func TestOnlyWholeLinesAreRead(t *testing.T) {
	l := newLog(t, "first\nsecond\nthird\nfou")
	l.expect("1:first 2:second 3:third")
	l.write("", "rth\n")
	l.expect("4:fourth")
}

func TestRenamedLogsAreReadToTheirEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(t, "a\n")
		l.expect("1:a")

		l.rename(".1")
		l.expect("")
		l.write("", "")
		l.expect("")

		time.Sleep(2 * linger) // a quiet server hasn't reopened its log yet
		l.expect("")
		l.write(".1", "b\n")
		l.write("", "c\n")
		l.expect("2:b 1:c")

		time.Sleep(2 * linger)
		if l.expect(""); len(l.files) != 1 {
			t.Errorf("%d files are open, want only the current log", len(l.files))
		}
	})
}

func TestNoGenerationIsMissedWhileNothingIsRead(t *testing.T) {
	l := newLog(t, "a\n")
	for _, text := range []string{"b\n", "c\n"} {
		require.NoError(t, os.Remove(l.path)) // as after it was compressed
		l.write("", text)
		require.NoError(t, l.Check())
	}
	l.expect("1:a 1:b 1:c")
}

func TestTruncatedLogsContinueInTheirCopy(t *testing.T) {
	l := newLog(t, "a\n")
	l.expect("1:a")

	l.write(".2", "older\n")
	l.write(".1", "a\nb\n")
	require.NoError(t, os.WriteFile(l.path, []byte("longer\nthan\nbefore\n"), 0o600))
	l.expect("2:b 1:longer 2:than 3:before")

	// The server keeps writing at its old offset, so the truncated log begins with zero bytes.
	require.NoError(t, os.WriteFile(l.path, []byte(strings.Repeat("\x00", 40)+"c\n"), 0o600))
	if l.expect("1:c"); l.losses != 1 {
		t.Errorf("got %d reports of a loss, want one for the log without a copy", l.losses)
	}
}

func TestLinesComeWithThoseBeforeThemInTheirFile(t *testing.T) {
	l := newLog(t, "first\nsecond\n")
	l.expect("1:first 2:second")
	l.write("", "third\n")
	lines, err := l.Read(16, 9)
	require.NoError(t, err)
	assert.Equal(t, "second\n", string(lines.Before), "preceding lines")

	// A copy replaces the log, as with rsync. If the old log's lines preceded the copy, its lines would count as new requests.
	l.write(".new", "first\nsecond\nthird\n")
	require.NoError(t, os.Rename(l.path+".new", l.path))
	lines, err = l.Read(64, 64)
	require.NoError(t, err)
	assert.Empty(t, lines.Before, "preceding lines in a replaced log")
	assert.EqualValues(t, 1, lines.First, "number of the first line in a replaced log")
}
