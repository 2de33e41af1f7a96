package store

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

// The store has rows in the table, in files, in a file of the first release, and in a file's expired day. Rules and rows
// change between passes and during them. After each pass, the judge in Go must agree with every row.
func FuzzExclusionsInSQLAgreeWithTheJudge(f *testing.F) {
	f.Add(uint64(0))
	f.Add(uint64(1)) // has an expired day in a month file, and rows that leave their file during a pass
	f.Fuzz(func(t *testing.T, seed uint64) {
		h := newRandomHistory(t, seed)
		const expiredTotals = `SELECT sum(downloads) FROM daily SEMI JOIN (FROM rolled_days WHERE expired) USING (day)`
		expired := query(t, h.store, expiredTotals)

		for range 5 {
			h.changeRules()
			h.changeRules()
			h.store.opts.Fault = once("month file written", func() error {
				h.write(10)
				h.changeRules()
				return nil
			})
			rejudge(t, h.store)
			h.expectJudgementOfGo()
		}

		h.store = restart(t, h.store)
		h.catalog.tell(h.store)
		h.expectJudgementOfGo()
		expectRows(t, h.store, expiredTotals, expired)
	})
}

type randomHistory struct {
	t        *testing.T
	random   *rand.Rand
	store    *Store
	catalog  testCatalog
	days     []time.Time // with events
	sequence uint64
}

func newRandomHistory(t *testing.T, seed uint64) *randomHistory {
	now := time.Now().UTC()
	first, later := time.Date(now.Year(), now.Month()-6, 1, 0, 0, 0, 0, time.UTC), now.Add(49*time.Hour)
	h := &randomHistory{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), catalog: newCatalog(t),
		store: open(t, Options{JudgeRows: 40, Retention: now.Sub(first.AddDate(0, 0, 3)), Clock: trusted}),
		days:  []time.Time{first, first.AddDate(0, 0, 20), first.AddDate(0, 1, 0), now.Truncate(24*time.Hour).AddDate(0, 0, -3)},
	}

	h.write(400)
	repeat(t, h.store.Roll, later)
	repeat(t, h.store.MoveMonth, later)
	days, err := h.store.Expire(t.Context(), later)
	require.NoError(t, err)
	require.NotZero(t, days, "expired days")

	name := h.store.folder.fileName(h.store.MonthFiles()[1].Path)
	newer := columnNames(columnsWhere(event.Columns, func(c *event.Column) bool { return c.Since > 0 }))
	mustExec(t, h.store, fmt.Sprintf(`COPY (SELECT * EXCLUDE (owner, month, %s) FROM %s) TO %s`, newer, parquetFile(name), sqltext.Quote(name)))
	mustExec(t, h.store, fmt.Sprintf(`UPDATE archive_files SET version = NULL, sha256 = NULL, bytes = %d WHERE ends_with(%s, file)`, fileSize(name), sqltext.Quote(name)))
	mustExec(t, h.store, `DELETE FROM rolled_days WHERE day = `+sqltext.Quote(h.days[2].Format(time.DateOnly))) // it has lost its marks
	h.store = restart(t, h.store)
	return h
}

func (h *randomHistory) one(values ...string) string { return values[h.random.IntN(len(values))] }

func (h *randomHistory) time() time.Time {
	return h.days[h.random.IntN(len(h.days))].Add(time.Duration(h.random.IntN(8)) * 20 * time.Second)
}

// value returns one that events and filters may have.
func (h *randomHistory) value(d report.Dimension) string {
	switch d {
	case report.ByPackage:
		return h.one("a", "b", "")
	case report.ByType:
		return h.one(event.ManifestFetch, event.BinaryDownload, event.BinaryDownload, event.FileCheck)
	case report.ByVersion, report.ByMajorVersion, report.ByMinorVersion:
		return h.one("", "1", "1.4", "v1.4.2", "2-rc", "Latest", "latest")
	case report.ByCompany:
		return h.one("", "Orbit GmbH", "ORBIT", "Orbit, Inc.", "Kestrel Ltd")
	default:
		return h.one("", "İzmir", "izmir", "ÖL", "öl", "it's 5%s?", "öl\x00")
	}
}

