package spool

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// setRetention records the retention that a reader reported with its position, so that it is known even while the reader is down.

func (s *Spool) setRetention(id string, p Position) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.readers[id]; r != nil {
		r.Retention, r.InForce = p.Retention, p.InForce
		s.unsaved = true
	}
}

// Longer returns the readers whose last reported retention is longer than the given reader's, longest first. Readers that haven't
// reported a retention aren't compared.
func (s *Spool) Longer(id string) (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.readers[id]
	if own == nil || own.Retention == 0 {
		return nil
	}
	for other, r := range s.readers {
		if r.Retention > own.Retention {
			ids = append(ids, other)
		}
	}
	slices.SortFunc(ids, func(a, b string) int {
		return cmp.Or(cmp.Compare(s.readers[b].Retention, s.readers[a].Retention), strings.Compare(a, b))
	})
	return ids
}

// Retentions returns the retention in force of each reader that has reported one. Zero means forever.
func (s *Spool) Retentions() map[string]time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()

	byReader := map[string]time.Duration{}
	for id, r := range s.readers {
		kept := r.inForce()
		if kept != nil {
			byReader[id] = *kept
		}
	}
	return byReader
}

// SavedRetention is [Spool.Retentions] for one reader, from the files in a spool's directory. It returns nil if no retention is
// saved for the reader.
func SavedRetention(dir, id string) *time.Duration {
	var last reader
	for _, name := range []string{readersFile, externalReadersFile} {
		var readers map[string]reader
		err := durable.ReadJSON(filepath.Join(dir, name), &readers)
		if err == nil && readers[id].Reported.After(last.Reported) {
			last = readers[id]
		}
	}
	return last.inForce()
}

// inForce returns the reader's retention in force, with zero for forever. It returns nil if the reader hasn't reported a retention.
func (r *reader) inForce() *time.Duration {
	kept := cmp.Or(r.InForce, r.Retention)
	switch kept {
	case 0:
		return nil
	case Forever:
		return new(time.Duration)
	}
	return &kept
}
