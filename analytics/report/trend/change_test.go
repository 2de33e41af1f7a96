package trend_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report/trend"
)

func TestChangesInWords(t *testing.T) {
	for counts, want := range map[[2]float64]string{
		{0, 0}: "", {3, 3}: "steady", {101, 100}: "steady", {99, 100}: "steady", {1_019_000, 1_000_000}: "steady",
		{9, 0}: "was 0", {10, 0}: "up from 0", {0, 9}: "was 9", {0, 10}: "down 100%",
		{65, 35}: "was 35", {66, 35}: "up 89%", {35, 65}: "was 65", {34, 65}: "down 48%", {10, 1}: "was 1",
		{1030, 1000}: "was 1,000", {103_000, 100_000}: "up 3%", {999, 100}: "up 899%", {2000, 100}: "up ×20", {1, 1000}: "down 99%",
	} {
		if got := trend.Between(counts[0], counts[1]).String(); got != want {
			t.Errorf("%v: got %q, want %q", counts, got, want)
		}
	}
}

func TestPagesHaveTwoFormsOfChange(t *testing.T) {
	for counts, want := range map[[2]float64]string{
		{0, 0}: "", {101, 100}: "was 100", {10, 9}: "was 9",
		{10, 0}: "from 0", {0, 10}: "100%", {66, 35}: "89%", {2000, 100}: "1,900%", {50_000, 10}: ">9,999%",
	} {
		assert.Equal(t, want, trend.Between(counts[0], counts[1]).Label(), counts)
	}
}

func TestChanceNamesWhatAShorterMonthCounted(t *testing.T) {
	c := trend.Comparison{Verdict: trend.Comparable, Scale: 31.0 / 28}
	assert.Equal(t, "was 280", c.Change(340, 280).String())
}

func TestMeansAreJudgedByTheirSums(t *testing.T) {
	for days, want := range map[int]string{2: "was 4.5", 28: "up 100%"} {
		mean := trend.Average{PerDay: 9, Previous: new(4.5), Days: trend.LastDays(date(time.July, 1), days)}
		if got := mean.Change().String(); got != want {
			t.Errorf("over %d days: got %q, want %q", days, got, want)
		}
	}
}

// simulatedPeriod returns the downloads of 28 days, of which a third come in bursts of four.
func simulatedPeriod(random *rand.Rand, perDay float64) float64 {
	arrivals := func(expected float64) (n float64) {
		for at := random.ExpFloat64(); at < expected; at += random.ExpFloat64() {
			n++
		}
		return n
	}

	third := 28 * perDay / 3
	return arrivals(2*third) + 4*arrivals(third/4)
}

func TestSteadyProjectsSeldomGetAnArrow(t *testing.T) {
	const projects = 400
	shares := []float64{0.5, 0.25, 0.12, 0.08, 0.04, 0.01} // the rows of a list

	for _, perDay := range []float64{5, 40, 1000} {
		random := rand.New(rand.NewPCG(1, 2))
		var all, arrows int
		show := func(now, before float64) {
			if now > 0 {
				all++
			}
			if trend.Between(now, before).Moved() {
				arrows++
			}
		}

		for range projects {
			var total, totalBefore float64
			for _, share := range shares {
				now := simulatedPeriod(random, share*perDay)
				before := simulatedPeriod(random, share*perDay)
				show(now, before)
				total += now
				totalBefore += before
			}
			show(total, totalBefore)
		}

		t.Logf("%g a day: %d of %d figures have an arrow", perDay, arrows, all)
		if 20*arrows > all {
			t.Errorf("%g a day: more than one figure in 20 has an arrow", perDay)
		}
	}
}

func TestARiseByHalfIsShown(t *testing.T) {
	const runs = 1000
	random := rand.New(rand.NewPCG(1, 2))

	shown := 0
	for range runs {
		if trend.Between(simulatedPeriod(random, 60), simulatedPeriod(random, 40)).Up() {
			shown++
		}
	}

	t.Logf("shown in %d of %d runs", shown, runs)
	if 100*shown < 99*runs {
		t.Error("want at least 99 of 100")
	}
}
