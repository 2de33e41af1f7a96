package imports

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// The state of an import is ID.json, its log ID.ndjson.

func (m *Manager) statePath(id string) string { return filepath.Join(m.opts.Dir, id+".json") }
func (m *Manager) logPath(id string) string   { return filepath.Join(m.opts.Dir, id+".ndjson") }

// readKey reads the key for tags and marks, or creates one.
func readKey(path string) ([]byte, error) {
	key, err := os.ReadFile(path)
	if err == nil && len(key) == 32 {
		return key, nil
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}

	key = make([]byte, 32)
	rand.Read(key)
	return key, durable.Replace(path, key, true)
}

// saved is the content of a state file.
type saved struct {
	*Import
	Tags   []byte `json:"tags,omitempty"`
	Shared bool   `json:"in_spool,omitempty"`
}

// save writes the state, and then appends new log entries. A crash in between loses these entries. If sync is set, the state
// survives a power failure.
func (m *Manager) save(i *Import, log []Log, sync bool) error {
	data, err := json.Marshal(saved{i, i.tags, i.shared})
	if err != nil {
		return err
	}
	if err := durable.Replace(m.statePath(i.ID), data, sync); err != nil {
		return err
	}

	if len(log) == 0 {
		return nil
	}
	var lines []byte
	for _, l := range log {
		line, err := json.Marshal(l)
		if err != nil {
			return err
		}
		lines = append(append(lines, line...), '\n')
	}

	f, err := os.OpenFile(m.logPath(i.ID), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(lines)
	return errors.Join(err, f.Close())
}

// load reads all states.
func (m *Manager) load() error {
	entries, err := os.ReadDir(m.opts.Dir)
	if err != nil {
		return err
	}

	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") && !e.IsDir() {
			_ = os.Remove(filepath.Join(m.opts.Dir, e.Name())) // left by an interrupted write; harmless if it stays
			continue
		}
		id, ok := strings.CutSuffix(e.Name(), ".json")
		if !ok || uuid.Validate(id) != nil {
			continue
		}
		if err := m.loadState(id); err != nil {
			return err
		}
	}

	m.prune()
	return nil
}

// loadState reads the state of one import. An import that was running when the process ended is marked as aborted.
func (m *Manager) loadState(id string) error {
	path := m.statePath(id)
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	var i Import
	state := saved{Import: &i}
	if err := json.Unmarshal(data, &state); err != nil || i.ID != id {
		// An unreadable state must not prevent the node from starting.
		m.log.Error("moved the unreadable state file of an import aside", "file", filepath.Base(path))
		return os.Rename(path, path+".damaged")
	}
	i.tags, i.shared = state.Tags, state.Shared

	if i.Status == Importing {
		i.Status = Aborted
		i.markUnsynced()

		l := Log{Type: Progress, Class: Failure, Line: i.Lines, Message: stoppedMessage}
		if len(i.Errors) < maxSamples {
			i.Errors = append(i.Errors, l)
		}
		i.Logged++
		if err := m.save(&i, []Log{l}, true); err != nil {
			return fmt.Errorf("import %s: %w", id, err)
		}
	}

	m.imports[id] = &i
	return nil
}

// prune removes the oldest imports beyond the limit, and expired tags of 0.2.0 and older. The caller
// holds mu, or is the only user.
func (m *Manager) prune() {
	for _, i := range m.imports {
		if i.tags != nil && i.Status == Aborted && m.opts.Now().Sub(i.UpdatedAt) >= resendWindow {
			i.tags = nil
			if err := m.save(i, nil, false); err != nil {
				m.log.Warn("cannot save the state of an import", "err", err)
			}
		}
	}

	if len(m.imports) <= m.opts.Keep {
		return
	}

	// The limit applies to each owner and target separately, so that one owner's imports can't evict another owner's.
	type group struct{ owner, target string }
	groups := map[group][]*Import{}
	for _, i := range m.imports {
		g := group{i.Owner, i.Target}
		groups[g] = append(groups[g], i)
	}
	var oldest []*Import
	for _, list := range groups {
		if len(list) > m.opts.Keep {
			slices.SortFunc(list, func(a, b *Import) int { return newestFirst(*a, *b) })
			oldest = append(oldest, list[m.opts.Keep:]...)
		}
	}

	for _, i := range oldest {
		if m.running[i.ID] != nil {
			continue
		}
		delete(m.imports, i.ID)
		for _, path := range []string{m.statePath(i.ID), m.logPath(i.ID)} {
			if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
				m.log.Warn("cannot delete a file of an old import", "err", err)
			}
		}
	}
}
