package effects

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/filecheck"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// checkTimeout is how long a change waits for its new destinations. It leaves some of the promised three seconds for the rest.
const checkTimeout = 2750 * time.Millisecond

// DestinationCheck tries the new destinations of one request. It runs once, even if the request has to plan its change again.
type DestinationCheck struct {
	tester *filecheck.Tester // nil if the check has run, or if files aren't checked
	found  List

	// Unlock, if set, is called before [Of] waits for other hosts or for the statistics, and the function that it returns afterwards.
	// A caller that holds a lock can thus keep one slow host from delaying the changes of others.
	Unlock func() (lock func())

	mu   sync.Mutex // guards lock
	lock func()     // set while the caller's lock is released
}

// unlock releases the caller's lock, unless it is released. d may be nil.
func (d *DestinationCheck) unlock() {
	if d == nil || d.Unlock == nil {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.lock == nil {
		d.lock = d.Unlock()
	}
}

// relock takes the caller's lock again, if it was released. All calls of unlock must have returned.
func (d *DestinationCheck) relock() {
	if d != nil && d.lock != nil {
		d.lock()
		d.lock = nil
	}
}

// NewDestinationCheck returns the check for one request. It finds nothing if tester is nil.
func NewDestinationCheck(tester *filecheck.Tester) *DestinationCheck {
	return &DestinationCheck{tester: tester}
}

// destinations returns an effect for each package whose new destination fails its check, or couldn't be tried.
func (c Change) destinations(ctx context.Context, preview func() (*catalog.View, []catalog.Change)) List {
	if c.Destinations == nil || c.Table == nil {
		return nil
	}
	if c.Destinations.tester == nil {
		return c.Destinations.found
	}
	moved := c.movedPackages()
	if len(moved) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	view, changes := preview()
	after := c.Table.Update(view, changes)

	var moves []filecheck.Move
	for _, id := range moved {
		if view.Package(id) != nil {
			moves = append(moves, filecheck.Move{PackageID: id, Before: c.Table, After: after})
		}
	}

	c.Destinations.unlock()
	var broken, untried List
	for i, outcome := range c.Destinations.tester.Try(ctx, moves) {
		p := view.Package(moves[i].PackageID)
		switch {
		case len(outcome.Broken) > 0:
			// Which files are tried may differ on the next attempt, so a confirmation applies to the destinations.
			gist := p.ID + " " + filecheck.Destinations(p)
			broken = append(broken, Effect{Kind: BrokenDownloads, Text: brokenText(p, outcome.Broken), needsConfirmation: true, gist: gist})
		case !outcome.IsComplete():
			untried = append(untried, Effect{Kind: UntriedDestination, Text: untriedText(p, outcome)})
		}
	}

	c.Destinations.tester, c.Destinations.found = nil, append(broken, untried...)
	return c.Destinations.found
}

// movedPackages returns the IDs of the existing packages whose downloads the change may send elsewhere: by a new destination, or by
// a new route of another package.
func (c Change) movedPackages() (ids []string) {
	seen := map[string]bool{} // a transfer has two operations for the same package
	add := func(id string) {
		if !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	}

	for i := range c.Command.Ops {
		p := c.Command.Ops[i].Package
		if p == nil {
			continue
		}

		was := c.Before.Package(p.ID)
		if was != nil && filecheck.Destinations(was) != filecheck.Destinations(p) {
			add(p.ID)
		}
		for _, id := range c.Table.Displaced(was, p) {
			if maySee(c.Before, c.Caller, c.Before.Package(id)) {
				add(id)
			}
		}
	}
	return ids
}

// brokenText names no URL of a destination, because that may contain a secret.
func brokenText(p *catalog.Package, broken []filecheck.Broken) string {
	var causes []string
	names := map[string][]string{}
	for _, b := range broken {
		cause := filecheck.Cause(b.Host, b.Status)
		if names[cause] == nil {
			causes = append(causes, cause)
		}
		names[cause] = append(names[cause], filecheck.NameOf(p, b.Path, b.Platform))
	}

	for i, cause := range causes {
		causes[i] = cause + " " + strings.Join(names[cause], ", ")
	}
	return fmt.Sprintf("%s/%s: downloads fail at the new destination, although the old one serves them: %s; "+
		"correct the destination, or copy what is missing there", p.Owner, p.Name, strings.Join(causes, "; "))
}

func untriedText(p *catalog.Package, outcome filecheck.Outcome) string {
	reason := outcome.Silent + " is unreachable or gave no usable answer in time"
	if outcome.NoHistory {
		reason = "the statistics gave no answer in time"
	}
	return fmt.Sprintf("%s/%s: the new destination couldn't be tried, because %s; try a download yourself", p.Owner, p.Name, reason)
}
