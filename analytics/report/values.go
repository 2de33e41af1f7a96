package report

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Unit is what [Client.Values] counts.
type Unit string

// The units.
const (
	PerEvent Unit = "event"

	// PerInstallation counts the last value of each installation. As in [Installations], these are the installations at the end of
	// the period, and filters select them by their last values.
	PerInstallation Unit = "installation"

	// PerSource is like PerInstallation, but counts every source, so it needs no installation ID.
	PerSource Unit = "source"
)

func (u Unit) countsLastValues() bool { return u == PerInstallation || u == PerSource }

// Values describes what programs have sent for a variable, in the events that [Client.withVariables] selects.
type Values struct {
	Count    int64    `json:"count" doc:"Events, installations or sources with a value"`
	Missing  int64    `json:"missing" doc:"Those without one, or with an empty list"`
	Several  bool     `json:"several,omitempty" doc:"Some have a list of several values, and count for each of them"`
	Distinct int64    `json:"distinct" doc:"Different values"`
	Results  []Row    `json:"results" nullable:"false" doc:"The most frequent values"`
	Numbers  *Numbers `json:"numbers,omitempty" doc:"If most values are numbers, and the variable isn't named like a version, code or ID"`

	End PeriodEnd `json:"end,omitzero" doc:"Per installation or source: the days that the figures cover. Absent: the period has none of them"`
}

// Numbers describes the values that are numbers. Median and percentile are interpolated, as by quantile_cont in SQL.
type Numbers struct {
	Count  int64   `json:"count" doc:"Values that are numbers"`
	Sum    float64 `json:"sum"`
	Mean   float64 `json:"mean"`
	Min    float64 `json:"min"`
	Median float64 `json:"median"`
	P95    float64 `json:"p95" doc:"95th percentile"`
	Max    float64 `json:"max"`
	Whole  bool    `json:"whole" doc:"All are whole numbers"`

	Distribution []Range `json:"distribution" nullable:"false" doc:"Ranges of equal width, the lowest first. The last one may have no end"`
}

// Range is a part of a distribution.
type Range struct {
	From  float64  `json:"from"`
	To    *float64 `json:"to,omitempty" doc:"Exclusive. Absent: no end"`
	Count int64    `json:"count"`
}

// Values returns at most limit of the most frequent values of a variable or another dimension, and statistics about the values
// that are numbers. All figures are exact. It ignores the query's measure.
func (c *Client) Values(ctx context.Context, q Query, by Dimension, per Unit, limit int) (Values, error) {
	return c.run(ctx, ValuesKind, q, ValuesArgs{By: by, Per: per, Limit: limit})
}

// ValuesKind declares [Client.Values].
var ValuesKind = define("values", (*reader).values)

// ValuesArgs are the arguments of [Client.Values].
type ValuesArgs struct {
	By    Dimension `json:"by"`
	Per   Unit      `json:"per"`
	Limit int       `json:"limit"`
}

func (r *reader) values(ctx context.Context, q Query, args ValuesArgs) (Values, error) {
	found, err := r.valuesOfEach(ctx, q, ValuesOfEachArgs{By: []Dimension{args.By}, Per: args.Per, Limit: args.Limit})
	return found[args.By], err
}

// describe derives the figures of a dimension from the counts of its values. s is from [plan.countValues].
func (p *plan) describe(ctx context.Context, s Statement, by Dimension, limit int) (Values, error) {
	// Grouping again is costly for a variable with a million values, so it is done only if there are lists.
	s.Add(", lists AS MATERIALIZED (SELECT coalesce(bool_or(contains(key, " + itemSeparator + ")), false) AS several FROM sent),")
	s.Add(" counts AS MATERIALIZED (FROM sent WHERE key IS NOT NULL AND NOT (FROM lists) UNION ALL SELECT key, sum(n)::BIGINT FROM (")
	s.Add("SELECT unnest(string_split(key, " + itemSeparator + ")) AS key, n FROM sent WHERE (FROM lists)) WHERE true")
	s.selectItems(p.query, by, "key")
	s.Add(" GROUP BY key), "+describeValues, mayBeQuantity(by), rowLimit(limit))

	var result valuesResult
	err := p.each(ctx, &s, func(rows *sql.Rows) error {
		var text []byte
		if err := rows.Scan(&text); err != nil {
			return err
		}
		return json.Unmarshal(text, &result)
	})
	return result.values(by, p.query.names), err
}

