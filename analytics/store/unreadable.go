package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/google/uuid"

	"github.com/tallygate/tallygate/routing/event"
)

// setAside stores the messages that can't be decoded, and removes those that were read again.
func (w *write) setAside(ctx context.Context, tx *sql.Tx) error {
	for _, m := range w.reread {
		_, err := tx.ExecContext(ctx, `DELETE FROM unreadable WHERE node = ? AND incarnation = ?::UUID AND sequence = ?`,
			m.Node, uuid.UUID(m.Incarnation).String(), m.Sequence)
		if err != nil {
			return err
		}
	}

	for _, m := range w.unreadable {
		_, err := tx.ExecContext(ctx, `INSERT INTO unreadable VALUES (?, ?::UUID, ?, ?, ?, ?)`,
			m.Node, uuid.UUID(m.Incarnation).String(), m.Sequence, time.Now().UTC(), text(m.Reason), m.Unreadable)
		if err != nil {
			return err
		}
	}
	return nil
}

// rereadMessages is the number of messages that are read again in one transaction.
const rereadMessages = 200

// Reread decodes the messages that were set aside because a newer version had written them, for example during an upgrade. It
// stores the events that this version can read, and returns their number. Messages set aside for other reasons are kept.
func (s *Store) Reread(ctx context.Context) (events int, err error) {
	for {
		messages, err := s.readable(ctx)
		if err != nil || len(messages) == 0 {
			return events, err
		}

		result, err := s.apply(ctx, func(w *write) {
			w.reread = messages
			w.collect(messages)
		})
		if err != nil {
			return events, err
		}
		events += len(result.Rows)
	}
}

// readable returns some of the messages set aside that this version can read.
func (s *Store) readable(ctx context.Context) (messages []Message, err error) {
	rows, err := s.QueryContext(ctx, `SELECT node, incarnation, sequence, payload FROM unreadable WHERE starts_with(reason, ?) ORDER BY ALL`, event.ErrVersion.Error())
	if err != nil {
		return nil, fmt.Errorf("read the events set aside: %w", err)
	}
	defer rows.Close()

	for rows.Next() && len(messages) < rereadMessages {
		var m Message
		var incarnation duckdb.UUID
		var payload []byte
		if err := rows.Scan(&m.Node, &incarnation, &m.Sequence, &payload); err != nil {
			return nil, err
		}
		m.Incarnation = incarnation

		m.Events, err = decodePayload(payload)
		if err != nil {
			continue // the message stays until a newer version can read it
		}
		messages = append(messages, m)
	}
	return messages, rows.Err()
}

func decodePayload(payload []byte) ([]*event.Event, error) {
	batch, err := event.AppendUnpacked(nil, payload)
	if err != nil {
		return nil, err
	}
	return event.DecodeBatch(batch)
}
