package publiccounts

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestADayWithoutARowIsQuietOnlyIfThatIsPlausible(t *testing.T) {
	const none = -1
	for name, tt := range map[string]struct{ rows, want []int64 }{
		"a small project":   {[]int64{3, none, 1, none, none, none}, []int64{3, 0, 1, 0, none, none}},
		"only on workdays":  {[]int64{60, none, 70, none, none, none}, []int64{60, 0, 70, 0, none, none}},
		"the service lags":  {[]int64{80, 80, 80, 80, 80, 80, 80, none, 80, none, none, none}, []int64{80, 80, 80, 80, 80, 80, 80, none, 80, none, none, none}},
		"it has missed one": {[]int64{5000, none, 5000, 5000, none, none}, []int64{5000, none, 5000, 5000, none, none}},
	} {
		first := time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)
		asMap := func(counts []int64) map[time.Time]int64 {
			days := map[time.Time]int64{}
			for i, n := range counts {
				if n != none {
					days[first.AddDate(0, 0, i)] = n
				}
			}
			return days
		}

		days := asMap(tt.rows)
		addQuietDays(days, first.AddDate(0, 0, len(tt.rows)))
		assert.Equal(t, asMap(tt.want), days, name)
	}
}