// describeValues ends a statement that defines two tables with the columns key and n: "sent" has whole lists as its keys, and
// "counts" their items. The table "lists" says whether they differ. It selects a [valuesResult] as JSON. Its parameters are
// whether to look for numbers, and the length of the list.
//
// The distribution has about eight ranges up to the 95th percentile, and one for the rest, so that outliers don't squeeze all
// other values into the first range. The width of the ranges is 1, 2 or 5 times a power of ten. Numbers of 19 digits are IDs, and
// could overflow the sum.
var describeValues = `numbers AS MATERIALIZED (
		SELECT x, n, sum(n) OVER (ORDER BY x ROWS UNBOUNDED PRECEDING) AS upto
		FROM (SELECT try_cast(key AS DOUBLE) AS x, n FROM counts WHERE ?) WHERE abs(x) < 1e18),
	totals AS (SELECT sum(n) AS count, fsum(x * n) AS sum, min(x) AS min, max(x) AS max, bool_and(x = floor(x)) AS whole FROM numbers),
	figures AS (SELECT totals.*, ` + quantile(0.5) + ` AS median, ` + quantile(0.95) + ` AS p95 FROM totals),
	scale AS MATERIALIZED (SELECT *,
		if(p95 > min, p95, max) AS top, greatest((top - min) / 8, if(whole OR min = max, 1, 1e-6)) AS step, pow(10, floor(log10(step))) AS power,
		power * CASE WHEN step <= power THEN 1 WHEN step <= 2 * power THEN 2 WHEN step <= 5 * power THEN 5 ELSE 10 END AS width,
		floor(round(min / width, 9)) * width AS start, floor(round((top - start) / width, 9)) + 1 AS open
		FROM figures WHERE count > 0),
	ranges AS (SELECT greatest(least(floor(round((x - start) / width, 9)), open), 0)::INTEGER AS index, sum(n) AS count FROM numbers, scale GROUP BY index)
	SELECT to_json({
		count: coalesce(sum(n) FILTER (key IS NOT NULL), 0), missing: coalesce(sum(n) FILTER (key IS NULL), 0),
		several: (FROM lists), "distinct": (SELECT count(*) FROM counts), items: (SELECT sum(n) FROM counts),
		results: (SELECT list({key: key, count: n} ORDER BY n DESC, key) FROM (FROM counts ORDER BY n DESC, key LIMIT ?)),
		scale: (SELECT {count: count, sum: sum, min: min, max: max, whole: whole, median: median, p95: p95, start: start, width: width, open: open::INTEGER} FROM scale),
		ranges: (SELECT list(ranges ORDER BY index) FROM ranges)
	})::VARCHAR FROM sent`

// quantile returns the SQL expression for a quantile of the table "numbers". It interpolates between the two values nearest to
// the quantile's rank.
func quantile(q float64) string {
	rank := fmt.Sprintf("(totals.count - 1) * %v", q) // zero-based; SQL computes it as a DECIMAL, so it is exact
	return fmt.Sprintf(`(SELECT low + (high - low) * (%[1]s - floor(%[1]s))
		FROM (SELECT min(x) FILTER (upto > floor(%[1]s)) AS low, min(x) FILTER (upto > ceil(%[1]s)) AS high FROM numbers))`, rank)
}

// valuesResult is what [describeValues] selects.
type valuesResult struct {
	Values
	Items int64 // like Count, but with each item of a list
	Scale *struct {
		Numbers
		Start, Width float64
		Open         int // the index of the range without an end
	}
	Ranges []struct { // only the ranges that aren't empty, in ascending order
		Index int
		Count int64
	}
}

func (r *valuesResult) values(by Dimension, names *Names) Values {
	found := r.Values
	found.Results = make([]Row, len(r.Results))
	for i, row := range r.Results {
		row.Unique = Unknown
		found.Results[i] = row.named(by, names)
	}

	mostAreNumbers := r.Scale != nil && 2*r.Scale.Count > r.Items
	if !mostAreNumbers {
		return found
	}

	n := r.Scale.Numbers
	n.Mean = rounded(n.Sum / float64(n.Count))
	n.Sum = rounded(n.Sum)
	n.Median = rounded(n.Median)
	n.P95 = rounded(n.P95)

	bound := func(i int) float64 { return rounded(r.Scale.Start + float64(i)*r.Scale.Width) }
	n.Distribution = make([]Range, r.Ranges[len(r.Ranges)-1].Index+1)
	for i := range n.Distribution {
		n.Distribution[i].From = bound(i)
		if i != r.Scale.Open {
			n.Distribution[i].To = new(bound(i + 1))
		}
	}
	for _, counted := range r.Ranges {
		n.Distribution[counted.Index].Count = counted.Count
	}

	found.Numbers = &n
	return found
}

// rounded removes the error of binary fractions, as in 0.30000000000000004.
func rounded(x float64) float64 {
	if x == float64(int64(x)) {
		return x
	}
	x, _ = strconv.ParseFloat(strconv.FormatFloat(x, 'g', 14, 64), 64) // can't fail: FormatFloat made the text
	return x
}

// labelName matches the names of variables whose numbers are labels, such as python_version, exitCode and http_status.
var labelName = regexp.MustCompile(`(?i:version|(^|[^a-z])(ver|id|code|status|port|release|build|major|minor|python))$|[a-z](Id|ID|Code|Status)$`)

// mayBeQuantity reports whether it makes sense to add up the numbers of a dimension.
func mayBeQuantity(d Dimension) bool {
	name, isVariable := strings.CutPrefix(string(d), variablePrefix)
	return isVariable && !labelName.MatchString(name)
}
