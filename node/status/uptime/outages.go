package uptime

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// These files share a directory with the daily uptime records. Their names don't end in .json, because every release reads such
// files as daily records.
const (
	// lastRanFile exists while the node is the only member of a cluster, and contains that cluster's ID. Its modification
	// time is when the node last ran: a node with a full disk still serves downloads, and setting a time needs no space.
	lastRanFile = "last-ran"

	outagesFile = "outages"
)

const (
	// settleTime is how long a machine may take after a start to correct its clock.
	settleTime = 10 * time.Minute

	maxOutages = 1000
)

// outage is the time from when a cluster's only member last ran until its next start.
type outage struct {
	report.Span
	Region  string `json:"region"`
	Cluster string `json:"cluster"`

	ofThisStart bool
}

// wholeMinutes returns the range of whole minutes in which the node didn't run at all. After a quick restart, the range is empty.
func (o outage) wholeMinutes() (from, to time.Time) {
	return o.From.Truncate(time.Minute).Add(time.Minute), o.To.Truncate(time.Minute)
}

// Outages records the periods in which this node was the only member of its cluster, and didn't run. No other node can observe
// these periods. It is safe for concurrent use.
//
// Only a start ends an outage. If the clock jumps forward while the node runs, or the machine sleeps, that is a gap.
type Outages struct {
	log    *Log
	region string
	clock  func() (wall time.Time, running time.Duration) // running doesn't follow steps of the wall clock

	mu      sync.Mutex // guards the rest
	list    []outage   // oldest first
	unsaved bool
	started time.Duration // running time at the first call of Note
	minute  time.Time     // of the last call of Note; zero before the first
	cluster string        // at that call
	alone   bool
}

// OpenOutages reads the outages of earlier runs from the directory of a log. If they can't be read, those periods appear as gaps
// in the uptime.
func OpenOutages(log *Log, region string) *Outages {
	opened := time.Now()
	o := &Outages{log: log, region: region}
	o.clock = func() (time.Time, time.Duration) {
		now := time.Now()
		return now.Round(0).UTC(), now.Sub(opened)
	}

	if err := durable.ReadJSON(o.path(outagesFile), &o.list); err != nil {
		log.logger.Warn("cannot read earlier outages; they are shown as gaps", "err", err)
		o.list = nil
	}
	return o
}

func (o *Outages) path(name string) string { return filepath.Join(o.log.dir, name) }

// Note records that the node runs in a cluster, and whether it is the only member. The first call ends an outage.
// It writes once a minute, but should be called every second, so that a crash after a clock step leaves no outdated time.
func (o *Outages) Note(clusterID string, alone bool) {
	o.mu.Lock()
	defer o.mu.Unlock()

	now, running := o.clock()
	minute := now.Truncate(time.Minute)
	if minute.Equal(o.minute) && alone == o.alone {
		return
	}

	isStart := o.minute.IsZero()
	o.minute, o.cluster, o.alone = minute, clusterID, alone
	if isStart {
		o.started = running
		o.addOutageUntil(now)
	}
	o.save()
}

// Close records when the node stops. A start that failed before it served anything doesn't interrupt an outage.
func (o *Outages) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()

	if !o.minute.IsZero() {
		o.save()
	}
}

// addOutageUntil adds the time since the node last ran, if that is known to be an outage. o.mu is held.
func (o *Outages) addOutageUntil(now time.Time) {
	lastRan, known := o.lastRan()
	if !known || !o.alone {
		return
	}

	found := outage{From: lastRan, To: now, Region: o.region, Cluster: o.cluster, ofThisStart: true}
	from, to := found.wholeMinutes()
	if !from.Before(to) {
		return
	}

	// If the log contains checks during the supposed outage, the node wasn't down: 0.6.0 or older ran meanwhile, or the clock
	// was behind in the last run. The first minute may have a check from just before a crash.
	if o.log.checkedBetween(from.Add(time.Minute), to) {
		return
	}

	o.list = append(o.list, found)
	o.list = o.list[max(0, len(o.list)-maxOutages):]
	o.unsaved = true
}

