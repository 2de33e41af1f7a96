package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/privacy"
)

// rowSearch is one way to find the stored rows that may come from the same imported line as an event.
type rowSearch struct {
	applies func(e *event.Event) bool

	// key returns a value that an event shares with its matching rows. keySQL computes the same value in the database.
	key    func(e *event.Event) string
	keySQL string

	// narrow returns a condition with which DuckDB can skip most rows, or "" if none can match.
	narrow func(ctx context.Context, db database, wanted []*Row) (string, error)
}

var rowSearches = []rowSearch{
	{ // the same unique ID
		applies: func(e *event.Event) bool { return e.UniqueID != "" },
		key:     func(e *event.Event) string { return comparableID(e.UniqueID) },
		keySQL:  comparableIDOfRow,
		narrow:  onDaysOfUniqueIDs,
	},
	{ // an event of one of our exports
		applies: func(e *event.Event) bool {
			return e.UniqueID == event.RowPrefix+event.FormatID(e.ID) || event.Reimported(e.ImportID)
		},
		key:    func(e *event.Event) string { return event.FormatID(e.ID) },
		keySQL: "id::VARCHAR",
		narrow: inSecondsOf,
	},
	{ // the same line in another series
		applies: func(e *event.Event) bool { return lineNumber(e) > 0 },
		key:     func(e *event.Event) string { return fmt.Sprint(micros(e.Time), " ", lineNumber(e)) },
		keySQL:  "epoch_us(time) || ' ' || split_part(unique_id, ':', 2)",
		narrow:  inSecondsOf,
	},
}

func lineNumber(e *event.Event) int64 {
	_, line := event.SplitLineID(e.UniqueID)
	return line
}

