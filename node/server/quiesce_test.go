package server

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestDrainAnswersOrRefusesEveryConnection(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a drain waits for connections in the accept queue only on Linux")
	}

	var config net.ListenConfig
	config.SetMultipathTCP(false) // as in Server.listen
	probe, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer probe.Close()
	if !quiesce(probe) {
		t.Skip("needs root: this kernel requires CAP_NET_ADMIN for socket filters")
	}

	rounds := 5
	if testing.Short() {
		rounds = 1
	}
	for range rounds {
		s := start(t, Options{Name: "gateway", Handler: hello(), DisconnectTimeout: 20 * time.Millisecond})
		var answered atomic.Int64
		var clients sync.WaitGroup
		for range 32 {
			clients.Go(func() {
				status, err := get(s.Address())
				for ; err == nil && status == http.StatusOK; status, err = get(s.Address()) {
					answered.Add(1)
				}
				if !errors.Is(err, syscall.ECONNREFUSED) {
					t.Errorf("got status %d, %v; want 200 or a refused connection", status, err)
				}
			})
		}
		testwait.Until(t, "200 requests are answered", func() bool { return answered.Load() >= 200 })
		require.NoError(t, s.Drain(t.Context()))
		clients.Wait()
	}
}

// On a busy machine, the accept loop may run late. No client may lose its connection because of that.
func TestDrainWaitsForSlowAcceptLoop(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("a drain waits for connections in the accept queue only on Linux")
	}
	held, reached := make(chan struct{}), make(chan struct{})
	var accepts atomic.Int64
	s := start(t, Options{Name: "gateway", Handler: hello(), DisconnectTimeout: time.Millisecond, Hook: func(string) {
		if accepts.Add(1) == 2 {
			close(reached)
			<-held
		}
	}})
	first := dial(t, s) // makes the loop call the hook a second time
	<-reached
	second := dial(t, s)
	first.Close()
	time.AfterFunc(2*handshakeTime, func() { close(held) }) // a drain that doesn't wait has ended by then
	drained := make(chan error, 1)
	go func() { drained <- s.Drain(context.Background()) }()
	write(t, second, "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
	answer, err := io.ReadAll(second)
	require.NoError(t, err, "response on the second connection")
	assert.Regexp(t, `hello$`, string(answer), "response on the second connection")

	assert.NoError(t, <-drained)
}

func TestDrainClosesConnectionsAcceptedBeforeAPanic(t *testing.T) {
	var accepts atomic.Int64
	s := start(t, Options{Name: "gateway", Handler: hello(), Hook: func(string) {
		if accepts.Add(1) == 2 {
			panic("test panic")
		}
	}})
	conn := dial(t, s)
	ask(t, conn)
	testwait.Until(t, "the accept loop has restarted", func() bool { return accepts.Load() >= 3 })
	assert.NoError(t, s.Drain(context.Background()))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want EOF", err)
	}
}
