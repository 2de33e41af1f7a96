// Package analytics records served requests and provides statistics. It connects the recorder,
// spool, ingest, store, reports and SQL.
package analytics

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/enrich"
	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/imagetags"
	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/recorder"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/analytics/store/clock"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Options configure how a node records events and answers queries.
type Options struct {
	// Dir is the node's data directory. The spool, store and salts have subdirectories.
	Dir string

	NodeID   string // stable for the life of the node; also names the node's event stream
	NodeName string // written into events; default: NodeID
	Region   string

	// Store is whether the node stores events and answers queries (--analytics). Otherwise, it only
	// records events and keeps them in the spool.
	Store bool

	// SpoolSync is --spool-sync: "always" (the default), or the time between syncs of the spool, such
	// as "10s". Only with "always" does an acknowledged event survive a power failure.
	SpoolSync string

	// SpoolBytes limits the size of the spool, and MinFree is the disk space that it leaves free.
	// For the defaults, see [spool.Options].
	SpoolBytes int64
	MinFree    int64
	// StoreMemory is DuckDB's memory limit in bytes; default 1 GiB.
	StoreMemory int64

	// Retention is how long events are kept. Daily totals are always kept.
	// MonthsInDatabase is the number of full months, besides the current one, that stay in the
	// database before they move to month files. Zero means 2; negative means all.
	Retention        retention.Settings
	MonthsInDatabase int
	Archive          Archive

	// Country and ASN are network databases in any format that [geo] supports. Either file may be omitted, and both may be the
	// same file. A database with a URL is updated automatically.
	Country, ASN geo.Origin
	GeoUpdate    func() bool // see [geo.Updater.Free]

	Logger     *slog.Logger          // nil: discarded
	Registerer prometheus.Registerer // nil: no metrics

	// NATSURL is the URL of external JetStream servers to use instead of the embedded one.
	// NATSCredentials is the path of their credentials file, and NATSReplicas the number of servers
	// that store each stream; default 1.
	NATSURL         string
	NATSCredentials string
	NATSReplicas    int
	// NATSCertificate and NATSKey are the paths of a client certificate for the external servers. They may be empty.
	NATSCertificate, NATSKey string

	// Cluster connects to the other nodes. It is nil for a single node.
	Cluster *Cluster

	// Fault is called at named steps, such as "recorder append", for tests that make them panic or
	// stall. It may be nil.
	Fault func(step string)

	PublicCounts sql.PublicCounts // fills the views of public counts; nil: they are empty
}

// Analytics records a node's events and answers queries.
type Analytics struct {
	recorder *recorder.Recorder
	spool    *spool.Spool
	clock    *clock.Guard
	salts    *enrich.Salts
	enricher *enrich.Enricher
	geo      *geo.Databases
	updater  *geo.Updater

	manager  *peers.Manager
	services []suture.Service // services besides the spool, the recorder, the salts and the manager
	feed     ingest.Feed

	// store is nil if the node has none. Then reports, sql and exports ask another node, or return
	// errors.
	store    *store.Store
	database string // the store's [archive.DatabaseID]
	archiver archiver
	triggers *archiveTriggers // nil without a store
	reports  *report.Client
	sql      peers.Statements
	exports  peers.Exports
	lookup   lookup.Store // nil: no store, and no other nodes

	retention        *retention.Keeper // nil: no store
	retentionSetting *time.Duration

	unusedStore bool // the node runs with --no-analytics, but still has a database from earlier

	self     string
	peers    peers.Peers // nil: no other nodes
	caller   peers.Caller
	catchUp  *peers.CatchUp // nil: no store, or no other nodes
	expired  *peers.Expired // the days that other nodes have deleted; nil without a cluster
	handlers map[string]http.Handler
}

