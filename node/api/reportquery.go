package api

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// ReportQuery selects what a report is about.
type ReportQuery struct {
	Days    int            `query:"days" minimum:"1" maximum:"3650" doc:"Length of the period in whole days, unless from is set. It ends with yesterday, unless to is set"`
	From    string         `query:"from" doc:"First day (2026-11-01) or start time (RFC 3339). Default: the last 28 days, including today"`
	To      string         `query:"to" doc:"Last day (inclusive) or end time (exclusive). Default: today"`
	Zone    string         `query:"tz" doc:"Time zone of days, such as Europe/Berlin. Default: UTC. A report that expired days can't answer in this zone has the same dates in UTC, and a Warning header"`
	Package string         `query:"package" doc:"Count only this package: its ID, or its name if it is unique"`
	Pixel   string         `query:"pixel" doc:"Count only the tracking pixel with this ID"`
	Filters []string       `query:"filter,explode" doc:"DIMENSION=VALUE to include, DIMENSION!=VALUE to exclude. Several values of one dimension are combined with or. An empty value means unknown. A version can be a range, such as <1.6 or 1.*. Dimensions are listed under by"`
	Bots    bool           `query:"bots" doc:"Include bots"`
	Measure report.Measure `query:"measure" enum:"downloads,views,events,unique_origins,download_origins" default:"downloads" doc:"Measure to count and to sort by. unique_origins counts all sources, and download_origins those of downloads"`
	Compare bool           `query:"compare" doc:"Also return the previous period of the same length. It ignores weekdays and when counting began; summary compares as the pages do"`
}

func (in *ReportQuery) query(c *Call, now time.Time) (q report.Query, err error) {
	zone, ok := report.ParseZone(in.Zone)
	if !ok {
		return q, invalidParameter("tz", "is not a time zone; use one such as Europe/Berlin")
	}
	q = report.Query{Owner: c.owner, PixelID: in.Pixel, Bots: in.Bots, Measure: in.Measure, Zone: zone}
	now = now.In(zone)
	if q.From, err = report.ParseTime(cmp.Or(in.From, report.DaysAfter(now, -27).Format(time.DateOnly)), time.RFC3339, zone, false); err != nil {
		return q, invalidParameter("from", "must be a day such as 2026-11-01 or a time such as 2026-11-01T15:00:00Z")
	}
	if q.To, err = report.ParseTime(cmp.Or(in.To, now.Format(time.DateOnly)), time.RFC3339, zone, true); err != nil {
		return q, invalidParameter("to", "must be a day such as 2026-11-30 or a time such as 2026-11-30T15:00:00Z")
	}
	if in.Days > 0 && in.From == "" {
		q.From, q.To = in.lastDays(q.To.In(zone), now)
	}

	switch {
	case !q.From.Before(q.To):
		return q, invalidParameter("to", "must not be before from")
	case q.To.Sub(q.From) > report.MaxPeriod:
		return q, invalidParameter("from", "must be at most ten years before to")
	case c.role == "" && in.Package == "" && c.owner != catalog.AllMine:
		return q, invalidParameter("package", "must be a package that is shared with you; you don't belong to "+c.owner)
	case in.Package != "":
		if q.PackageID, err = packageID(c, "package", in.Package); err != nil {
			return q, err
		}
	}

	if c.owner == catalog.AllMine {
		c.setOwners(&q)
	}

	q.Filters, err = c.filterReader().Terms(in.Filters)
	if err != nil {
		return q, invalidParameter("filter", err.Error())
	}
	return q, nil
}

// setOwners replaces [catalog.AllMine] in a query by what it means for the caller.
func (c *Call) setOwners(q *report.Query) {
	switch p := c.view.Package(q.PackageID); {
	case p != nil:
		q.Owner = p.Owner
	case c.Caller.Operator():
		q.Owner = ""
	default:
		q.Reach = c.Caller.Reach(c.view)
	}
}

// lastDays returns the period that the parameter days selects. As in a summary, the period ends with the last whole
// day by default.
func (in *ReportQuery) lastDays(end, now time.Time) (from, to time.Time) {
	if in.To == "" {
		end = report.DaysAfter(now, 0)
	}
	return report.DaysAfter(end, -in.Days), end
}

func invalidParameter(name, message string) error { return invalid("invalid-request", name, message) }

// filterReader returns the reader for filters about the owner.
func (c *Call) filterReader() filter.Reader {
	visible := func(p *catalog.Package) bool { return c.Caller.PackageRole(c.view, p) != "" }
	return filter.Reader{Packages: &filter.Packages{View: c.view, Owner: c.owner, Visible: visible}}
}

// checkParameters treats unknown parameters like unknown fields of a body: see [Call.checkExtraFields].
func (c *Call) checkParameters(names []string) error {
	query := c.URL.Query()
	var ignored []string
	for _, name := range slices.Sorted(maps.Keys(query)) {
		switch {
		case slices.Contains(names, name):
		case report.Dimension(strings.TrimSuffix(name, "!")).Known():
			return invalidParameter(name, strconv.Quote(name)+" is a dimension, not a parameter; use filter="+name+"="+query.Get(name))
		case IsStrict(c.Request) || syntax.Nearest(name, names) != "":
			return invalidParameter(name, strconv.Quote(name)+" is not a parameter of this report; "+syntax.DidYouMean(name, names))
		default:
			ignored = append(ignored, name)
		}
	}
	WarnIgnored(c.response, "parameters", ignored)
	return nil
}

// known rejects dimensions that reports can't group by.
func known(field string, d report.Dimension) error {
	if d.Listable() {
		return nil
	}
	list := strings.Join(slicesx.Strings(report.Dimensions()), ", ")
	return invalidParameter(field, "contains an unknown dimension: "+strconv.Quote(string(d))+"; valid ones are "+list+", owner, and variable:NAME")
}

// packageID returns the ID of an owner's package, by ID or unique name, if the caller may see it. field is the name of the request
// parameter, for error messages.
func packageID(c *Call, field, named string) (string, error) {
	id, err := c.filterReader().Packages.ID(named)
	if err != nil {
		return "", invalidParameter(field, err.Error())
	}
	return id, nil
}

func periodOf(q report.Query) Period {
	first, last := q.From.UTC(), q.To.UTC().Add(-1)
	return Period{From: q.From, To: q.To, Zone: q.Zone.String(), Months: (last.Year()-first.Year())*12 + int(last.Month()-first.Month()) + 1}
}

// previous returns the same query for the previous period. If now is within the current period, the previous
// one ends at the corresponding time, so that equal parts are compared.
func previous(q report.Query, now time.Time) report.Query {
	from, to := q.From, q.To
	if days := report.WholeDays(from, to); days > 0 {
		q.From, q.To = report.DaysAfter(from, -days), from
	} else {
		q.From, q.To = from.Add(-to.Sub(from)), from
	}
	if now.After(from) && now.Before(to) {
		q.To = report.SoFar(q.From, from, now)
	}
	return q
}
