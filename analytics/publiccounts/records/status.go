package records

import (
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// Status is what is stored about the name of a source besides its history. The status under a service's key has only Retry, which is
// when its rate limit ends.
type Status struct {
	Key     string    `json:"key,omitempty"`    // of the history; empty: the source's ID
	Checked time.Time `json:"checked,omitzero"` // the beginning of the last week in which the name was found to have that key

	Problem   string    `json:"problem,omitempty"` // why reading failed, or why the last reading had nothing to count
	IsMissing bool      `json:"missing,omitempty"` // the service doesn't know the name
	Failed    time.Time `json:"failed,omitzero"`   // the first failure after the last reading; zero: there is none

	// After a failure that will last, the next attempt waits until Retry, or until a package with the source changes after Changed.
	Retry   time.Time `json:"retry,omitzero"`
	Changed time.Time `json:"changed,omitzero"`
}

// StatusVersion returns a number that changes with a status. It is zero if the status is empty.
func StatusVersion(view *catalog.View, id string) uint64 {
	if secret := view.SecretByName(nameOf(id, "status")); secret != nil {
		return secret.Version
	}
	return 0
}

// LoadStatus returns the status of a source or a service.
func LoadStatus(store *webapi.Store, view *catalog.View, id string) (s Status, err error) {
	err = store.LoadFrom(view, nameOf(id, "status"), &s)
	return s, err
}

// Save adds a status to a batch.
func (s Status) Save(b *webapi.Batch, id string) {
	if s == (Status{}) {
		b.Delete(nameOf(id, "status"))
	} else {
		b.Put(nameOf(id, "status"), s)
	}
}
