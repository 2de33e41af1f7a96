package explain

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

const week = 7

// days is a range of indexes of a series, [from, to).
type days struct{ from, to int }

// since returns how many days of the range fall on or after the given day.
func (r days) since(day int) int { return max(r.to-max(r.from, day), 0) }

// length returns the number of days in the range, not counting days before the series begin.
func (r days) length() int { return r.since(0) }

// data is an input with its periods as indexes.
type data struct {
	Input
	before, period days
}

func newData(in Input) *data {
	in.Scale = cmp.Or(in.Scale, 1)
	d := &data{Input: in}
	d.before, d.period = d.indexes(in.Before), d.indexes(in.Period)
	return d
}

// index returns the index of the day that contains t.
func (d *data) index(t time.Time) int {
	return int(math.Round(report.DaysAfter(t.In(d.First.Location()), 0).Sub(d.First).Hours() / 24))
}

func (d *data) indexes(s report.Span) days { return days{d.index(s.From), d.index(s.To)} }

// value is the sum of some series, up to the end of the period.
type value struct {
	dimension   report.Dimension
	key, name   string
	counts      []float64
	before, now float64 // sums of the two periods, as if they were equally long
	length      int     // total number of days in the two periods
}

// anySender selects the series of all senders.
const anySender = "*"

// values returns the values of a dimension among the downloads of a sender.
func (d *data) values(dimension report.Dimension, sender string) (list []value) {
	indexes := map[string]int{}
	for _, s := range d.Series {
		if s.Dimension == Sender {
			s.Sender = s.Key
		}

		isOfSender := sender == anySender || s.Sender == sender
		if s.Dimension != dimension || !isOfSender {
			continue
		}

		if _, ok := indexes[s.Key]; !ok {
			indexes[s.Key] = len(list)
			list = append(list, d.zero())
		}

		v := &list[indexes[s.Key]]
		v.dimension, v.key = dimension, s.Key
		v.name = cmp.Or(s.Name, s.Key)
		for i, n := range s.Counts[:min(len(s.Counts), len(v.counts))] {
			v.counts[i] += float64(n)
		}
		v.before = d.Scale * v.sum(d.before)
		v.now = v.sum(d.period)
	}
	return list
}

func (d *data) zero() value {
	return value{counts: make([]float64, max(d.period.to, 0)), length: d.before.length() + d.period.length()}
}

// total returns all downloads of a sender.
func (d *data) total(sender string) value {
	total := d.zero()
	for _, v := range d.values(Sender, sender) {
		total = total.plus(v, 1)
	}
	return total
}

// began returns the index of the first day with downloads, or -1.
func (d *data) began() int {
	return slices.IndexFunc(d.total(anySender).counts, func(n float64) bool { return n > 0 })
}

func (v value) plus(other value, factor float64) value {
	v.counts = slices.Clone(v.counts)
	for i, n := range other.counts {
		v.counts[i] += factor * n
	}

	v.before += factor * other.before
	v.now += factor * other.now
	return v
}

func (v value) without(other value) value { return v.plus(other, -1) }

func (v value) sum(r days) (total float64) {
	for i := max(r.from, 0); i < min(r.to, len(v.counts)); i++ {
		total += v.counts[i]
	}
	return total
}

func (v value) change() float64 { return v.now - v.before }

// trend returns the change as package trend judges it.
func (v value) trend() trend.Change { return trend.Between(v.now, v.before) }

// counted returns the earlier period's sum as it was counted, before it was multiplied by [Input.Scale].
func (v value) counted(scale float64) int64 { return int64(math.Round(v.before / scale)) }

// rate returns the change as a share of the earlier count. An earlier count below 1 is treated as 1.
func (v value) rate() float64 { return v.change() / max(v.before, 1) }

// noise returns the standard deviation of the change that chance alone would produce.
func (v value) noise() float64 { return v.noiseOf(v.length, v.before+v.now) }

// fewPerDay is a number of downloads per day. Below it, most days have the same count, so the daily counts understate the noise.
const fewPerDay = 5

// noiseOf returns the standard deviation of a sum of some days. With few downloads, the daily counts show too little noise, so the
// deviation expected of independent downloads is the lower bound.
func (v value) noiseOf(length int, sum float64) float64 {
	observed := v.dailyNoise() * math.Sqrt(float64(length))
	ifIndependent := math.Sqrt(max(min(sum, fewPerDay*float64(length)), 1))
	return max(observed, ifIndependent)
}

// dailyNoise estimates the standard deviation of one day's count. Subtracting the same weekday of the previous week removes the
// weekly pattern. Subtracting consecutive results from each other removes trends. Taking the median ignores steps and single peaks.
func (v value) dailyNoise() float64 {
	var jumps []float64
	c := v.counts
	for i := week + 1; i < len(c); i++ {
		jumps = append(jumps, math.Abs(c[i]-c[i-week]-c[i-1]+c[i-1-week]))
	}
	if len(jumps) == 0 {
		return 0
	}

	// In a normal distribution, the median absolute value is 0.6745 standard deviations. Each jump combines the counts of four
	// days, so its standard deviation is twice a single day's.
	slices.Sort(jumps)
	return jumps[len(jumps)/2] / 0.6745 / 2
}
