//go:build linux

package server

import (
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// oneListener is a store that has the same listener for every address.
type oneListener struct{ file *os.File }

func (oneListener) Has(string) bool                    { return true }
func (o oneListener) Get(string) (net.Listener, error) { return net.FileListener(o.file) }
func (oneListener) Put(string, *net.TCPListener) error { return nil }

func TestKeptListenerAnswersEveryConnection(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	file, err := l.(*net.TCPListener).File()
	require.NoError(t, err)
	defer file.Close()
	quiesce(l) // as left by a process that was killed in a drain
	require.NoError(t, l.Close())

	opts := Options{Name: "gateway", Handler: hello(), Store: oneListener{file}}
	s := start(t, opts)

	var answered atomic.Int64
	var done atomic.Bool
	var clients sync.WaitGroup
	for range 8 {
		clients.Go(func() {
			for !done.Load() {
				status, err := get(l.Addr().String())
				if !assert.NoError(t, err) || !assert.Equal(t, http.StatusOK, status, "status") {
					return
				}
				answered.Add(1)
			}
		})
	}
	awaitAnswers := func() {
		enough := answered.Load() + 50
		testwait.Until(t, "50 more requests are answered", func() bool { return answered.Load() >= enough || t.Failed() })
	}

	for range 3 {
		awaitAnswers()
		require.NoError(t, s.Drain(t.Context()))
		s = start(t, opts)
	}
	awaitAnswers()
	done.Store(true)
	clients.Wait()
}
