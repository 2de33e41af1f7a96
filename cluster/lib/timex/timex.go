// Package timex provides min and max for times. If times are equal, the functions return the first of them, with its zone.
package timex

import (
	"slices"
	"time"
)

// Earliest returns the earliest of one or more times.
func Earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }

// Latest returns the latest of one or more times.
func Latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