// Open opens the spool and the store. The caller must then run [Analytics.Services] under a supervisor. A full disk or a damaged
// spool is reported by [Analytics.Ready] instead of here, because downloads continue without analytics.
func Open(o Options) (_ *Analytics, err error) {
	o.NodeName = cmp.Or(o.NodeName, o.NodeID)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	fault := func(part string) func(string) {
		if o.Fault == nil {
			return nil
		}
		return func(step string) { o.Fault(part + " " + step) }
	}
	sync, err := spool.ParseSync(o.SpoolSync)
	if err != nil {
		return nil, err
	}
	a := &Analytics{self: o.NodeID, retentionSetting: o.Retention.Node}
	defer func() {
		if err != nil {
			err = errors.Join(err, a.Close(context.Background()))
		}
	}()
	c := cmp.Or(o.Cluster, &Cluster{})
	storeDir := filepath.Join(o.Dir, "analytics")
	a.clock = clock.Open(clock.Options{File: filepath.Join(o.Dir, "clock.json"), Last: lastWrite(storeDir), Ahead: c.ClockAhead, Logger: o.Logger})
	a.services = append(a.services, service{"clock", a.clock.Serve})
	if a.salts, err = enrich.OpenSalts(filepath.Join(o.Dir, "salts"), o.Logger, a.clock.Time); err != nil {
		return nil, err
	}
	a.geo = geo.Open(geo.Options{Country: o.Country.File, ASN: o.ASN.File, Logger: o.Logger, Registerer: o.Registerer})
	a.updater = geo.NewUpdater(o.Logger, a.geo, o.Country, o.ASN)
	a.updater.Free = o.GeoUpdate
	a.services = append(a.services, service{"geo", a.geo.Serve}, service{"geo update", a.updater.Serve})
	a.enricher = enrich.New(a.salts, a.geo)
	a.spool, err = spool.Open(spool.Options{
		Dir: filepath.Join(o.Dir, "spool"), Node: o.NodeID, MaxBytes: o.SpoolBytes, MinFree: o.MinFree, Sync: sync, Clock: a.clock.Time,
		URL: o.NATSURL, Credentials: o.NATSCredentials, Certificate: o.NATSCertificate, Key: o.NATSKey, Replicas: o.NATSReplicas,
		Listen: c.NATSListen, TLS: c.ServerTLS, Identify: c.Identify,
		Logger: o.Logger, Registerer: o.Registerer, Fault: fault("spool"),
	})
	if err != nil {
		return nil, err
	}
	a.recorder = recorder.New(recorder.Options{
		Spool: a.spool, Node: o.NodeName, Region: o.Region, AllUpgraded: c.AllUpgraded, Erase: a.enricher.Erase,
		Logger: o.Logger, Registerer: o.Registerer, Fault: fault("recorder"),
	})
	managed := peers.Options{
		Self: o.NodeID, Peers: c.Peers, Owner: a.spool, Shared: o.NATSURL != "", TLS: c.ClientTLS,
		Logger: o.Logger, Fault: fault("ingest"),
	}
	a.peers, a.caller, a.handlers = c.Peers, c.Caller, map[string]http.Handler{}
	if o.Cluster != nil {
		a.shareSalts(&o)
	}
	if !o.Store {
		_, err := os.Stat(filepath.Join(storeDir, store.DatabaseFile))
		a.unusedStore = err == nil
		a.manager = peers.NewManager(managed)
		a.reports, a.sql = report.New(nil), sql.New(sql.Options{})
		a.exports = exports.New(exports.Options{})
		if o.Cluster != nil {
			a.askOthers(&o, nil)
		}
		return a, nil
	}
	database, err := archive.DatabaseID(storeDir, store.DatabaseFile)
	if err != nil {
		return nil, err
	}
	a.database = database
	a.retention = a.openRetention(&o, storeDir)
	managed.Retention = a.retention
	var storeFault func(step string) error
	if o.Fault != nil {
		storeFault = func(step string) error { o.Fault("store " + step); return nil }
	}
	a.triggers = newArchiveTriggers()
	a.store, err = store.Open(store.Options{
		Dir: storeDir, ID: database, MemoryLimit: o.StoreMemory,
		CurrentRetention: a.retention.InForce, HasArchive: o.Archive.mayExist(), MonthsInDatabase: o.MonthsInDatabase, MinFree: o.MinFree, Clock: a.clock.Time,
		Logger: o.Logger, Registerer: o.Registerer,
		Clustered: func() bool { return a.peers != nil && peers.HasOthers(a.peers.Nodes(), a.self) },
		OnImport:  a.triggers.noteImport,
		Fault:     storeFault,
	})
	if err != nil {
		return nil, err
	}
	writer := ingest.NewWriter(a.store, o.Logger)
	a.services = append(a.services, service{"store", a.store.Serve}, service{"ingest writer", writer.Serve})
	managed.Store, managed.Feed, managed.Metrics = writer, &a.feed, ingest.NewMetrics(o.Registerer)
	if managed.Gaps, err = peers.OpenGaps(filepath.Join(storeDir, peers.GapsFile)); err != nil {
		return nil, err
	}
	a.manager = peers.NewManager(managed)
	if err := a.openArchive(&o, storeDir, database); err != nil {
		return nil, err
	}
	a.reports, a.lookup = report.New(a.store), a.store
	a.exports = exports.New(exports.Options{Store: a.store, Dir: a.store.ExportDir()})
	a.sql = sql.New(sql.Options{Store: a.store, Dir: a.store.ExportDir(), PublicCounts: o.PublicCounts, Registerer: o.Registerer})
	if o.Cluster != nil {
		a.joinStores(&o, managed.Gaps)
	}
	return a, nil
}