// FindRows implements [lookup.Store]. It may return a row more than once.
func (s *Store) FindRows(ctx context.Context, events []*event.Event) (found []lookup.Row, err error) {
	wanted := make([]*Row, len(events))
	for i, e := range events {
		row := Row{Event: new(*e), order: order{time: micros(e.Time)}, number: int64(i)}
		row.Variables = slices.Clone(e.Variables)
		row.ReplaceTexts(clean)
		wanted[i] = &row
	}

	err = report.ReadOnly(ctx, s, func(conn *sql.Conn) error {
		for _, search := range rowSearches {
			rows, err := s.search(ctx, conn, search, wanted)
			if err != nil {
				return err
			}

			// A row with the same unique ID, plain or hashed, is the best match. An event with such a match is left out of the
			// remaining searches, unless the ID has a line number, which may also occur in another series.
			settled := map[int64]bool{}
			for _, r := range rows {
				e := events[r.Event]
				if comparableID(r.UniqueID) == comparableID(clean(e.UniqueID)) {
					r.UniqueID = e.UniqueID
					settled[int64(r.Event)] = lineNumber(e) == 0
				}
				found = append(found, r)
			}
			wanted = slices.DeleteFunc(wanted, func(r *Row) bool { return settled[r.number] })
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("look up imported lines: %w", err)
	}
	return found, nil
}

// search returns the stored rows that match the wanted rows under one [rowSearch].
func (s *Store) search(ctx context.Context, db database, by rowSearch, wanted []*Row) (found []lookup.Row, err error) {
	wanted = slices.DeleteFunc(slices.Clone(wanted), func(r *Row) bool { return !by.applies(r.Event) })
	if len(wanted) == 0 {
		return nil, nil
	}
	narrowed, err := by.narrow(ctx, db, wanted)
	if err != nil || narrowed == "" {
		return nil, err
	}

	var keys []string
	byKey := map[string][]*Row{}
	for _, r := range wanted {
		key := by.key(r.Event)
		keys = append(keys, key)
		byKey[key] = append(byKey[key], r)
	}

	ofPackages := commonCondition(slicesx.Map(wanted, (*Row).unique))
	stored, err := readRows(ctx, db, "0", "events_all e WHERE "+narrowed+ofPackages+" AND "+by.keySQL+" IN (SELECT unnest(?::VARCHAR[]))", keys)
	if err != nil {
		return nil, err
	}

	for i := range stored {
		row := &stored[i]
		for _, r := range byKey[by.key(row.Event)] {
			if r.PackageID == row.PackageID && r.PixelID == row.PixelID {
				found = append(found, s.compare(r, row))
			}
		}
	}
	return found, nil
}

// onDaysOfUniqueIDs returns a condition for the days on which the table unique_ids lists the unique ID of a wanted row.
func onDaysOfUniqueIDs(ctx context.Context, db database, wanted []*Row) (string, error) {
	listed, err := listedUniques(ctx, db, slicesx.Map(wanted, (*Row).uniqueEntry))
	if err != nil || len(listed) == 0 {
		return "", err
	}
	return onDaysOf(listed), nil
}

// inSecondsOf returns a condition for the rows in the same second as a wanted row. It ignores fractions of a second, because
// another program may have dropped them from an export.
func inSecondsOf(_ context.Context, _ database, wanted []*Row) (string, error) {
	return inSeconds(slicesx.Map(wanted, func(r *Row) time.Time { return time.UnixMicro(r.order.time) })), nil
}

// inSeconds returns a condition for the rows in the same second as one of the times, of which there must be some.
func inSeconds(times []time.Time) string {
	seconds := slicesx.Map(times, func(t time.Time) int64 { return t.Truncate(time.Second).UnixMicro() })
	slices.Sort(seconds)
	seconds = slices.Compact(seconds)

	end := seconds[len(seconds)-1] + time.Second.Microseconds()
	list := slicesx.Join(seconds, ",", func(us int64) string { return strconv.FormatInt(us, 10) })
	return "e.time >= " + timestamp(seconds[0]) + " AND e.time < " + timestamp(end) +
		" AND epoch_us(date_trunc('second', e.time)) IN (SELECT unnest('[" + list + "]'::BIGINT[]))"
}

// compare describes a stored row to the importer, including whether it differs from the wanted row.
func (s *Store) compare(wanted, stored *Row) lookup.Row {
	// Normalize both rows first. An erasure, a renamed company, or a URL parameter that 0.5.0 or older kept must not make an
	// unchanged line look like a correction.
	privacy.CleanURLs(stored.Event)
	rules := s.judging.wanted.Load()
	if rules != nil {
		wanted.recorded = rules.Judge(wanted.Event, wanted.Owner, wanted.recorded)
		stored.recorded = rules.Judge(stored.Event, wanted.Owner, stored.recorded)
	}

	a, b := privacy.Comparable(wanted.Event, wanted.Event), privacy.Comparable(stored.Event, wanted.Event)
	return lookup.Row{
		Event:     int(wanted.number),
		ID:        b.ID,
		Time:      b.Time,
		UniqueID:  b.UniqueID,
		ImportID:  b.ImportID,
		Imported:  b.Imported,
		Differs:   !sameRequest(a, b) || sourcesDiffer(a, b),
		Served:    b.Status != 0,
		ByAddress: b.Exclusion == event.ByCIDR,
	}
}

// sameRequest reports whether two events say the same about what was requested, and when.
func sameRequest(a, b *event.Event) bool {
	texts := func(e *event.Event) []string {
		return []string{e.Type, e.Domain, e.Path, e.Version, e.Platform, e.Arch, e.UserAgent, e.Referer, e.Page}
	}

	// SamePull matches any reason: it is a store's decision, which an export includes, and not a fact about the request.
	sameReason := a.Uncounted == b.Uncounted || a.Uncounted == event.SamePull || b.Uncounted == event.SamePull
	sameTime := micros(a.Time) == micros(b.Time)
	return sameTime && sameReason && slices.Equal(texts(a), texts(b)) && slices.Equal(a.Variables, b.Variables)
}

// sourcesDiffer reports whether two events are known to name different senders.
func sourcesDiffer(a, b *event.Event) bool {
	if event.Reimported(a.ImportID) || event.Reimported(b.ImportID) { // another cluster has looked up the address
		return false
	}

	// Pseudonyms can be compared only if they come from the same salt. An imported table brings its own pseudonyms. For other
	// lines, they depend on the salt of the month of the import.
	month := func(e *event.Event) string { return event.Cut(e.Imported, len("2006-01")) }
	sameSalt := strings.HasPrefix(a.UniqueID, event.RowPrefix) || month(a) == month(b)
	samePseudonyms := packed(a.SourceID) == packed(b.SourceID) && packed(a.EndpointID) == packed(b.EndpointID)
	if sameSalt && !samePseudonyms {
		return true
	}

	texts := func(e *event.Event) []string {
		return []string{e.Country, e.State, e.City, e.NetworkType, e.NetworkOwner, e.Company, e.CompanyDomain, e.Confidence}
	}
	samePlace := a.Latitude == b.Latitude && a.Longitude == b.Longitude
	return !samePlace || a.ASN != b.ASN || !slices.Equal(texts(a), texts(b))
}
