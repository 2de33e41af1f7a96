package report

import (
	"context"
	"database/sql"
	"encoding/json"
	"strings"

	"github.com/tallygate/tallygate/analytics/report/personal"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// Variables are the variables of a period's newest events, among those that [Client.withVariables] selects.
type Variables struct {
	Results  []SentVariable `json:"results" nullable:"false" doc:"The most frequent first, at most 128"`
	Examined int64          `json:"examined" doc:"Events, update checks or downloads that were examined: the newest 20,000 of the period"`
	Partial  bool           `json:"partial" doc:"The period has more, which may have further variables"`
}

// SentVariable is a variable of the examined events. The items of a list are one variable.
type SentVariable struct {
	Name      string        `json:"name"`
	Events    int64         `json:"events" doc:"Examined events that have a value for it"`
	LooksLike personal.Kind `json:"looks_like,omitempty" enum:"email,host,id" doc:"Its values look like e-mail addresses, host names or IDs"`
}

const (
	// maxExamined limits the events in which variables are looked for. Reading the variables of five million events takes over a
	// second.
	maxExamined = 20_000

	maxVariables      = 128
	maxExaminedValues = 100 // distinct values per variable
)

// withVariables returns the condition for the events whose variables reports describe: collected events and update checks. For a
// file package without update checks that the query names, they are its downloads.
func (r *reader) withVariables(q Query) string {
	named := []string{q.PackageID}
	for _, f := range q.OfPackages().Filters {
		if !f.Exclude {
			named = append(named, f.Values...)
		}
	}

	var ofDownloads []string
	if view := r.catalog(); view != nil {
		for _, id := range named {
			if p := view.Package(id); p != nil && p.HasVariablesOfDownloads() {
				ofDownloads = append(ofDownloads, sqltext.Quote(id))
			}
		}
	}

	if len(ofDownloads) == 0 {
		return "(" + isCollected + " OR " + isCheck + ")"
	}
	return "(" + isCollected + " OR if(package_id IN (" + strings.Join(ofDownloads, ", ") + "), " + isDownload + ", " + isCheck + "))"
}

// UpdateChecks names what the variables of a file package with update checks are counted in. It isn't a [Measure].
const UpdateChecks = "update_checks"

// VariablesCountedIn returns what [Client.Values] counts for a package: "events", "downloads" or [UpdateChecks]. It returns "" for
// nil, and for types whose page has no variables.
func VariablesCountedIn(p *catalog.Package) string {
	switch {
	case p == nil:
		return ""
	case p.HasVariablesOfDownloads():
		return string(Downloads)
	case p.Type == catalog.File:
		return UpdateChecks
	case p.Type == catalog.Event:
		return string(Events)
	}
	return ""
}

// Variables returns the names of the variables that programs send, and which of them seem to identify someone.
func (c *Client) Variables(ctx context.Context, q Query) (Variables, error) {
	return c.run(ctx, VariablesKind, q, NoArgs{})
}

// VariablesKind declares [Client.Variables].
var VariablesKind = define("variables", (*reader).variables)

func (r *reader) variables(ctx context.Context, q Query, _ NoArgs) (Variables, error) {
	found, condition := Variables{Results: []SentVariable{}}, r.withVariables(q)

	// Read one extra event to detect whether there are more. This first pass reads only the events' times, which is much quicker
	// than reading their variables.
	var count int
	var oldest sql.NullTime
	err := r.newest(ctx, q, maxExamined+1, func(p *plan, q Query) (int, error) {
		var s Statement
		s.Add("SELECT count(*), min(time) FROM (SELECT time")
		s.from(p, q)
		s.Add(" AND "+condition+" ORDER BY time DESC LIMIT ?)", maxExamined+1)

		err := p.scanRow(ctx, &s, &count, &oldest)
		return count, err
	})
	if err != nil || count == 0 {
		return found, err
	}

	found.Examined = int64(min(count, maxExamined))
	found.Partial = count > maxExamined

	q.From = oldest.Time
	err = r.planned(ctx, q, singleEvents, func(p *plan) error { return p.examineVariables(ctx, condition, &found) })
	return found, err
}

func (p *plan) examineVariables(ctx context.Context, condition string, found *Variables) error {
	var s Statement
	s.Add("WITH examined AS (SELECT id, variables")
	s.from(p, p.query)
	s.Add(" AND "+condition+" ORDER BY time DESC LIMIT ?),", maxExamined)

	// When sampling a variable's values, take those with an "@" first, because one e-mail address is enough for a warning. Pick
	// the rest by hash, which is as good as random.
	s.Add(` entries AS (SELECT id, unnest(map_keys(variables)) AS stored, unnest(map_values(variables)) AS value FROM examined),
		sent AS MATERIALIZED (SELECT id, ` + items.ListSQL("stored") + ` AS name, value FROM entries WHERE value NOT IN ('', ` + emptyList + `)),
		counts AS (SELECT name, count(DISTINCT id) AS events FROM sent GROUP BY name)`)
	s.Add(` SELECT name, events, to_json(arg_min(value, if(contains(value, '@'), 0, hash(value)), ?))::VARCHAR
		FROM (SELECT DISTINCT name, value FROM sent) JOIN counts USING (name)
		GROUP BY name, events ORDER BY events DESC, name LIMIT ?`, maxExaminedValues, maxVariables)

	return p.each(ctx, &s, func(rows *sql.Rows) error {
		var variable SentVariable
		var list []byte
		if err := rows.Scan(&variable.Name, &variable.Events, &list); err != nil {
			return err
		}

		var values []string
		err := json.Unmarshal(list, &values)
		variable.LooksLike = personal.KindOf(variable.Name, values)
		found.Results = append(found.Results, variable)
		return err
	})
}
