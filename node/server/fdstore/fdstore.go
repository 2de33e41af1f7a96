//go:build unix

// Package fdstore keeps TCP listeners in systemd's file descriptor store
// (https://systemd.io/FILE_DESCRIPTOR_STORE/). They stay open while the service restarts, so new
// connections wait in the kernel's queue instead of being refused.
package fdstore

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/coreos/go-systemd/v22/activation"
)

// Store is the listeners that systemd holds for this service, by their address as the settings
// spell it. Without systemd, it stays empty. It is safe for concurrent use.
type Store struct {
	socket string // systemd's notification socket; empty without systemd
	logger *slog.Logger

	mu      sync.Mutex // guards sockets
	sockets map[string]*socket
}

// socket is this process's descriptor of a stored listener.
type socket struct {
	file *os.File
	used bool // by a server of this process
}

// Open returns the store with the listeners that systemd passed to this process.
func Open(logger *slog.Logger) *Store {
	return newStore(os.Getenv("NOTIFY_SOCKET"), activation.Files(true), logger)
}

func newStore(notifySocket string, passed []*os.File, logger *slog.Logger) *Store {
	s := &Store{socket: notifySocket, logger: logger, sockets: map[string]*socket{}}
	for _, file := range passed {
		if address, ok := addressOf(file.Name()); ok {
			s.sockets[address] = &socket{file: file}
		}
	}
	return s
}

const namePrefix = "tcp/"

// nameOf returns the name of a listener in the store. Names must not contain colons.
func nameOf(address string) string { return namePrefix + strings.ReplaceAll(address, ":", "/") }

// addressOf reverses [nameOf]. It reports false for other names, such as the names that socket units give their sockets.
func addressOf(name string) (string, bool) {
	address, ok := strings.CutPrefix(name, namePrefix)
	return strings.ReplaceAll(address, "/", ":"), ok
}

// Has reports whether the store has a listener for an address.
func (s *Store) Has(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sockets[address] != nil
}

// Get returns the stored listener for an address, or nil if no listener is stored. Closing the returned listener leaves the
// stored socket open.
func (s *Store) Get(address string) (net.Listener, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	stored := s.sockets[address]
	if stored == nil {
		return nil, nil
	}
	stored.used = true
	return net.FileListener(stored.file)
}

// Put stores a listener, unless it is stored already. It skips addresses with port 0, because several listeners can be configured
// with the same such address.
func (s *Store) Put(address string, l *net.TCPListener) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.socket == "" || s.sockets[address] != nil || strings.HasSuffix(address, ":0") {
		return nil
	}

	file, err := l.File()
	if err != nil {
		return err
	}
	err = control(file, func(fd int) error {
		return s.notify("FDSTORE=1\nFDNAME="+nameOf(address), syscall.UnixRights(fd))
	})
	if err != nil {
		return errors.Join(err, file.Close())
	}

	s.sockets[address] = &socket{file: file, used: true}
	return nil
}

// CloseUnused closes the listeners that no server has taken, except for those with the given addresses.
// Their ports are free when it returns.
func (s *Store) CloseUnused(except ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for address, stored := range s.sockets {
		if !stored.used && !slices.Contains(except, address) {
			s.remove(address)
		}
	}
}

// Clear empties the store. Listeners that servers have taken stay open until the servers close them.
func (s *Store) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for address := range s.sockets {
		s.remove(address)
	}
}

// remove takes a listener out of the store. The caller holds s.mu.
func (s *Store) remove(address string) {
	stored := s.sockets[address]
	delete(s.sockets, address)

	err := s.notify("FDSTOREREMOVE=1\nFDNAME="+nameOf(address), nil)
	if !stored.used {
		// systemd closes its descriptor some time later. A shutdown frees the port at once.
		err = errors.Join(err, control(stored.file, func(fd int) error { return syscall.Shutdown(fd, syscall.SHUT_RD) }))
	}
	if err := errors.Join(err, stored.file.Close()); err != nil {
		s.logger.Warn("cannot remove a listener from systemd's file descriptor store", "address", address, "err", err)
	}
}

// notify sends a message with file descriptors to systemd (sd_pid_notify_with_fds(3)), which go-systemd can't.
func (s *Store) notify(message string, rights []byte) error {
	// WriteMsgUnix refuses datagram sockets that are connected.
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram"})
	if err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	defer func() { _ = conn.Close() }() // the message is sent by then

	if _, _, err := conn.WriteMsgUnix([]byte(message), rights, &net.UnixAddr{Net: "unixgram", Name: s.socket}); err != nil {
		return fmt.Errorf("notify systemd: %w", err)
	}
	return nil
}

// control calls do with the descriptor of a file. It avoids [os.File.Fd], which would make the socket blocking, even for the
// server that accepts its connections.
func control(file *os.File, do func(fd int) error) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}

	failed := raw.Control(func(fd uintptr) { err = do(int(fd)) })
	return errors.Join(failed, err)
}
