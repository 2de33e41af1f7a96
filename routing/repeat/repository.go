package repeat

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// poolInstallation is what a client has fetched from an apt or rpm repository for one command.
type poolInstallation struct {
	at    time.Time // time of the last request
	names []uint64  // hashes of the names of its packages

	// provisional is the event that counts so far, if its file is for all architectures. Otherwise, it is nil.
	provisional *event.Event
}

// Limits of what [Tracker] remembers about repositories.
const (
	maxPoolClients       = 2048
	maxPoolInstallations = 32  // concurrent installations per client
	maxPoolNames         = 256 // package names per installation
)

// FoldPooled counts the files of one installation, a program and its dependencies, as one download. kind is "apt" or "rpm", and
// name is the name of the package that e downloads. If a client fetches the same name again, it is taken for another machine at the
// same address.
//
// Clients may fetch dependencies first, which often contain only data and are built for all architectures (forAll). So the first
// file for a specific architecture counts instead. FoldPooled then returns the event that no longer counts, like
// [Tracker.FoldUpdate].
func (r *Tracker) FoldPooled(e *event.Event, kind, name string, forAll bool) (replaced *event.Event) {
	if !e.Countable || e.SourceID == [16]byte{} {
		return nil
	}
	key, hash := r.key(e, kind), maphash.String(r.seed, name)

	r.mu.Lock()
	defer r.mu.Unlock()

	recent, _ := r.pools.Get(key)
	recent = slices.DeleteFunc(recent, func(in *poolInstallation) bool { return e.Time.Sub(in.at).Abs() >= Window })
	i := slices.IndexFunc(recent, func(in *poolInstallation) bool {
		return len(in.names) < maxPoolNames && !slices.Contains(in.names, hash)
	})

	var in *poolInstallation
	switch {
	case i < 0:
		in = newPoolInstallation(e, kind, forAll)
		recent = append(slices.Delete(recent, 0, max(0, len(recent)+1-maxPoolInstallations)), in)
	case recent[i].provisional != nil && !forAll:
		in = recent[i]
		replaced, in.provisional = in.provisional, nil
		replaced.ID = event.NewID(e.Time)
		exclude(replaced, event.SamePull)
	default:
		in = recent[i]
		exclude(e, event.SamePull)
	}

	in.at, in.names = e.Time, append(in.names, hash)
	r.pools.Add(key, recent)
	return replaced
}

// newPoolInstallation returns the installation that begins with e. A file for all architectures gets a unique ID, by
// which its event can be replaced.
func newPoolInstallation(e *event.Event, kind string, forAll bool) *poolInstallation {
	if !forAll {
		return new(poolInstallation)
	}

	e.UniqueID = cmp.Or(e.UniqueID, kind+":"+event.FormatID(e.ID))
	return &poolInstallation{provisional: CloneEvent(e)}
}
