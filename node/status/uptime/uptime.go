// Package uptime records in which minutes of the last 90 days the gateways of a region
// responded to this node, and combines the records of all nodes.
//
// A node's record of its own gateway is ignored if others have checked it. Minutes in which no
// node checked are gaps, not uptime. The exception is a cluster's only member, which was down
// while it didn't run: see [Outages].
package uptime

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// Days is the number of days that are kept and shown.
const Days = 90

// layout of a day, in records and names of files.
const layout = time.DateOnly

// Record has one node's observations of a region on one day.
type Record struct {
	Day    string  `json:"day"` // 2006-01-02, UTC
	Region string  `json:"region"`
	Own    bool    `json:"own,omitempty"` // only the node's own gateway was asked
	Seen   Minutes `json:"seen"`          // minutes with at least one check
	Down   Minutes `json:"down"`          // minutes in which a check found no responding gateway
}

type key struct {
	day, region string
	own         bool
}

// Log has this node's observations. It is safe for concurrent use.
type Log struct {
	dir    string
	logger *slog.Logger

	mu      sync.Mutex // guards the rest
	records map[key]*Record
	minute  time.Time // the current minute
}

// Open reads the observations of earlier runs from a directory, which it creates if needed. Days that can't be read are
// logged and become gaps.
func Open(dir string, logger *slog.Logger) (*Log, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	l := &Log{dir: dir, logger: logger, records: map[key]*Record{}}
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		var day []Record
		if err := durable.ReadJSON(file, &day); err != nil {
			logger.Warn("cannot read the uptime of a day; it is shown as a gap", "err", err)
			continue
		}
		for _, r := range day {
			l.records[key{r.Day, r.Region, r.Own}] = &r
		}
	}
	return l, nil
}

// Look is the result of one round of probes for a region.
type Look struct {
	Region string
	Own    bool // only this node's own gateway was asked
	Up     bool // at least one gateway responded
}

// Record adds the results of a round of probes. It saves the current day once a minute.
func (l *Log) Record(now time.Time, looks []Look) {
	now = now.UTC()
	day, minute := now.Format(layout), now.Hour()*60+now.Minute()
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, look := range looks {
		k := key{day, look.Region, look.Own}
		r := l.records[k]
		if r == nil {
			r = &Record{Day: day, Region: look.Region, Own: look.Own}
			l.records[k] = r
		}
		r.Seen.add(minute)
		if !look.Up {
			r.Down.add(minute)
		}
	}
	if started := now.Truncate(time.Minute); !started.Equal(l.minute) {
		if !l.minute.IsZero() {
			l.save(l.minute.Format(layout))
		}
		l.minute = started
		l.expire(now)
	}
}

// Save writes the current day. Call it before the process ends.
func (l *Log) Save() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.minute.IsZero() {
		l.save(l.minute.Format(layout))
	}
}

// save writes a day atomically. l.mu is held. The file isn't synced, because losing a minute only causes a gap.
func (l *Log) save(day string) {
	data, err := json.Marshal(l.since(day, day))
	if err == nil {
		err = durable.Replace(l.path(day), data, false)
	}
	if err != nil {
		l.logger.Warn("cannot save uptime", "err", err)
	}
}

func (l *Log) path(day string) string { return filepath.Join(l.dir, day+".json") }

// expire deletes days that are no longer shown. l.mu is held.
func (l *Log) expire(now time.Time) {
	oldest := now.AddDate(0, 0, -Days).Format(layout)
	for k := range l.records {
		if k.day >= oldest {
			continue
		}
		delete(l.records, k)
		if err := os.Remove(l.path(k.day)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			l.logger.Warn("cannot delete the uptime of an old day", "err", err)
		}
	}
}

// Since returns this node's observations from a day on ("2006-01-02"; all if empty).
func (l *Log) Since(day string) []Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since(day, "9999")
}

func (l *Log) since(from, to string) []Record {
	records := []Record{}
	for _, k := range slices.SortedFunc(maps.Keys(l.records), key.compare) {
		if k.day >= from && k.day <= to {
			records = append(records, *l.records[k])
		}
	}
	return records
}

// checkedBetween reports whether this node checked any gateway in the minutes of [from, to).
func (l *Log) checkedBetween(from, to time.Time) bool {
	for _, r := range l.Since(from.Format(layout)) {
		day, _ := time.Parse(layout, r.Day) // an invalid day becomes the zero time, which is outside the range
		for minute := range 24 * 60 {
			at := day.Add(time.Duration(minute) * time.Minute)
			if r.Seen.has(minute) && !at.Before(from) && at.Before(to) {
				return true
			}
		}
	}
	return false
}

// Minutes is a set of minutes of a day in UTC, with a word for each hour and a bit for each minute.
type Minutes [24]uint64

func (m *Minutes) add(minute int)      { m[minute/60] |= 1 << (minute % 60) }
func (m *Minutes) has(minute int) bool { return m[minute/60]&(1<<(minute%60)) != 0 }

func (k key) compare(other key) int {
	own := func(k key) int {
		if k.own {
			return 1
		}
		return 0
	}
	return cmp.Or(cmp.Compare(k.day, other.day), cmp.Compare(k.region, other.region), cmp.Compare(own(k), own(other)))
}

// Region has the uptime of a region's gateways by day.
type Region struct {
	Name string
	Days []Day // as many as Days, the current one last
}

// Day is a day in minutes. Minutes that are not included are gaps, in which no node checked.
type Day struct {
	Date     time.Time // its beginning, UTC
	Up, Down int
}

// Merge combines the observations of several nodes, by region. A minute counts as down if most
// nodes observed that, so that a node without a connection to the others is outvoted. A node's
// observations of its own gateway are only used if no other node checked.
func Merge(now time.Time, seen ...[]Record) []Region {
	groups := map[key][]Record{}
	names := map[string]bool{}
	for _, records := range seen {
		for _, r := range records {
			k := key{r.Day, r.Region, r.Own}
			groups[k] = append(groups[k], r)
			names[r.Region] = true
		}
	}
	today := now.UTC().Truncate(24 * time.Hour)
	var regions []Region
	for name := range names {
		region := Region{Name: name}
		for i := range Days {
			date := today.AddDate(0, 0, i+1-Days)
			day := date.Format(layout)
			up, down := countMinutes(groups[key{day, name, false}], groups[key{day, name, true}])
			region.Days = append(region.Days, Day{Date: date, Up: up, Down: down})
		}
		regions = append(regions, region)
	}
	slices.SortFunc(regions, func(a, b Region) int { return cmp.Compare(a.Name, b.Name) })
	return regions
}

// countMinutes returns how many minutes of a day a region was up and down. Nodes' checks of their own gateways (own) count only
// in minutes without checks by other nodes (others).
func countMinutes(others, own []Record) (up, down int) {
	for minute := range 24 * 60 {
		for _, witnesses := range [][]Record{others, own} {
			looked, against := 0, 0
			for i := range witnesses {
				if witnesses[i].Seen.has(minute) {
					looked++
				}
				if witnesses[i].Down.has(minute) {
					against++
				}
			}
			if looked == 0 {
				continue
			}
			if 2*against > looked {
				down++
			} else {
				up++
			}
			break
		}
	}
	return up, down
}

// Renew replaces a node's observations from a given day on by new ones. Days that are no longer
// shown are deleted.
func Renew(before, told []Record, since string) []Record {
	oldest := time.Now().UTC().AddDate(0, 0, -Days).Format(layout)
	kept := slices.DeleteFunc(slices.Clone(before), func(r Record) bool { return r.Day >= since || r.Day < oldest })
	return append(kept, told...)
}
