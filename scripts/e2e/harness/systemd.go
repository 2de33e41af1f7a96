package harness

import (
	"crypto/rand"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// Systemd stands in for systemd's file descriptor store of one service. It holds the listeners that a node
// stores, and passes them to its next process. With it, [Node.Stop] and [Node.Start] act like `systemctl restart`.
type Systemd struct {
	t      *testing.T
	socket *net.UnixConn

	mu    sync.Mutex          // guards files
	files map[string]*os.File // by name
}

// NewSystemd returns an empty store for [NodeOptions].
func NewSystemd(t *testing.T) *Systemd {
	t.Helper()
	NeedsSandbox(t) // for its /run: a temporary directory's path may be too long for a socket

	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: "/run/notify-" + rand.Text()})
	require.NoError(t, err)
	s := &Systemd{t: t, socket: socket, files: map[string]*os.File{}}

	var receiving sync.WaitGroup
	receiving.Go(s.receive)
	t.Cleanup(func() {
		_ = socket.Close() // it only receives
		receiving.Wait()
		s.Release()
	})
	return s
}

// Holds reports whether any listener is stored.
func (s *Systemd) Holds() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.files) > 0
}

// Release closes the stored listeners, as `systemctl stop` or a reboot does.
func (s *Systemd) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, file := range s.files {
		file.Close()
	}
	clear(s.files)
}

// receive handles the messages of sd_notify(3) until the socket is closed.
func (s *Systemd) receive() {
	message, control := make([]byte, 4096), make([]byte, syscall.CmsgSpace(4))
	for {
		n, controlLen, _, _, err := s.socket.ReadMsgUnix(message, control)
		if err != nil {
			return
		}
		s.handle(string(message[:n]), control[:controlLen])
	}
}

func (s *Systemd) handle(message string, control []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()

	command, name, _ := strings.Cut(message, "\nFDNAME=")
	switch command {
	case "FDSTOREREMOVE=1":
		s.files[name].Close()
		delete(s.files, name)

	case "FDSTORE=1":
		attached, err := syscall.ParseSocketControlMessage(control)
		if err != nil || len(attached) != 1 {
			s.t.Errorf("%q came with %d control messages, want one with a file descriptor: %v", message, len(attached), err)
			return
		}
		fds, err := syscall.ParseUnixRights(&attached[0])
		if err != nil {
			s.t.Error(err)
			return
		}
		s.files[name] = os.NewFile(uintptr(fds[0]), name)
	}
}

// passTo gives a command the socket and the stored listeners; see sd_listen_fds(3).
func (s *Systemd) passTo(cmd *exec.Cmd) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var names []string
	for name, file := range s.files {
		names = append(names, name)
		cmd.ExtraFiles = append(cmd.ExtraFiles, file)
	}
	cmd.Env = append(cmd.Env,
		"NOTIFY_SOCKET="+s.socket.LocalAddr().String(),
		"LISTEN_FDS="+strconv.Itoa(len(names)),
		"LISTEN_FDNAMES="+strings.Join(names, ":"))
}

// withListenPID wraps a command line so that LISTEN_PID is the ID of its process, which isn't known before the start.
func withListenPID(argv []string) []string {
	return append([]string{"sh", "-c", `export LISTEN_PID=$$; exec "$@"`, "sh"}, argv...)
}
