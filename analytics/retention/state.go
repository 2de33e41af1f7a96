package retention

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// File is the name of the file with the node's retention. It is kept outside the database, because installing a copy of another
// node's database must not change the retention.
const File = "retention.json"

const format = 1

// state is the content of [File].
type state struct {
	Format  int           `json:"format"` // zero: nothing is known
	InForce time.Duration `json:"in_force"`
	Joining bool          `json:"joining,omitempty"` // see [Keeper.Join]

	Node    wait `json:"node,omitzero"`
	Archive wait `json:"archive,omitzero"` // the archive's retention in force is saved in the archive
}

// wait is a pending change to a shorter retention. The zero value means that no change is pending.
type wait struct {
	From  time.Duration `json:"from"`
	To    time.Duration `json:"to"`
	Since time.Time     `json:"since,omitzero"` // zero until the clock is trusted
}

// readState reads the saved state, and falls back on the retention that the node last reported; see [Options.Reported]. The
// result is usable even with an error: if the file is damaged and no retention was reported, the retention is [Forever].
func readState(dir string, reported *time.Duration) (s state, err error) {
	err = durable.ReadJSON(filepath.Join(dir, File), &s)
	if err != nil || (s.Format == 0 && reported != nil) {
		s = state{Format: format, InForce: *cmp.Or(reported, new(Forever))}
	}
	return s, err
}

func (s *state) write(dir string) error { return durable.WriteJSON(filepath.Join(dir, File), s) }

func (s *state) inherit(had time.Duration) {
	if s.Format == 0 || IsLonger(had, s.InForce) {
		s.Format, s.InForce = format, had
	}
}

// Restore sets the saved retention of a stopped node to the longer of its own and a backup's retention, and returns the result. A
// shorter setting then waits for its whole delay. Nil stands for an unknown retention.
func Restore(dir string, reported, backup *time.Duration) (*time.Duration, error) {
	s, _ := readState(dir, reported) // a damaged file is replaced
	if backup != nil {
		s.inherit(*backup)
	}
	if s.Format == 0 {
		return nil, nil
	}

	s.Node, s.Archive = wait{}, wait{}
	return &s.InForce, s.write(dir)
}

// Flag returns a retention as operators set it, such as 400d or 0.
func Flag(retention time.Duration) string {
	if retention == Forever {
		return "0"
	}
	return fmt.Sprintf("%dd", retention/(24*time.Hour))
}
