package server

import (
	"io"
	"net"
)

// anonymousConn is a client's connection whose errors don't contain the client's address. Otherwise,
// errors of reading a body or writing a response would put it into logs and the state of
// interrupted imports.
type anonymousConn struct{ *net.TCPConn }

func (c anonymousConn) Read(p []byte) (int, error) {
	n, err := c.TCPConn.Read(p)
	return n, withoutAddress(err)
}

func (c anonymousConn) Write(p []byte) (int, error) {
	n, err := c.TCPConn.Write(p)
	return n, withoutAddress(err)
}

// ReadFrom is used by net/http to send files.
func (c anonymousConn) ReadFrom(r io.Reader) (int64, error) {
	n, err := c.TCPConn.ReadFrom(r)
	return n, withoutAddress(err)
}

func (c anonymousConn) Close() error { return withoutAddress(c.TCPConn.Close()) }

// withoutAddress removes the addresses from a [net.OpError], and from the OpErrors nested in it. Changing them in place is safe,
// because package net creates a new error for each failure.
func withoutAddress(err error) error {
	for within := err; ; {
		op, ok := within.(*net.OpError) //nolint:errorlint // package net returns it without wrapping
		if !ok {
			return err
		}
		op.Source, op.Addr = nil, nil
		within = op.Err
	}
}