// write stores events. Their pulls and unique IDs take other rows out of files.
func (h *randomHistory) write(n int) {
	var events []*event.Event
	for range n {
		e := pullOf(h.value(report.ByPackage), byte(h.random.IntN(4)), h.time())
		for _, d := range report.Dimensions() {
			if c := event.ColumnNamed(string(d)); c != nil {
				*c.Text(e) = h.value(d)
			}
		}
		e.Owner = h.one("acme", "acme", "acme", "other")
		e.ImportID = h.one("", "i1", "i2", "i1 i2", "i11")
		e.UniqueID = h.one("", "", "", fmt.Sprint(h.random.IntN(10)))
		e.Exclusion = h.one("", "", "", "", "", event.ByCIDR)
		if name := h.one("", "env", "env", "Env"); name != "" {
			e.Variables = []event.Variable{{Name: name, Value: h.value("variable:env")}}
		}
		events = append(events, e)
	}

	h.sequence++
	mustWrite(h.t, h.store, message(h.sequence, events...))
}

func (h *randomHistory) changeRules() {
	for h.catalog.try(h.change()) != nil {
	}
	h.catalog.tell(h.store)
}

// change returns a change of the catalog, which may be invalid.
func (h *randomHistory) change() catalog.Op {
	view := h.catalog.View()
	acme, b := *view.OrganizationByID("acme"), *view.Package("b")
	x := catalog.Exclusion{ID: fmt.Sprint(h.random.IntN(6)), Owner: h.one(acme.Name, acme.Name, "other"), PackageID: h.one("", "", "", "a", "b")}
	x.From, x.To = h.one("", "", h.time().Format(time.RFC3339)), h.one("", "", h.time().Format(time.RFC3339))

	switch h.random.IntN(10) {
	case 0:
		acme.Name += "x"
		return catalog.Op{Organization: &acme}
	case 1:
		b.Owner = map[bool]string{true: acme.Name, false: "other"}[b.Owner == "other"]
		return catalog.Op{Package: &b}
	case 2, 3:
		x.Import = h.one("i1", "i2")
	default:
		x.Query = h.filters().Encode()
	}

	if view.Exclusion(x.ID) != nil {
		return deleting(catalog.KindExclusion, x.ID)
	}
	return catalog.Op{Exclusion: &x}
}

func (h *randomHistory) filters() url.Values {
	filters := url.Values{}
	for range 1 + h.random.IntN(2) {
		name := h.one("company", "variable:env", h.one(excludable...), h.one(excludable...))
		key := name + h.one("", "!")
		for range 1 + h.random.IntN(3) {
			filters.Add(key, h.value(report.Dimension(name)))
		}
	}
	return filters
}

func (h *randomHistory) expectJudgementOfGo() {
	t, s := h.t, h.store
	rules, names := corrections.New(h.catalog.View()), s.Names(t.Context())
	rows, err := readRows(t.Context(), s.engine.instance(), "0", "events_all")
	require.NoError(t, err)

	for _, r := range rows {
		stored := r.Exclusion
		rules.Judge(r.Event, names.Owner(r.subject()), r.recorded)
		if r.Exclusion != stored {
			t.Fatalf("the exclusion is %q, want %q\nrow: %+v\nrules: %+v", stored, r.Exclusion, r.Event, rules)
		}
	}
	expectRows(t, s, `SELECT count(DISTINCT (sequence, position)) FROM events_all`, fmt.Sprint(len(rows)))

	repeat(t, s.Roll, time.Now())
	excluded := query(t, s, `SELECT count(*) FROM events_all WHERE counted AND exclusion IS NOT NULL`)
	expectRows(t, s, `SELECT coalesce(sum(excluded), 0) FROM rolled_days WHERE NOT expired`, excluded)
}

// excludable are the filters that exclusions may have.
var excludable = slices.DeleteFunc(slices.Clone(catalog.FilterNames), func(name string) bool { return name == "resolved_version" })