// lastWrite returns when the database in dir was last written to, or the zero time. If a node has no clock.json yet, this time
// shows when the node last ran.
func lastWrite(dir string) (last time.Time) {
	for _, name := range []string{store.DatabaseFile, store.DatabaseFile + ".wal"} {
		if st, err := os.Stat(filepath.Join(dir, name)); err == nil && st.ModTime().After(last) {
			last = st.ModTime()
		}
	}
	return last
}

// Recorder records served requests. It is a routing.Recorder.
func (a *Analytics) Recorder() *recorder.Recorder { return a.recorder }

// ImageTags returns the store in which looked-up image tags are saved, or nil if this node has no store.
func (a *Analytics) ImageTags() imagetags.Store {
	if a.store == nil {
		return nil
	}
	return a.store
}

// Salts returns the salts of this month and, once known, the next, for a backup.
func (a *Analytics) Salts() map[string][]byte { return a.salts.Backup() }

// flushTimeout is how long a backup waits for this node's newest events to reach the spool.
const flushTimeout = 10 * time.Second

// OpenCopy returns a copy of this node's store, or of another analytics node's store, for a backup. The copy should contain all
// events acknowledged so far and, if an earlier backup is given, all events of that backup. If the copy is incomplete, its
// Shortfall describes what is missing. The caller must close the copy.
func (a *Analytics) OpenCopy(ctx context.Context, earlier *status.EarlierBackup) (*peers.Copy, error) {
	if a.peers == nil {
		return nil, peers.ErrNoStore
	}

	flushing, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	_ = a.recorder.Flush(flushing) // events that can't be flushed were never acknowledged

	return a.manager.BeginBackup(ctx, a.catchUp, a.caller).OpenCopy(ctx, earlier)
}

// Enricher adds data derived from the source of a request. It is a routing.Enricher.
func (a *Analytics) Enricher() *enrich.Enricher { return a.enricher }

// Networks returns the open network databases, with their age and attribution.
func (a *Analytics) Networks() *geo.Databases { return a.geo }

// NetworksUpdater downloads network databases.
func (a *Analytics) NetworksUpdater() *geo.Updater { return a.updater }

// Reports returns statistics. If this node has no working store, it asks the nearest node that has
// one. Without other nodes, it returns report.ErrDisabled.
func (a *Analytics) Reports() *report.Client { return a.reports }

// SQL runs statements on the store that answers [Analytics.Reports]. Without a store or a cluster, they fail with sql.ErrDisabled.
func (a *Analytics) SQL() peers.Statements { return a.sql }

// Exports writes exports from the store that answers [Analytics.Reports]. Without a store or a cluster, they fail with
// exports.ErrDisabled.
func (a *Analytics) Exports() peers.Exports { return a.exports }

// DatabaseID returns the [archive.DatabaseID] of the node's store, or "" if it has none.
func (a *Analytics) DatabaseID() string { return a.database }

// Subscribe returns events as they are stored, about a second after their requests. A reader that
// doesn't keep up misses events. The channel is closed by cancel, which may be called more than
// once, or when the node stops.
func (a *Analytics) Subscribe() (events <-chan report.Latest, cancel func()) {
	return a.feed.Subscribe()
}

// Expired reports whether new events with the given time are dropped, because they are older than the
// retention. A node without a readable store asks another one.
func (a *Analytics) Expired(t time.Time) bool {
	hasReadableStore := a.store != nil && a.store.Err() == nil
	if hasReadableStore || a.expired == nil {
		return a.store != nil && a.store.Expired(t)
	}
	return a.expired.Contains(t)
}

// Identify passes a new state of the catalog to this node's enricher, store and archive, with the changes since the
// previous one. If changes is nil, everything may have changed.
func (a *Analytics) Identify(view *catalog.View, changes []catalog.Change) {
	if a.store != nil {
		a.store.Identify(view, changes)
		a.triggers.noteCatalog(view) // before catalogChanged, so that a newly configured archive needs only one round
		a.archiver.catalogChanged()
	}
	if changes != nil && !slices.ContainsFunc(changes, corrections.Concerns) {
		return
	}

	rules := corrections.New(view)
	a.enricher.SetRules(rules)
	if a.store != nil {
		a.store.SetRules(rules)
	}
}

