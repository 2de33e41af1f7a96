package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"syscall"
	"time"
)

const download = "GET /dl/1.2/linux.tgz HTTP/1.1\r\nHost: get.acme.test\r\nUser-Agent: curl/8.5.0\r\n\r\n"

// idle measures the memory per idle connection.
func (b *bench) idle() error {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	n := int(min(15000, files.Cur-files.Cur/5))
	node, err := startNode(b.binary, 2, "--no-analytics")
	if err != nil {
		return err
	}
	defer node.stop()
	before, err := node.resident()
	if err != nil {
		return err
	}
	conns := make([]net.Conn, 0, n)
	defer func() {
		for _, c := range conns {
			c.Close()
		}
	}()
	for range n {
		conn, err := net.Dial("tcp", node.Gateway)
		if err != nil {
			return fmt.Errorf("connection %d: %w", len(conns), err)
		}
		conns = append(conns, conn)
		if err := requestDownload(conn); err != nil {
			return fmt.Errorf("connection %d: %w", len(conns), err)
		}
	}
	after, err := node.resident()
	if err != nil {
		return err
	}
	fmt.Printf("%d idle connections: %.1f kB each, %.0f MB resident\n", n, float64(after-before)/float64(n)/1e3, float64(after)/1e6)
	return nil
}

// requestDownload requests a download, and leaves the connection open.
func requestDownload(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(30 * time.Second))
	if _, err := io.WriteString(conn, download); err != nil {
		return err
	}

	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	if resp.Close {
		return errors.New("the server closes the connection")
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return err
}
