package server

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// noMoreSYN is a classic BPF program (socket(7), SO_ATTACH_FILTER) over a TCP
// header: segments that begin a connection are dropped, all others pass.
var noMoreSYN = []unix.SockFilter{
	{Code: unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, K: 13}, // the flags: RFC 9293, section 3.1
	{Code: unix.BPF_ALU | unix.BPF_AND | unix.BPF_K, K: 0x12},
	{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: 0x02, Jt: 0, Jf: 1}, // SYN without ACK
	{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	{Code: unix.BPF_RET | unix.BPF_K, K: 1 << 18},
}

// quiesce stops a listener from starting new connections. Handshakes in progress are completed
// and accepted, because closing a listener resets connections that clients already consider
// open. Later clients retry after a second, when the listener is closed, and are rejected. It
// reports whether this is supported: some kernels allow the filter only with CAP_NET_ADMIN.
func quiesce(l net.Listener) bool {
	s, ok := l.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return false
	}
	failed := raw.Control(func(fd uintptr) {
		err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
			&unix.SockFprog{Len: uint16(len(noMoreSYN)), Filter: &noMoreSYN[0]})
	})
	return failed == nil && err == nil
}

// resume undoes [quiesce], which an earlier process may have left on a stored listener.
func resume(l net.Listener) {
	s, ok := l.(syscall.Conn)
	if !ok {
		return
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) { // fails only if the listener is closed
		_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0) // fails if there is no filter
	})
}

// unaccepted returns the number of established connections in the listener's accept queue. For
// listening sockets, Linux reports it as tcpi_unacked (tcp_get_info).
func unaccepted(l net.Listener) (n uint32) {
	s, ok := l.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // fails only if the listener is closed
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = info.Unacked
		}
	})
	return n
}
