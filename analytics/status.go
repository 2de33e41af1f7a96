package analytics

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/enrich"
	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/recorder"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
)

// Status describes recording and storage for operators.
type Status struct {
	Recorder recorder.Stats    `json:"recorder"`
	Spool    spool.Status      `json:"spool"`
	Store    *StoreStatus      `json:"store,omitempty"` // nil: no store on this node
	Streams  []status.Stream   `json:"streams,omitempty"`
	Salt     enrich.SaltStatus `json:"salt"`
	Clock    string            `json:"clock,omitempty"`    // why no old data is deleted now
	CatchUp  *status.CatchUp   `json:"catch_up,omitempty"` // nil: no store, or no other nodes

	Networks []geo.Database `json:"networks,omitempty"` // network databases in use
}

// StoreStatus is the state of the database.
type StoreStatus struct {
	Events int64     `json:"events"` // rows
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`
	Bytes  int64     `json:"bytes"` // on disk, without files of old events
	Error  string    `json:"error,omitempty"`

	FirstDay time.Time `json:"first_day,omitzero"` // with events or totals

	// Files of old events, and their rows. MissingFiles are recorded, but don't exist or are
	// damaged.
	Files        int   `json:"files,omitempty"`
	FileEvents   int64 `json:"file_events,omitempty"`
	FileBytes    int64 `json:"file_bytes,omitempty"`
	MissingFiles int   `json:"missing_files,omitempty"`

	Bucket *status.Archive `json:"bucket,omitempty"` // nil: none
}

// Status returns the current state. It reads the store.
func (a *Analytics) Status(ctx context.Context) Status {
	st := Status{
		Recorder: a.recorder.Stats(), Spool: a.spool.Status(), Streams: a.manager.Streams(),
		Salt: a.salts.Status(), Clock: text(a.clock.Doubt()), Networks: a.geo.Status(),
	}
	if a.catchUp != nil {
		st.CatchUp = new(a.catchUp.Status())
	}
	if a.store != nil {
		s, err := a.store.Status(ctx)
		st.Store = &StoreStatus{
			Events: s.Events, Oldest: s.Oldest, Newest: s.Newest, Bytes: s.Bytes, Error: text(err), FirstDay: s.FirstDay,
			Files: s.Archived.Files, FileEvents: s.Archived.Rows, FileBytes: s.Archived.Bytes, MissingFiles: s.Archived.Missing,
		}
		if a.archive != nil {
			st.Store.Bucket = new(a.archive.Status())
		}
	}
	return st
}

func text(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
