// Package exports exports stored data: single events as CSV, NDJSON or Parquet, with the
// columns that consumers of the hosted service load by position; counts per day, week, month or
// year; and companies.
//
// An export reads a snapshot of the store in one transaction, so it contains each event exactly
// once, even if new ones arrive. Events are sorted in a file (sort.go), so that only a limited
// number of them is in memory.
package exports

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	query "github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// Errors that callers check for.
var (
	// ErrBusy is returned if too many exports are running (HTTP 503).
	ErrBusy = errors.New("too many exports at once; try again later")
	// ErrDisabled is returned if no node has a store.
	ErrDisabled = errors.New("analytics is disabled on this node")
	// ErrQuery is returned for an invalid query.
	ErrQuery = errors.New("can't export this")
)

// Store is the database that exports read.
type Store interface {
	query.Store

	// Catalog returns the catalog that the store knows, or nil.
	Catalog() *catalog.View
}

// Options of an [Exporter]. Zero values take the defaults.
type Options struct {
	Store Store  // if nil, every method returns ErrDisabled
	Dir   string // the only directory to which the store may write files

	// Rows is the maximum number of rows in memory; default 20,000, about 20 MB.
	Rows int64
	// Running is the maximum number of exports that read the store at once; default 4. Sending is the maximum number of exports
	// that clients are still receiving; default 32.
	Running, Sending int
}

// Exporter writes exports. It is safe for concurrent use.
type Exporter struct {
	opts    Options
	running chan struct{}
	sending chan struct{}
}

// New returns an exporter.
func New(o Options) *Exporter {
	o.Rows = cmp.Or(o.Rows, 20_000)
	o.Running = cmp.Or(o.Running, 4)
	o.Sending = cmp.Or(o.Sending, 32)
	return &Exporter{opts: o, running: make(chan struct{}, o.Running), sending: make(chan struct{}, o.Sending)}
}

// Kind is the kind of exported data.
type Kind string

// The kinds.
const (
	Events     Kind = "events"
	Aggregates Kind = "aggregates"
	Insights   Kind = "insights"  // aggregates in the hosted service's newer form, which includes pixels
	Companies  Kind = "companies" // one line for each company
	Tables     Kind = "table"     // a given table, only as Parquet
)

// Format is the format of an export.
type Format = query.Format

// The formats. Aggregates are NDJSON only, and only insights can be JSON.
const (
	CSV     = query.CSV
	NDJSON  = query.NDJSON
	Parquet = query.Parquet
	JSON    = query.JSON
)

// Query selects what to export. It is encoded for other nodes.
type Query struct {
	Kind   Kind   `json:"kind"`
	Format Format `json:"format"`

	Owner string    `json:"owner"` // empty for all owners (operators only)
	From  time.Time `json:"from"`  // zero: beginning with the first event
	To    time.Time `json:"to"`    // exclusive; zero: up to the last one

	Reach catalog.Reach `json:"reach,omitzero"` // for the owner [catalog.AllMine]

	// Scope selects events of packages or pixels, or all events.
	Scope      Scope    `json:"scope"`
	PackageIDs []string `json:"package_ids,omitempty"` // empty: all packages, unless Packages is set
	Packages   bool     `json:"packages,omitempty"`    // PackageIDs is a filter, even if it is empty
	PixelID    string   `json:"pixel_id,omitempty"`
	Company    string   `json:"company,omitempty"` // its domain or its name

	// SeesOwner is true if the reader may see all of the owner's packages. If not, missing company domains are filled in only
	// from the packages in PackageIDs.
	SeesOwner bool `json:"sees_owner,omitempty"`

	// CountedOnly excludes rows that reports don't count, such as further requests of a pull, blobs
	// and HEAD requests. NoBots excludes bots, like reports.
	CountedOnly bool `json:"counted_only,omitempty"`
	NoBots      bool `json:"no_bots,omitempty"`

	Filters []report.Filter `json:"filters,omitempty"` // as reports take them
	Columns []string        `json:"columns,omitempty"` // names from report.EventColumns; default: the hosted service's columns
	Table   *Table          `json:"table,omitempty"`

	Rollups    []Rollup    `json:"rollups,omitempty"`    // only for aggregates and insights
	Breakdowns []Breakdown `json:"breakdowns,omitempty"` // only for aggregates and insights
	Kept       bool        `json:"kept,omitempty"`       // leave out breakdowns that need expired events

	// These fields are only for insights. There, PackageIDs doesn't affect the views of pixels.
	Crossed  [][]Breakdown `json:"crossed,omitempty"`   // sets of breakdowns that divide the counts together
	PixelIDs []string      `json:"pixel_ids,omitempty"` // applies only if Pixels is set
	Pixels   bool          `json:"pixels,omitempty"`    // PixelIDs is a filter, even if it is empty
	Merged   bool          `json:"merged,omitempty"`    // count all packages as one, and all pixels as another

	// Scheduled is true for exports of the cluster itself. They wait for their turn instead of getting
	// [ErrBusy].
	Scheduled bool `json:"scheduled,omitempty"`

	filter string // Filters as SQL, and its values
	values []any
	names  *report.Names // the store's current names

	// namesOfDomain lists the recorded company names that belong to the domain in Company. It applies to events without a domain.
	namesOfDomain []string
}

