// Package geo looks up an address in network databases: its location, its network, and the
// network's owner. It reads files in the MaxMind DB format
// (https://maxmind.github.io/MaxMind-DB/) with the common structures: MaxMind's own (nested),
// GeoIP2-ISP, IPinfo, DB-IP and ip-location-db (flat).
//
// Addresses are only used as arguments: none is stored, logged, counted or included in an
// error.
package geo

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
)

// MaxAge is the age after which a database is stale, because address blocks change owners.
const MaxAge = 60 * 24 * time.Hour

// checkEvery is how often files are checked for changes.
const checkEvery = 3 * time.Second

// Result contains the data found for an address. Zero values are unknown.
type Result struct {
	Country   string // ISO 3166-1 alpha-2, or XK
	State     string
	City      string
	Latitude  float64 // degrees; both zero: unknown
	Longitude float64

	ASN          uint32
	Organization string // the organization that uses the network, or else the one that announces it
	Customer     bool   // Organization uses the network, but doesn't announce it
	Domain       string // the organization's domain
	IsProvider   bool   // the database names Organization as the internet provider too, or gives it the network's domain
	UserType     string // as the database writes it: "hosting", "residential", …
}

// add fills unknown fields from another result.
func (r *Result) add(o *Result) {
	r.Country = cmp.Or(r.Country, o.Country)
	hasPlaceName := r.State != "" || r.City != ""
	hasCoordinates := r.Latitude != 0 || r.Longitude != 0
	if !hasPlaceName && !hasCoordinates && r.Country == o.Country {
		r.State, r.City, r.Latitude, r.Longitude = o.State, o.City, o.Latitude, o.Longitude
	}
	// Number, name, domain and type belong together: two databases may describe different networks.
	if r.ASN == 0 && r.Organization == "" && r.UserType == "" {
		r.takeNetwork(o)
	}
}

func (r *Result) takeNetwork(o *Result) {
	r.ASN, r.Organization, r.Customer, r.Domain, r.UserType = o.ASN, o.Organization, o.Customer, o.Domain, o.UserType
	r.IsProvider = o.IsProvider
}

// Options name the files. Either may be empty, and both may be the same. A missing file is read once
// it exists.
type Options struct {
	Country string // path of the database for countries
	ASN     string // path of the database for networks

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics
}

// Databases are the open files. It is safe for concurrent use.
type Databases struct {
	files []*file // the file for countries, then the file for networks if it is a different file
	log   *slog.Logger
}

// Open reads the files. If one can't be read, it logs the error, and [Databases.Status] returns it:
// downloads don't need these files.
func Open(o Options) *Databases {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	set := metric.NewSet("geo")
	failures := set.Counter("lookup_failures_total", "Lookups that failed because the network database is damaged.")
	set.MustRegister(o.Registerer)
	d := &Databases{log: o.Logger.With("component", "geo")}
	for _, path := range slices.Compact([]string{o.Country, o.ASN}) {
		if path != "" {
			d.files = append(d.files, &file{path: path, failures: failures})
		}
	}
	d.check()
	return d
}

// Lookup returns the data for the address. It takes less than a microsecond and doesn't allocate if
// the record is cached.
func (d *Databases) Lookup(addr netip.Addr) (r Result) {
	if !addr.IsValid() {
		return r
	}
	for i, f := range d.files {
		found := f.lookup(addr)
		if found == nil {
			continue
		}
		if i > 0 && (found.ASN != 0 || found.UserType != "") { // the file for networks takes precedence
			r.takeNetwork(found)
		}
		r.add(found)
	}
	return r
}

func (f *file) lookup(addr netip.Addr) *Result {
	db := f.database()
	if db == nil {
		return nil
	}
	r, err := db.lookup(addr)
	if err != nil {
		f.failures.Inc()
	}
	return r
}

func (f *file) database() *database {
	if s := f.state.Load(); s != nil {
		return s.db
	}
	return nil
}

// lookup returns nil for an unknown address. The result is shared and must not be changed.
func (db *database) lookup(addr netip.Addr) (*Result, error) {
	addr = addr.Unmap()
	if addr.Is6() && db.reader.Metadata.IPVersion == 4 {
		return nil, nil
	}
	found := db.reader.Lookup(addr)
	if !found.Found() {
		return nil, found.Err()
	}
	offset := found.Offset()
	slot := &db.cache[(offset*0x9E3779B1)>>7%uintptr(len(db.cache))]
	if r := slot.Load(); r != nil && r.offset == offset {
		return &r.result, nil
	}
	result, err := decode(found)
	if err != nil {
		return nil, err
	}
	r := &record{offset, result}
	slot.Store(r)
	return &r.result, nil
}

// Database is the state of one file.
type Database struct {
	File   string    `json:"file"`
	Type   string    `json:"type"`  // as named by its provider; empty if none is in use
	Built  time.Time `json:"built"` // according to its provider
	Stale  bool      `json:"stale"` // built more than MaxAge ago
	Error  string    `json:"error,omitempty"`
	Credit *Credit   `json:"credit,omitempty"` // attribution that the provider requires
}

// Status returns the state of each file that is in use or has failed to load.
func (d *Databases) Status() []Database {
	var out []Database
	for _, f := range d.files {
		if s := f.status(time.Now()); s != (Database{File: f.path}) {
			out = append(out, s)
		}
	}
	return out
}

// Missing returns the paths of the files that no database could be read from.
func (d *Databases) Missing() []string {
	var out []string
	for _, f := range d.files {
		if f.database() == nil {
			out = append(out, f.path)
		}
	}
	return out
}

// Credits returns the attributions to show with results, without duplicates.
func (d *Databases) Credits() []Credit {
	var out []Credit
	for _, s := range d.Status() {
		if s.Credit != nil && !slices.Contains(out, *s.Credit) {
			out = append(out, *s.Credit)
		}
	}
	return out
}

// Serve reads files that change, until ctx ends. If a new file can't be read, the previous version
// stays in use.
func (d *Databases) Serve(ctx context.Context) error {
	for range loop.Every(ctx, checkEvery) {
		d.check()
	}
	return ctx.Err()
}

func (d *Databases) check() {
	for _, f := range d.files {
		changed, err := f.load()
		if !changed {
			continue
		}
		if err != nil {
			d.log.Error("cannot load the network database; keeping the previous one, if any", "file", f.path, "err", err)
			continue
		}
		s := f.status(time.Now())
		d.log.Info("network database loaded", "file", s.File, "type", s.Type, "built", s.Built)
		if s.Stale {
			d.log.Warn("network database is outdated; run `tallygate geo update`", "file", s.File, "warning", s.Warning())
		}
	}
}

// Warning returns a problem with the database that an operator should know, or nil.
func (s Database) Warning() error {
	switch {
	case s.Error != "":
		return fmt.Errorf("cannot load the network database %s: %s", s.File, s.Error)
	case s.Stale:
		cause := fmt.Errorf("the network database %s is from %s, so countries and networks become inaccurate", s.File, s.Built.Format(time.DateOnly))
		return remedy.Add(cause, "run `tallygate geo update`")
	}
	return nil
}
