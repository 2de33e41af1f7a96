package report

import (
	"context"
	"database/sql"
	"encoding/json"

	"github.com/tallygate/tallygate/analytics/report/personal"
)

// Variables are the variables of the newest events and update checks of a period.
type Variables struct {
	Results  []SentVariable `json:"results" nullable:"false" doc:"The most frequent first, at most 128"`
	Examined int64          `json:"examined" doc:"Events and update checks that were examined: the newest 20,000 of the period"`
	Partial  bool           `json:"partial" doc:"The period has more, which may have further variables"`
}

// SentVariable is a variable of the examined events.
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

// Variables returns the names of the variables that programs send, and which of them seem to identify someone.
func (r *Reader) Variables(ctx context.Context, q Query) (Variables, error) {
	q.names = r.names(ctx)
	found := Variables{Results: []SentVariable{}}

	// Read one extra event to detect whether there are more. This first pass reads only the events' times, which is much quicker
	// than reading their variables.
	var count int
	var oldest sql.NullTime
	err := r.newest(ctx, q, maxExamined+1, func(p *plan, q Query) (int, error) {
		var s Statement
		s.Add("SELECT count(*), min(time) FROM (SELECT time")
		s.from(p, q)
		s.Add(" AND "+isTelemetry+" ORDER BY time DESC LIMIT ?)", maxExamined+1)

		err := p.scanRow(ctx, &s, &count, &oldest)
		return count, err
	})
	if err != nil || count == 0 {
		return found, err
	}

	found.Examined = int64(min(count, maxExamined))
	found.Partial = count > maxExamined

	q.From = oldest.Time
	err = r.planned(ctx, q, singleEvents, func(p *plan) error { return p.examineVariables(ctx, &found) })
	return found, err
}

func (p *plan) examineVariables(ctx context.Context, found *Variables) error {
	var s Statement
	s.Add("WITH examined AS (SELECT variables")
	s.from(p, p.query)
	s.Add(" AND "+isTelemetry+" ORDER BY time DESC LIMIT ?),", maxExamined)

	// When sampling a variable's values, take those with an "@" first, because one e-mail address is enough for a warning. Pick
	// the rest by hash, which is as good as random.
	s.Add(` counts AS (SELECT name, value, count(*) AS n
			FROM (SELECT unnest(map_keys(variables)) AS name, unnest(map_values(variables)) AS value FROM examined) WHERE value <> '' GROUP BY ALL)
		SELECT name, sum(n)::BIGINT AS events, to_json(arg_min(value, if(contains(value, '@'), 0, hash(value)), ?))::VARCHAR
		FROM counts GROUP BY name ORDER BY events DESC, name LIMIT ?`, maxExaminedValues, maxVariables)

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
