package main

import (
	"fmt"
	"net/http"
	"os"
	"time"
)

// everydayRate is in redirects per second. At this rate, commits and timers cost more than requests.
const everydayRate = 30

// everyday measures all that a node does under light, steady traffic.
func (b *bench) everyday() error {
	certificates, err := writeCertificate()
	if err != nil {
		return err
	}
	defer os.RemoveAll(certificates)

	var servers httpsServers
	defer servers.stop()

	var contenders []contender
	for _, build := range b.builds() {
		server, err := b.startHTTPSNode(build.name, build.binary, certificates)
		if err != nil {
			return err
		}
		servers.all = append(servers.all, server)
		contenders = append(contenders, contender{build.name, func() ([]lap, error) { return trickle(server, b.duration) }})
	}

	if err := b.compare(fmt.Sprintf("A node with %d redirects a second over HTTPS, for %v", everydayRate, b.duration), contenders); err != nil {
		return err
	}

	for _, server := range servers.all {
		if _, err := server.finalCPU(); err != nil {
			return err
		}
		if err := server.checkEvents("status = 302 and "+located, server.answered); err != nil {
			return fmt.Errorf("%s: %w", server.name, err)
		}
	}
	return nil
}

// trickle measures one phase on open connections, and another with a new connection for each request. Each phase directly follows
// earlier traffic, so the events that the node stores from before the phase balance those that it stores only afterwards.
func trickle(server *httpsServer, duration time.Duration) ([]lap, error) {
	visitors := newAudience(server.answered)

	var connections []*http.Transport
	for range everydayRate {
		transport := newTransport(visitors.next(), "http/1.1")
		defer transport.CloseIdleConnections()
		connections = append(connections, transport)
	}
	onOpen := func(v visit) error {
		return requestWith(connections[server.answered%len(connections)], "https://"+server.Gateway, v)
	}
	onNew := func(v visit) error { return requestOnce(server.Gateway, clientTLS(), v, false) }

	ticker := time.NewTicker(time.Second / everydayRate)
	defer ticker.Stop()

	var laps []lap
	for _, stretch := range []struct {
		name     string
		duration time.Duration
		send     func(visit) error
	}{
		{"warm-up", 2 * time.Second, onOpen},
		{"open connections", duration, onOpen},
		{"new connections", duration, onNew},
	} {
		watch := startStopwatch(server.process)
		for range int(stretch.duration.Seconds() * everydayRate) {
			<-ticker.C
			if err := stretch.send(visitors.next()); err != nil {
				return nil, err
			}
			server.answered++
		}

		watch.lap(stretch.name)
		if watch.err != nil {
			return nil, watch.err
		}
		laps = append(laps, watch.laps...)
	}
	return laps[1:], nil // without the warm-up
}
