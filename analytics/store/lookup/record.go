package lookup

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// Record is what a store keeps about an import that has ended. If two records have the same ID, the store keeps the newer record.
type Record struct {
	ID       string    `json:"id"`
	Owner    string    `json:"owner"` // the owner's name at the time of the import
	Target   string    `json:"target"`
	KeyID    string    `json:"key_id"`
	Subjects []string  `json:"subjects"` // see [event.Event.Subject]
	Updated  time.Time `json:"updated"`
	Finished bool      `json:"finished"` // false if the import was interrupted

	// Resumable is true if later imports may need the record however old it is.
	Resumable bool `json:"resumable"`

	// State is the import's state, which the store doesn't interpret.
	State json.RawMessage `json:"state"`
}

// ErrTooLarge is returned by [Record.Pieces].
var ErrTooLarge = errors.New("the record of the import is too large for a message of the spool")

// MaxRecordBytes limits a compressed record, so that the recorder puts all of its pieces into one message.
const MaxRecordBytes = 448 << 10

// Pieces returns the record as it travels through the spool: see [event.Event.ImportRecord].
func (r *Record) Pieces() ([]*event.Event, error) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if err := errors.Join(json.NewEncoder(w).Encode(r), w.Close()); err != nil {
		return nil, err
	}
	if packed.Len() > MaxRecordBytes {
		return nil, ErrTooLarge
	}

	var pieces []*event.Event
	for piece := range slices.Chunk(packed.Bytes(), event.MaxString) {
		pieces = append(pieces, &event.Event{ImportRecord: string(piece)})
	}
	return pieces, nil
}

// RecordsIn returns the records whose pieces are among the events of a message.
func RecordsIn(events []*event.Event) (list []Record, err error) {
	var packed []byte
	for _, e := range events {
		packed = append(packed, e.ImportRecord...)
	}
	if len(packed) == 0 {
		return nil, nil
	}

	plain, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}

	records := json.NewDecoder(plain)
	for {
		var r Record
		err := records.Decode(&r)
		if errors.Is(err, io.EOF) {
			return list, nil
		}
		if err != nil {
			return list, err
		}
		list = append(list, r)
	}
}
