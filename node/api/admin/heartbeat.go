package admin

import (
	"net/http"
	"time"

	"github.com/tallygate/tallygate/node/api"
)

// heartbeatInterval is short, because proxies end requests that are silent for a minute.
const heartbeatInterval = 10 * time.Second

// withHeartbeat waits for long work. Meanwhile, a client that asks for progress gets the status 102.
func withHeartbeat(w http.ResponseWriter, c *api.Call, work func() error) error {
	done := make(chan error, 1)
	go func() { done <- work() }()

	heartbeat := time.NewTicker(heartbeatInterval)
	defer heartbeat.Stop()
	for {
		select {
		case <-heartbeat.C:
			if c.URL.Query().Get("progress") == "true" {
				w.WriteHeader(http.StatusProcessing)
			}
		case err := <-done:
			return err
		}
	}
}
