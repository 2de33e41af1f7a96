package imports

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// When an import ends, its state is shared: it travels through the spool into the stores, as a [lookup.Record]. So the state is
// available wherever the events are: on other nodes, after a restore, and to the package's next owner.

// shareEvery is how often [Manager.Serve] looks for states that the stores lack.
const shareEvery = time.Second

// Serve shares the states that weren't shared when their import ended: because the node was killed, the spool was
// full, or 0.4.0 or older ran the import. It runs until ctx ends.
func (m *Manager) Serve(ctx context.Context) error {
	failing := false
	for range loop.NowAndEvery(ctx, shareEvery) {
		err := m.ShareAll(ctx)
		if err != nil && !failing && ctx.Err() == nil {
			m.log.Warn("cannot send the state of an import to the analytics nodes; retrying", "err", err)
		}
		failing = err != nil
	}
	return ctx.Err()
}

func (m *Manager) String() string { return "import records" }

// ShareAll shares the states of ended imports that the stores lack.
func (m *Manager) ShareAll(ctx context.Context) error {
	m.mu.Lock()
	var waiting []Import
	for _, i := range m.imports {
		if !i.shared && i.Status != Importing {
			waiting = append(waiting, *i)
		}
	}
	m.mu.Unlock()

	for _, i := range waiting {
		if err := m.share(ctx, i); err != nil {
			return err
		}
	}
	return nil
}

// share writes the record of an import to the spool.
func (m *Manager) share(ctx context.Context, i Import) error {
	if m.opts.CountImported == nil {
		return nil
	}
	if err := m.findParts(ctx, &i); err != nil {
		return err
	}

	pieces, err := m.recordOf(i).Pieces()
	if errors.Is(err, lookup.ErrTooLarge) {
		i.Spans = coarse(i.Spans)
		pieces, err = m.recordOf(i).Pieces()
	}
	if err != nil { // another attempt would fail too
		m.log.Error("cannot share the state of an import; only this node recognizes its file", "import", i.ID, "err", err)
		return m.markShared(&i)
	}

	if err := m.opts.Store(ctx, pieces); err != nil {
		return err
	}
	return m.markShared(&i)
}

// findParts fills in [Import.Parts] for a state of 0.4.0 or older, by counting the import's stored rows.
func (m *Manager) findParts(ctx context.Context, i *Import) error {
	if len(i.Parts) > 0 || i.Target != "" || i.RecordedAs == "" || i.Imported == 0 {
		return nil
	}

	counts, err := m.opts.CountImported(ctx, i.RecordedAs)
	i.Parts = map[string]Part{}
	for subject, n := range counts {
		i.Parts[subject] = Part{Events: n}
	}
	return err
}

// markShared marks an import's state as shared, unless the state has changed since it was sent.
func (m *Manager) markShared(sent *Import) error {
	m.mu.Lock()
	defer m.mu.Unlock()

	i := m.imports[sent.ID]
	if i == nil || !i.UpdatedAt.Equal(sent.UpdatedAt) {
		return nil
	}
	i.shared, i.Parts = true, sent.Parts
	return m.save(i, nil, false)
}

// recordOf returns the record of an import. The record contains no text from the imported lines.
func (m *Manager) recordOf(i Import) *lookup.Record {
	i.Summary = i.Summary.withoutPaths()
	state, _ := json.Marshal(Match{Import: i, Tags: i.tags, Key: m.key}) // it was saved as JSON

	return &lookup.Record{
		ID:        i.ID,
		Owner:     i.Owner,
		Target:    i.Target,
		KeyID:     i.KeyID,
		Subjects:  i.Subjects(),
		Updated:   i.UpdatedAt,
		Finished:  i.Status == Done,
		Resumable: i.hasKey() || i.Reimported,
		State:     state,
	}
}

// coarse joins adjacent spans after the head, to make a record smaller. A joined span that doesn't fit in memory is no longer
// read again when packages change.
func coarse(spans []Span) []Span {
	joined := slices.Clone(headSpans(spans))
	head := len(joined)
	canJoin := func(s Span) bool { return !s.Pending && !s.Cut && s.Missing == 0 && len(s.Mark) == markSize }

	for _, s := range spans[head:] {
		s.Stored = nil
		last := &joined[len(joined)-1]
		if len(joined) > head && last.Series == s.Series && canJoin(*last) && canJoin(s) {
			last.join(s)
			last.Mark = s.Mark
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}

// ReadRecords decodes the import states that a store has returned.
func ReadRecords(records lookup.Records) ([]Match, error) {
	list := make([]Match, len(records.States))
	for at, state := range records.States {
		if err := json.Unmarshal(state, &list[at]); err != nil {
			return nil, fmt.Errorf("read the record of an import: %w", err)
		}
	}
	return list, nil
}

// Latest returns the latest state of each import in a list, newest import first. If two states of an import have the same
// UpdatedAt, the first in the list wins.
func Latest(list []Import) []Import {
	latest := map[string]Import{}
	for _, i := range list {
		other, known := latest[i.ID]
		if !known || i.UpdatedAt.After(other.UpdatedAt) {
			latest[i.ID] = i
		}
	}
	return slices.SortedFunc(maps.Values(latest), newestFirst)
}
