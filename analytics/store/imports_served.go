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

	// Pseudonyms can be compared within the current month. A gateway that doesn't trust its proxy has one for all clients.
	tellsClientsApart := slices.ContainsFunc(rows, func(r Row) bool { return r.EndpointID != rows[0].EndpointID })
	month := time.Now().UTC().Format("2006-01")
	isSameClient := func(line, row *event.Event) bool {
		if tellsClientsApart && line.EndpointID != [16]byte{} && line.Time.UTC().Format("2006-01") == month {
			return packed(line.EndpointID) == packed(row.EndpointID)
		}
		return line.ASN == row.ASN || line.ASN == 0 || row.ASN == 0
	}

	unmatched := map[servedRequest][]*event.Event{} // oldest first
	for _, r := range rows {
		unmatched[servedRequestOf(r.Event)] = append(unmatched[servedRequestOf(r.Event)], r.Event)
	}

	found := map[string]bool{} // an event may occur again, to retract it
	for _, line := range events {
		request := servedRequestOf(line)
		i := slices.IndexFunc(unmatched[request], func(row *event.Event) bool {
			isSameAgent := line.UserAgent == "" || clean(line.UserAgent) == row.UserAgent
			return line.Time.Sub(row.Time).Abs() <= lookup.ServedWithin && isSameAgent && isSameClient(line, row)
		})
		if i >= 0 && !found[line.UniqueID] {
			unmatched[request] = slices.Delete(unmatched[request], i, i+1)
			found[line.UniqueID], uniqueIDs = true, append(uniqueIDs, line.UniqueID)
		}
	}
	return uniqueIDs, nil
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
		for offset := -lookup.ServedWithin; offset <= lookup.ServedWithin; offset += time.Second {
			times = append(times, e.Time.Add(offset))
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
