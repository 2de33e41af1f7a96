//go:build linux

package fdstore

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// manager plays systemd's part. scripts/package/try.sh tests with the real one.
type manager struct {
	t    *testing.T
	conn *net.UnixConn
}

func newManager(t *testing.T) manager {
	t.Helper()
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: filepath.Join(t.TempDir(), "notify")})
	require.NoError(t, err)
	t.Cleanup(func() { conn.Close() })
	return manager{t, conn}
}

// start returns the store of a new process.
func (m manager) start(passed ...*os.File) *Store {
	return newStore(m.conn.LocalAddr().String(), passed, slog.New(slog.DiscardHandler))
}

// receive returns the next message, and its descriptor if it has one.
func (m manager) receive() (string, *os.File) {
	m.t.Helper()
	text, rights := make([]byte, 512), make([]byte, 512)
	n, rightsLen, _, _, err := m.conn.ReadMsgUnix(text, rights)
	require.NoError(m.t, err)
	message := string(text[:n])
	if rightsLen == 0 {
		return message, nil
	}

	controls, err := syscall.ParseSocketControlMessage(rights[:rightsLen])
	require.NoError(m.t, err)
	fds, err := syscall.ParseUnixRights(&controls[0])
	require.NoError(m.t, err)

	_, name, _ := strings.Cut(message, "FDNAME=")
	file := os.NewFile(uintptr(fds[0]), name)
	m.t.Cleanup(func() { file.Close() })
	return message, file
}

// stored returns the address and the descriptor of a listener that an earlier process has stored.
func (m manager) stored() (string, *os.File) {
	m.t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(m.t, err)
	defer l.Close()

	earlier := m.start()
	require.NoError(m.t, earlier.Put(l.Addr().String(), l.(*net.TCPListener)))
	require.NoError(m.t, earlier.sockets[l.Addr().String()].file.Close())

	message, file := m.receive()
	require.Regexp(m.t, "^FDSTORE=1\n", message, "message that stores the listener")
	require.NotContains(m.t, message, ":", "the listener's name must have no colons")

	return l.Addr().String(), file
}

func TestConnectionWaitsForTheNextProcess(t *testing.T) {
	m := newManager(t)
	address, file := m.stored()
	client, err := net.Dial("tcp", address)
	require.NoError(t, err)
	defer client.Close()

	next := m.start(file)
	next.CloseUnused(address)
	l, err := next.Get(address)
	require.NoError(t, err)
	defer l.Close()
	next.Clear() // as a node with peers does

	conn, err := l.Accept()
	require.NoError(t, err)
	defer conn.Close()
	if got, want := conn.RemoteAddr().String(), client.LocalAddr().String(); got != want {
		t.Errorf("accepted %s, want %s", got, want)
	}
}

func TestUnusedListenerFreesItsPortAtOnce(t *testing.T) {
	m := newManager(t)
	address, file := m.stored()
	managersCopy, err := net.FileListener(file)
	require.NoError(t, err)
	defer managersCopy.Close()

	next := m.start(file)
	next.CloseUnused(":80")
	message, _ := m.receive()
	assert.Equal(t, "FDSTOREREMOVE=1\nFDNAME="+file.Name(), message, "message that removes the listener")
	assert.False(t, next.Has(address), "the store still has the unused listener")

	l, err := net.Listen("tcp", address)
	require.NoError(t, err)
	l.Close()
}

func TestNothingIsStoredWithoutSystemdOrAFixedPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()

	for address, s := range map[string]*Store{l.Addr().String(): newStore("", nil, nil), "127.0.0.1:0": newManager(t).start()} {
		require.NoError(t, s.Put(address, l.(*net.TCPListener)))
		if s.Has(address) {
			t.Errorf("%s is stored", address)
		}
	}
}