// lastRan returns when the node last ran as the only member of its present cluster. A restore begins a new cluster.
func (o *Outages) lastRan() (at time.Time, known bool) {
	cluster, err := os.ReadFile(o.path(lastRanFile))
	if err != nil || string(cluster) != o.cluster {
		return time.Time{}, false
	}

	info, err := os.Stat(o.path(lastRanFile))
	if err != nil {
		return time.Time{}, false
	}
	return info.ModTime().UTC(), true
}

// save writes the outages if they have changed, and then the present time. o.mu is held.
func (o *Outages) save() {
	// A machine may boot with a clock that is years behind, which must not delete its earlier outages.
	past := o.past()
	mayCut := o.isSettled() || len(past) == len(o.list)
	if mayCut && !slices.Equal(past, o.list) {
		o.list, o.unsaved = past, true
	}

	if o.unsaved {
		err := durable.WriteJSON(o.path(outagesFile), o.list)
		if err != nil {
			o.log.logger.Warn("cannot save an outage; trying again", "err", err)
		}
		o.unsaved = err != nil
	}

	if err := o.saveLastRan(); err != nil {
		o.log.logger.Warn("cannot record that the node runs; the status page may be wrong after its next start", "err", err)
	}
}

func (o *Outages) saveLastRan() error {
	path := o.path(lastRanFile)
	if !o.alone {
		return durable.Remove(path) // other members may keep serving, even if they are removed before this node's next start
	}

	if _, ok := o.lastRan(); !ok {
		if err := durable.WriteFile(path, []byte(o.cluster)); err != nil {
			return err
		}
	}

	now, _ := o.clock()
	if err := os.Chtimes(path, now, now); err != nil {
		return errors.Join(err, durable.Remove(path)) // an outdated time would become a false outage
	}
	return nil
}

func (o *Outages) isSettled() bool {
	_, running := o.clock()
	return running-o.started >= settleTime
}

// past returns the outages that are over. If an outage ends in the future, the clock was ahead when the node started, and has
// been set back. If the current start ended that outage, its end is corrected, which may shrink it to nothing. If an earlier
// start ended it, the outage is left out, because its real end is unknown. o.mu is held.
func (o *Outages) past() (list []outage) {
	now, running := o.clock()
	start := now.Add(o.started - running)

	for _, found := range o.list {
		endsLater := found.To.After(now)
		if endsLater && !found.ofThisStart {
			continue
		}
		if endsLater {
			found.To = timex.Latest(found.From, start)
		}
		list = append(list, found)
	}
	return list
}

// All returns the outages, oldest first.
func (o *Outages) All() (spans []report.Span) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, found := range o.past() {
		spans = append(spans, found.Span)
	}
	return spans
}

// Settled returns the outages that may be reported to operators, oldest first. A message can't be taken back, so Settled returns
// nil until the machine has had time to correct its clock. Outages from before a restore are left out, because the restored
// catalog may not know that they were already reported.
func (o *Outages) Settled() (spans []report.Span) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if !o.isSettled() {
		return nil
	}
	for _, found := range o.past() {
		if found.Cluster == o.cluster {
			spans = append(spans, found.Span)
		}
	}
	return spans
}

// Since returns the outages from a day on, like [Log.Since], as failed checks of the node's own gateway.
func (o *Outages) Since(day string) (records []Record) {
	o.mu.Lock()
	defer o.mu.Unlock()

	now, _ := o.clock()
	first, _ := time.Parse(layout, day) // zero if it is empty
	first = timex.Latest(first, now.Truncate(24*time.Hour).AddDate(0, 0, -Days))

	for _, found := range o.past() {
		from, to := found.wholeMinutes()
		from = timex.Latest(from, first)

		for at := from; at.Before(to); at = at.Add(time.Minute) {
			minute := at.Hour()*60 + at.Minute()
			if minute == 0 || at.Equal(from) {
				records = append(records, Record{Day: at.Format(layout), Region: found.Region, Own: true})
			}

			r := &records[len(records)-1]
			r.Seen.add(minute)
			r.Down.add(minute)
		}
	}
	return records
}
