package sample

import (
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	newestMinor  = 9  // the versions are 1.0 to 1.9
	newestAge    = 9  // days since the newest release
	releaseEvery = 42 // days
)

// Release is a version that clients request.
type Release struct {
	Version   string
	Published time.Time
}

// Releases returns the releases of the year that ends at the given time, newest first.
func Releases(end time.Time) (list []Release) {
	for i := range newestMinor + 1 {
		list = append(list, Release{fmt.Sprint("1.", newestMinor-i), midnight(end).AddDate(0, 0, -newestAge-i*releaseEvery)})
	}
	return list
}

// latestAt returns the version that was the latest one a number of days before the year's end.
func latestAt(age int) string {
	newer := (age - newestAge + releaseEvery - 1) / releaseEvery
	return fmt.Sprint("1.", max(0, newestMinor-newer))
}

// upgradeDelay draws the days until a client uses a new release. Most upgrade within weeks, and a few after months.
func upgradeDelay(r *rand.Rand) int {
	mean := 14.0
	if r.IntN(8) == 0 {
		mean = 120
	}
	return int(mean * r.ExpFloat64())
}