// Scope selects events by what they belong to.
type Scope string

// The scopes.
const (
	All      Scope = ""
	Packages Scope = "packages" // a package's events, excluding pixel views
	Pixels   Scope = "pixels"
)

// Result describes a finished export.
type Result struct {
	Rows    int64         `json:"rows"`
	Elapsed time.Duration `json:"elapsed"`
}

// Write writes an export to w. If it fails at the beginning, nothing is written. After a later
// error, the export is incomplete, and the caller must indicate that.
func (e *Exporter) Write(ctx context.Context, w io.Writer, q Query) (Result, error) {
	if e.opts.Store == nil {
		return Result{}, ErrDisabled
	}

	releaseRunning, releaseAll, err := e.admit(ctx, q.Scheduled)
	if err != nil {
		return Result{}, err
	}
	defer releaseAll()

	start := time.Now()
	rows, err := e.send(ctx, w, q, releaseRunning)
	return Result{Rows: rows, Elapsed: time.Since(start)}, err
}

// admit takes the slots for an export. A user's export needs a sending slot and a running slot, and gets [ErrBusy] unless both
// are free. A scheduled export needs only a running slot, and waits for it.
//
// The caller must call releaseAll at the end, and may free the running slot earlier with releaseRunning.
func (e *Exporter) admit(ctx context.Context, scheduled bool) (releaseRunning, releaseAll func(), err error) {
	releaseSending := func() {}
	if !scheduled {
		select {
		case e.sending <- struct{}{}:
			releaseSending = func() { <-e.sending }
		default:
			return nil, nil, ErrBusy
		}
	}

	releaseRunning, err = e.acquire(ctx, scheduled)
	if err != nil {
		releaseSending()
		return nil, nil, err
	}

	releaseAll = func() {
		releaseRunning()
		releaseSending()
	}
	return releaseRunning, releaseAll, nil
}

// acquire takes one of the [Options.Running] slots. If no slot is free, it returns [ErrBusy] unless wait is true. release may be
// called repeatedly.
func (e *Exporter) acquire(ctx context.Context, wait bool) (release func(), err error) {
	release = sync.OnceFunc(func() { <-e.running })
	select {
	case e.running <- struct{}{}:
		return release, nil
	default:
	}
	if !wait {
		return nil, ErrBusy
	}
	select {
	case e.running <- struct{}{}:
		return release, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// send writes an admitted export to w through an [outbox]. It calls releaseRunning as soon as it has finished reading the store,
// so that a slow client doesn't hold up other exports.
func (e *Exporter) send(ctx context.Context, w io.Writer, q Query, releaseRunning func()) (rows int64, err error) {
	ctx, done := e.opts.Store.Disposable(ctx)
	defer done()

	out, err := newOutbox(e.opts.Dir)
	if err != nil {
		return 0, err
	}

	ctx, finish := out.startSending(ctx, w)
	defer func() { // runs even after a panic, because w must not be used once this function has ended
		releaseRunning()
		err = finish(err)
	}()

	return e.write(ctx, out, q)
}

func (e *Exporter) write(ctx context.Context, w io.Writer, q Query) (rows int64, err error) {
	q.names = e.opts.Store.Names(ctx)
	types := report.TypesOf(e.opts.Store.Catalog(), report.Query{Owner: q.Owner, Reach: q.Reach, Filters: q.Filters})
	if q.filter, q.values, err = report.Where(q.Filters, types); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrQuery, err)
	}
	x := &export{opts: e.opts, q: &q, w: w}
	err = report.ReadOnly(ctx, e.opts.Store, func(conn *sql.Conn) error {
		x.conn = conn
		return x.write(ctx)
	})
	if err != nil && ctx.Err() != nil {
		err = errors.Join(context.Cause(ctx), err)
	}
	return x.rows, store.MemoryError(err)
}

// export is a running export.
type export struct {
	opts Options
	conn *sql.Conn
	q    *Query
	w    io.Writer
	rows int64

	expired bool      // some of the counted events have expired
	kept    time.Time // first day whose events haven't expired

	domains map[string]string // the owner's latest domain of each company, by recorded name
}

