package sample

import (
	"iter"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	days       = 365
	growth     = 3    // factor by which traffic grows over the year
	atWeekends = 0.45 // as a fraction of a working day's traffic
)

// times yields the times of requests in order, each with its age in days. perDay is their number on a working day at the
// year's end.
func (y Year) times(r *rand.Rand, perDay float64) iter.Seq2[time.Time, int] {
	return func(yield func(time.Time, int) bool) {
		for age := days - 1; age >= 0; age-- {
			day := midnight(y.End).AddDate(0, 0, -age)
			noise := 0.95 + 0.1*r.Float64()

			// The sum of two random values has its peak at noon.
			offsets := make([]time.Duration, int(perDay*y.traffic(day, age)*noise))
			for i := range offsets {
				offsets[i] = time.Duration((r.Float64() + r.Float64()) * float64(12*time.Hour))
			}
			slices.Sort(offsets)

			for _, offset := range offsets {
				at := day.Add(offset).Truncate(time.Second)
				if !at.Before(y.End) || !yield(at, age) {
					return
				}
			}
		}
	}
}

// traffic returns a day's request volume, relative to a working day at the year's end.
func (y Year) traffic(day time.Time, age int) float64 {
	share := 1 - (1-1.0/growth)*float64(age)/days
	if day.Weekday() == time.Saturday || day.Weekday() == time.Sunday {
		share *= atWeekends
	}

	isFirstOrLast := age < 4 || age >= days-4
	switch {
	case !y.Sparse:
		return share
	case isFirstOrLast || age%14 == 0:
		return share / 10
	}
	return 0
}

func midnight(t time.Time) time.Time { return t.UTC().Truncate(24 * time.Hour) }

// pick draws an element. Each is equally likely.
func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

// pickEarly draws an element. Earlier ones are more likely: half of the draws are from the first fifth.
func pickEarly[T any](r *rand.Rand, list []T) T {
	return list[int(r.Float64()*r.Float64()*float64(len(list)))]
}

// pickByRank draws an element by Zipf's law: the nth is about n times rarer than the first.
func pickByRank[T any](r *rand.Rand, list []T) T {
	return list[int(math.Pow(float64(len(list)+1), r.Float64()))-1]
}
