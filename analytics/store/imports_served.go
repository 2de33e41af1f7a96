package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// FindServed implements [lookup.Store].
func (s *Store) FindServed(ctx context.Context, events []*event.Event) (uniqueIDs []string, err error) {
	rows, err := s.servedAround(ctx, events)
	if err != nil {
		return nil, fmt.Errorf("look up logged requests: %w", err)
	}

	isSameClient := clientComparison(events, rows)
	unmatched := map[servedRequest][]*event.Event{} // oldest first
	for _, r := range rows {
		unmatched[servedRequestOf(r.Event)] = append(unmatched[servedRequestOf(r.Event)], r.Event)
	}

	found := map[string]bool{} // an event may occur again, to retract it
	for _, line := range events {
		request := servedRequestOf(line)
		i := slices.IndexFunc(unmatched[request], func(row *event.Event) bool {
			isSameAgent := line.UserAgent == "" || clean(line.UserAgent) == row.UserAgent
			from, to := servedPeriodOf(line)
			return !row.Time.Before(from) && !row.Time.After(to) && isSameAgent && isSameClient(line, row)
		})
		if i >= 0 && !found[line.UniqueID] {
			unmatched[request] = slices.Delete(unmatched[request], i, i+1)
			found[line.UniqueID], uniqueIDs = true, append(uniqueIDs, line.UniqueID)
		}
	}
	return uniqueIDs, nil
}

// servedPeriodOf returns when a gateway may have recorded a logged request. nginx logs a request when its transfer has ended.
func servedPeriodOf(line *event.Event) (from, to time.Time) {
	from, to = line.Time.Add(-lookup.ServedWithin), line.Time.Add(lookup.ServedWithin)
	if line.Status/100 == 2 && line.Type == event.BinaryDownload {
		from = from.Add(-longestTransfer)
	}
	return from, to
}

// longestTransfer is for the files that a gateway sends itself, which are small.
const longestTransfer = time.Minute

// clientComparison returns a function that reports whether one of the lines and one of the rows may be of the same client.
func clientComparison(lines []*event.Event, rows []Row) func(line, row *event.Event) bool {
	isLogged, recorded := map[[16]byte]bool{}, map[[16]byte]int{}
	for _, line := range lines {
		isLogged[packed(line.EndpointID)] = true
	}
	for _, row := range rows {
		recorded[packed(row.EndpointID)]++
	}
	thisMonth := monthOf(micros(time.Now()))

	return func(line, row *event.Event) bool {
		// A server that doesn't trust the proxy before it sees an address without a network. If there are no network databases, a
		// gateway's proxy shows by being the client of several rows, and of no line.
		client := packed(row.EndpointID)
		hasProxy := (line.ASN == 0) != (row.ASN == 0) || row.ASN == 0 && recorded[client] > 1 && !isLogged[client]

		switch {
		case hasProxy, line.EndpointID == [16]byte{}:
			return true
		case monthOf(micros(line.Time)) != thisMonth: // the salt of the row's pseudonym is gone
			return line.ASN == row.ASN
		}
		return packed(line.EndpointID) == client
	}
}

// servedRequest is what a gateway and its proxy both record of a request, whatever the log's format.
type servedRequest struct {
	subject, path string
	status        int
}

func servedRequestOf(e *event.Event) servedRequest {
	return servedRequest{e.Subject(), clean(e.Path), e.Status}
}

// servedAround returns the rows that gateways have recorded for the paths of events, at about their times, oldest first.
func (s *Store) servedAround(ctx context.Context, events []*event.Event) (rows []Row, err error) {
	var times []time.Time
	for _, e := range events {
		for at, last := servedPeriodOf(e); !at.After(last); at = at.Add(time.Second) {
			times = append(times, at)
		}
	}
	paths := slicesx.Map(events, func(e *event.Event) string { return clean(e.Path) })

	err = report.ReadOnly(ctx, s, func(conn *sql.Conn) (err error) {
		const recorded = " AND import_id IS NULL AND path IN (SELECT unnest(?::VARCHAR[])) ORDER BY e.time"
		rows, err = readRows(ctx, conn, "0", "events_all e WHERE "+inSeconds(times)+recorded, paths)
		return err
	})
	return rows, err
}