// each runs a statement and calls f for each row.
func (x *export) each(ctx context.Context, s *statement, f func(*sql.Rows) error) error {
	var rows *sql.Rows
	err := x.opts.Store.Heavy(ctx, func() (err error) {
		rows, err = x.conn.QueryContext(ctx, s.Text, s.Args...)
		return err
	})
	if err != nil {
		return fmt.Errorf("export: %w", err)
	}
	return report.Each(rows, f)
}

// exec runs a statement that writes a file.
func (x *export) exec(ctx context.Context, text string, args []any) (res sql.Result, err error) {
	err = x.opts.Store.Heavy(ctx, func() (err error) {
		res, err = x.conn.ExecContext(ctx, text, args...)
		return err
	})
	return res, err
}

// statement collects SQL and its parameters.
type statement struct{ report.Statement }

// in adds "column IN (…)".
func (s *statement) in(column string, values []string) {
	if len(values) == 0 {
		s.Add(" AND false")
		return
	}
	s.Add(" AND " + column + " IN (?" + strings.Repeat(", ?", len(values)-1) + ")")
	for _, v := range values {
		s.Args = append(s.Args, v)
	}
}

// marksExcluded reports whether the export includes excluded rows. The hosted service's CSV format leaves them out, because it has
// no column to mark them. An export with chosen columns mirrors a page, so it includes the same rows as the page.
func (q *Query) marksExcluded() bool { return q.Format != CSV || len(q.Columns) > 0 }

// where adds the conditions of a query, including its period, for the view events_recorded.
func (s *statement) where(q *Query) {
	s.Add(" WHERE true")
	s.ownedBy(q, report.RowSubject)
	if q.Company != "" {
		s.ofCompany(q)
	}
	if q.CountedOnly {
		s.Add(" AND counted")
	}
	if !q.marksExcluded() {
		s.Add(" AND uncounted IS DISTINCT FROM '" + event.Excluded + "'")
	}
	if q.NoBots {
		s.Add(" AND NOT bot")
	}
	s.Add(q.filter, q.values...)
	s.Between(q.From, q.To)
}

// from adds a FROM clause for the rows of a query, with today's names.
func (s *statement) from(q *Query) {
	var found statement
	found.Add("(SELECT * FROM events_exported")
	found.where(q)
	found.Add(")")
	s.Add(" FROM "+q.names.Today(found.Text, "package", "pixel"), found.Args...)
}

// ownedBy adds the conditions for the current owner of events. For the parameter "subject", see [report.Names.Owned].
func (s *statement) ownedBy(q *Query, subject string) {
	if q.Owner != "" {
		condition, args := q.names.InReach(q.Owner, q.Reach, subject)
		s.Add(condition, args...)
	}
	switch q.Scope {
	case Packages:
		s.Add(" AND package_id IS NOT NULL AND pixel_id IS NULL")
	case Pixels:
		s.Add(" AND pixel_id IS NOT NULL")
	}
	if q.Packages || len(q.PackageIDs) > 0 {
		s.in("package_id", q.PackageIDs)
	}
	if q.Pixels {
		s.in("pixel_id", q.PixelIDs)
	}
	if q.PixelID != "" {
		s.Add(" AND pixel_id = ?", q.PixelID)
	}
}

// Expressions for the company of an event as reports show it.
var (
	companyName   = report.CompanyName("company")
	companyDomain = report.CompanyDomain("company", "company_domain")
)

// Expressions for a company's name and domain in the daily totals.
var (
	rolledName   = report.CompanyName("key")
	rolledDomain = report.CompanyDomain("key", "label")
)

func (x *export) write(ctx context.Context) error {
	if x.q.Company != "" {
		if err := x.findNamesOfDomain(ctx); err != nil {
			return err
		}
	}

	rows := x.q.Format == CSV || x.q.Format == NDJSON
	switch {
	case x.q.Kind == Events && x.q.Format == Parquet:
		return x.parquet(ctx)
	case x.q.Kind == Events && rows:
		return x.events(ctx)
	case x.q.Kind == Companies && rows:
		return x.companies(ctx)
	case x.q.Kind == Tables && x.q.Format == Parquet:
		return x.table(ctx)
	case x.q.Kind == Aggregates && x.q.Format == NDJSON:
		return x.aggregates(ctx)
	case x.q.Kind == Insights && (x.q.Format == NDJSON || x.q.Format == JSON):
		return x.insights(ctx)
	}
	return fmt.Errorf("%w: %s as %s", ErrQuery, x.q.Kind, x.q.Format)
}

// text converts a string to a value for the encoder. For NDJSON, it quotes the string and escapes HTML characters. For CSV, an
// empty string becomes nil, which means unknown.
func (x *export) text(s string) any {
	if x.q.Format == NDJSON {
		quoted, _ := json.Marshal(s) // encoding a string can't fail
		return json.RawMessage(quoted)
	}
	if s == "" {
		return nil
	}
	return s
}
