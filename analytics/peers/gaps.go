package peers

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// Gaps records which parts of streams were skipped because they no longer existed. The gaps are part of the store's [Coverage],
// and are saved in a file next to the store. A second file records whether the store is incomplete, because the node that revealed
// this may be down after a restart. Gaps is safe for concurrent use.
type Gaps struct {
	path string

	mu    sync.Mutex // guards the fields below
	list  []ingest.Gap
	lacks string // events that other nodes have, or may have, and this store doesn't
}

// GapsFile is the name of the file in a store's directory that lists its gaps.
const GapsFile = "gaps.json"

// OpenGaps loads the gaps from the file at path, and the [IncompleteFile] next to it. Neither file has to exist.
func OpenGaps(path string) (*Gaps, error) {
	g := &Gaps{path: path}

	lacks, err := os.ReadFile(g.lacksPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the list of missing events: %w", err)
	}
	g.lacks = string(lacks)

	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &g.list)
	}
	if err != nil {
		return nil, fmt.Errorf("read gaps: %w", err)
	}
	return g, nil
}

// List returns the gaps by node and sequence.
func (g *Gaps) List() []ingest.Gap {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.list)
}

// Add saves another gap.
func (g *Gaps) Add(gap ingest.Gap) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	list := joinGaps(append(slices.Clone(g.list), gap))
	if slices.Equal(list, g.list) {
		return nil
	}

	if err := g.setLacks("events of node " + gap.Node); err != nil {
		return err
	}
	return g.set(list)
}

// IncompleteFile is the name of a file in a store's directory. It exists while the store lacks events, and describes them.
const IncompleteFile = "incomplete"

func (g *Gaps) lacksPath() string { return filepath.Join(filepath.Dir(g.path), IncompleteFile) }

// Lacks describes events that other nodes have, or may have, and this store doesn't. It is empty if nothing is missing.
func (g *Gaps) Lacks() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lacks
}

// SetLacks saves what the store lacks.
func (g *Gaps) SetLacks(lacks string) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.setLacks(lacks)
}

func (g *Gaps) setLacks(lacks string) (err error) {
	if lacks == g.lacks {
		return nil
	}

	if lacks != "" {
		err = durable.WriteFile(g.lacksPath(), []byte(lacks))
	} else {
		err = durable.Remove(g.lacksPath())
	}
	if err != nil {
		return fmt.Errorf("save the list of missing events: %w", err)
	}

	g.lacks = lacks
	return nil
}

// Set replaces all gaps. It is used when a copy of another node's store is installed.
func (g *Gaps) Set(list []ingest.Gap) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.set(joinGaps(slices.Clone(list)))
}

// Fill closes the gaps up to the given positions, after a backup with these positions was merged into the store.
func (g *Gaps) Fill(positions []store.Position) error {
	var restored, left []ingest.Gap
	for _, p := range positions {
		restored = append(restored, ingest.Gap{Node: p.Node, From: 1, To: p.Sequence + 1})
	}
	for _, gap := range g.List() {
		left = append(left, without(gap, restored)...)
	}
	return g.Set(left)
}

func (g *Gaps) set(list []ingest.Gap) error {
	text, err := json.Marshal(list)
	if err == nil {
		err = durable.WriteFile(g.path, text)
	}
	if err != nil {
		return fmt.Errorf("save gaps: %w", err)
	}
	g.list = list
	return nil
}

// joinGaps sorts gaps, and joins adjacent ones.
func joinGaps(list []ingest.Gap) []ingest.Gap {
	slices.SortFunc(list, func(a, b ingest.Gap) int {
		return cmp.Or(
			strings.Compare(a.Node, b.Node),
			strings.Compare(a.Incarnation, b.Incarnation),
			cmp.Compare(a.From, b.From),
			cmp.Compare(a.To, b.To),
		)
	})

	var joined []ingest.Gap
	for _, gap := range list {
		if len(joined) > 0 {
			last := &joined[len(joined)-1]
			sameIncarnation := last.Node == gap.Node && last.Incarnation == gap.Incarnation
			if sameIncarnation && gap.From <= last.To {
				last.To = max(last.To, gap.To)
				continue
			}
		}
		joined = append(joined, gap)
	}
	return joined
}
