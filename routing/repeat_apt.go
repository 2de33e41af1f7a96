package routing

import (
	"cmp"
	"hash/maphash"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// aptInstallation is what a client has fetched from an apt repository for one command.
type aptInstallation struct {
	at    time.Time // of the last request
	names []uint64  // hashes of the names of Debian packages

	// provisional is the event that counts, while that is of a file for all architectures.
	provisional *event.Event
}

// Limits of what [repeats] remembers about apt.
const (
	maxAptClients       = 2048
	maxAptInstallations = 32  // of a client at once
	maxAptNames         = 256 // of an installation
)

// foldApt makes the .deb files of one installation one download: a program and the packages that it depends on. name
// is that of e's Debian package. If a client fetches a name again, that is another machine at its address.
//
// apt fetches dependencies first, and these often have only data, for all architectures. So the first file for one
// architecture counts instead. foldApt then returns the event that no longer counts, like [repeats.foldUpdate].
func (r *repeats) foldApt(e *event.Event, name string, forAll bool) (replaced *event.Event) {
	if !e.Countable || e.SourceID == [16]byte{} {
		return nil
	}
	key, hash := r.key(e, "apt"), maphash.String(r.seed, name)

	r.mu.Lock()
	defer r.mu.Unlock()

	recent, _ := r.apt.Get(key)
	recent = slices.DeleteFunc(recent, func(in *aptInstallation) bool { return e.Time.Sub(in.at).Abs() >= repeatTime })
	i := slices.IndexFunc(recent, func(in *aptInstallation) bool { return len(in.names) < maxAptNames && !slices.Contains(in.names, hash) })

	var in *aptInstallation
	switch {
	case i < 0:
		in = newAptInstallation(e, forAll)
		recent = append(slices.Delete(recent, 0, max(0, len(recent)+1-maxAptInstallations)), in)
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
	r.apt.Add(key, recent)
	return replaced
}

// newAptInstallation returns the installation that begins with e. A file for all architectures gets a unique ID, by
// which its event can be replaced.
func newAptInstallation(e *event.Event, forAll bool) *aptInstallation {
	if !forAll {
		return new(aptInstallation)
	}

	e.UniqueID = cmp.Or(e.UniqueID, "apt:"+event.FormatID(e.ID))
	kept := *e
	kept.Variables = slices.Clone(e.Variables)
	return &aptInstallation{provisional: &kept}
}
