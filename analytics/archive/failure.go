package archive

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// failureFile exists in the store's directory while the archive is failing. Without the file, a restart would forget the
// failure, and the node would resume its heartbeat for an hour.
const failureFile = "archive-failure.json"

// failure is the content of failureFile.
type failure struct {
	Place string    `json:"place"`
	Error string    `json:"error"`
	Since time.Time `json:"since"`
}

// SavedStatus returns the initial status of the archive at a [Place], from the store's directory dir. The status contains only
// the saved failure, if any. An unreadable failureFile is ignored, and the next round replaces it.
func SavedStatus(dir, place string) status.Archive {
	var saved failure
	err := durable.ReadJSON(filepath.Join(dir, failureFile), &saved)
	if err != nil || saved.Place != place || saved.Since.After(time.Now()) {
		return status.Archive{}
	}
	return status.Archive{Error: saved.Error, FailingSince: saved.Since}
}

// ForgetFailure deletes the saved archive failure from a store's directory.
func ForgetFailure(dir string) error { return durable.Remove(filepath.Join(dir, failureFile)) }

// saveFailure writes the current failure to failureFile, or deletes the file if the archive isn't failing.
func (a *Archive) saveFailure() {
	a.mu.Lock()
	current := failure{Place: a.opts.Place, Error: a.status.Error, Since: a.status.FailingSince}
	a.mu.Unlock()

	var err error
	if current.Error == "" {
		err = ForgetFailure(a.opts.Dir)
	} else {
		err = durable.WriteJSON(filepath.Join(a.opts.Dir, failureFile), current)
	}
	if err != nil {
		a.log.Warn("cannot save the state of the archive", "err", err)
	}
}

// reportStall marks the archive as failing until the running round ends with a result.
func (a *Archive) reportStall() {
	a.log.Warn("cannot copy events to the archive; still waiting", "err", errStalled)
	a.metrics.failures.Inc()

	a.mu.Lock()
	a.status.Error = errStalled.Error()
	a.status.FailingSince = cmp.Or(a.status.FailingSince, time.Now().Add(-stallLimit))
	a.mu.Unlock()

	a.saveFailure()
}
