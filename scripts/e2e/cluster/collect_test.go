package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestAcknowledgedEventsSurviveKilledGateways sends events to all nodes while they are killed in
// turn. Each acknowledged event must be stored exactly once on every node.
func TestAcknowledgedEventsSurviveKilledGateways(t *testing.T) {
	harness.Long(t, "starts many nodes")
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	ctx := context.Background()
	c.nodes[0].createOrganization(t)
	c.nodes[0].createEventPackage(t)
	c.awaitEqualCatalogs()

	var (
		mu           sync.Mutex
		acknowledged = map[string]bool{}
		failed       atomic.Int64
		senders      sync.WaitGroup
	)
	sending, stop := context.WithCancel(ctx)
	for i, m := range c.nodes {
		for sender := range 3 {
			senders.Go(func() {
				client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{}}
				defer client.CloseIdleConnections()
				for n := 0; sending.Err() == nil; n++ {
					id, err := m.sendEvent(client, fmt.Sprintf(`{"attempt":"%d-%d-%d"}`, i, sender, n))
					if err != nil {
						failed.Add(1)
						select {
						case <-sending.Done():
						case <-time.After(20 * time.Millisecond):
						}
						continue
					}
					mu.Lock()
					acknowledged[id] = true
					mu.Unlock()
				}
			})
		}
	}
	count := func() int {
		mu.Lock()
		defer mu.Unlock()
		return len(acknowledged)
	}
	kills := shortOrLong(3, 12)
	for k := range kills {
		m := c.nodes[k%len(c.nodes)]
		before := count()
		harness.WaitFor(t, "200 more events", func() error {
			if count() < before+200 {
				return fmt.Errorf("%d", count()-before)
			}
			return nil
		})
		m.Kill()
		m.Start()
	}
	stop()
	senders.Wait()
	c.awaitMembers(3, 3)

	c.awaitStored(acknowledged)
	report(t, "gateways killed %d times while receiving events: %d events acknowledged, %d requests failed; 0 lost, 0 duplicated on each of 3 analytics nodes",
		kills, len(acknowledged), failed.Load())
}

// createEventPackage creates a package for the events of [member.sendEvent].
func (m *member) createEventPackage(t *testing.T) {
	t.Helper()
	_, err := m.api(context.Background(), http.MethodPost, "/v1/apply", `
packages:
  - {owner: acme, name: telemetry, type: event, domains: [get.acme.test], incoming_path: /events}
`)
	require.NoError(t, err)
}

// awaitStored waits until every node has stored these events exactly once.
func (c *testCluster) awaitStored(ids map[string]bool) {
	c.t.Helper()
	for _, m := range c.nodes {
		harness.WaitFor(c.t, m.name+" to store all events", func() error {
			missing, total, err := m.missingEvents(ids)
			if err == nil && missing > 0 {
				err = fmt.Errorf("%d of %d events are missing, of %d rows", missing, len(ids), total)
			}
			return err
		})
	}
}

// sendEvent sends one event and returns the ID from the response.
func (m *member) sendEvent(client *http.Client, body string) (id string, err error) {
	req, err := http.NewRequest(http.MethodPost, "http://"+m.host.Address+":8080/events", strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Host = "get.acme.test"
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return "", err
	}
	var answer struct{ IDs []string }
	if err := json.Unmarshal(data, &answer); err != nil || resp.StatusCode != http.StatusOK || len(answer.IDs) != 1 {
		return "", fmt.Errorf("%s: %s", resp.Status, data)
	}
	return answer.IDs[0], nil
}

// missingEvents counts the events that this node hasn't stored. A duplicate is an error.
func (m *member) missingEvents(ids map[string]bool) (missing, total int, err error) {
	stored, err := m.storedEvents()
	for id := range ids {
		if !stored[id] {
			missing++
		}
	}
	return missing, len(stored), err
}

// storedEvents returns the IDs of the events that this node has stored. A duplicate is an error.
func (m *member) storedEvents() (map[string]bool, error) {
	rows, err := m.TrySQL("SELECT count(*) n, count(DISTINCT id) d FROM events WHERE type = 'event'")
	if err != nil {
		return nil, err
	}
	total := int(rows[0]["n"].(float64))
	if distinct := int(rows[0]["d"].(float64)); distinct != total {
		return nil, fmt.Errorf("%d rows with %d IDs: some are duplicates", total, distinct)
	}
	ids := make(map[string]bool, total)
	const page = 5000 // the number of rows in a response is limited
	for from := 0; from < total; from += page {
		rows, err := m.TrySQL(fmt.Sprintf("SELECT id FROM events WHERE type = 'event' ORDER BY id LIMIT %d OFFSET %d", page, from))
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			ids[fmt.Sprint(row["id"])] = true
		}
	}
	return ids, nil
}