// EndFeed permanently ends all subscriptions. Otherwise, draining a listener would wait for the subscribers' requests.
func (a *Analytics) EndFeed() { a.feed.Close() }

// reportedStallTimeout is how long [Analytics.Reported] waits without progress.
const reportedStallTimeout = time.Minute

// Reported waits until reports include all events that this node has recorded by now. The progress callback receives the number
// of spool messages stored so far and the total; each message is a batch of events. Reported returns false if ctx ends or nothing
// more is stored, for example because no analytics node is available.
func (a *Analytics) Reported(ctx context.Context, progress func(done, total uint64)) bool {
	target, first := a.spool.Status().Last, a.reported()
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	for stored, since := first, time.Now(); stored < target; {
		select {
		case <-ctx.Done():
			return false
		case <-ticker.C:
		}
		if now := a.reported(); now != stored {
			stored, since, first = now, time.Now(), min(first, now)
			progress(min(stored, target)-first, target-first)
		} else if time.Since(since) > reportedStallTimeout {
			return false
		}
	}
	return true
}

// reported returns the sequence of the last message in this node's stream that reports include. That is the position of this
// node's store or, without a store, the furthest position of any analytics node.
func (a *Analytics) reported() (sequence uint64) {
	for _, r := range a.spool.Status().Readers {
		if a.store != nil && r.Node == a.self {
			return r.Stored
		}
		sequence = max(sequence, r.Stored)
	}
	return sequence
}

// Services returns the services for a supervisor that restarts them. Their names are from
// fmt.Stringer. Unless this list says otherwise, an actor is driven by a timer:
//
//   - spool owns the NATS server and whether the disk accepts events. It hears of failed appends, and checks both after a restart.
//   - recorder owns the batch that is being written, and the events of image indexes that wait for their platform. It receives the
//     events of requests, and drops and counts them when its queue is full. After a restart, it writes the batch again under its
//     ID, up to three times.
//   - salts owns this month's salt, and clock whether the clock can be trusted.
//   - geo and geo update own the network databases, which stay loaded over a restart.
//   - peers owns the supervisor "streams", with a reader for each node. Each reader continues from its stored position.
//   - catch-up copies other nodes' databases, and checks again what is missing after a restart.
//   - ingest writer owns the store's transactions. Readers wait for its mailbox, and repeat what wasn't confirmed.
//   - store owns daily totals, month files and their verification, retention and corrections. It receives new rules from the
//     catalog, and continues from the database.
//   - archive setting follows the catalog to know which archive this node writes. ship owns that archive, its Delta Lake table and
//     its seals, and continues from the archive's list.
func (a *Analytics) Services() []suture.Service {
	services := []suture.Service{
		service{"spool", a.spool.Serve},
		service{"recorder", a.recorder.Serve},
		service{"salts", a.salts.Serve},
	}
	services = append(services, a.services...)
	return append(services, a.manager.Services()...)
}

type service struct {
	name  string
	serve func(context.Context) error
}

func (s service) Serve(ctx context.Context) error { return s.serve(ctx) }
func (s service) String() string                  { return s.name }

// Ready returns the reason why events can't be recorded now, or nil if they can.
func (a *Analytics) Ready() error { return a.spool.Writable() }

// StoreErr returns the reason why this node's store can't be used now, or nil if it can or if there is no store. While the store
// is unusable, events wait in the spool.
func (a *Analytics) StoreErr() error {
	if a.store == nil {
		return nil
	}
	return a.store.Err()
}

// DayTime returns the time to use when deciding whether a day is over, or an error while this machine's clock may be wrong.
func (a *Analytics) DayTime(now time.Time) (time.Time, error) { return a.clock.Settled(now) }

// Close saves all recorded events, then closes the store and the spool. Call it after the listeners
// are drained. The supervisor of [Analytics.Services] may still be running. Events that the store
// hasn't read by then are read at the next start.
func (a *Analytics) Close(ctx context.Context) error {
	var errs []error
	if a.recorder != nil {
		if err := a.recorder.Flush(ctx); err != nil {
			errs = append(errs, fmt.Errorf("flush events: %w", err))
		}
		a.recorder.Close()
	}
	a.feed.Close()
	if a.store != nil {
		errs = append(errs, a.store.Close(ctx))
	}
	if a.spool != nil {
		errs = append(errs, a.spool.Close(ctx))
	}
	return errors.Join(errs...)
}
