//go:build !linux

package server

import "net"

// quiesce is only supported on Linux.
func quiesce(net.Listener) bool { return false }

func resume(net.Listener) {}

func unaccepted(net.Listener) uint32 { return 0 }
