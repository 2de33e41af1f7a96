package cluster

import (
	"context"
	"slices"
	"time"
)

// maxClockOff is the maximum difference between the clocks of a new node and the members, because
// sessions, event times and salts depend on them. Returning members are exempt: if most clocks
// are wrong, no node could start again.
const maxClockOff = 10 * time.Second

// ClockOffset returns how far this node's clock is ahead of the median of all running nodes, or behind
// it if negative. known is false if no other node responds. It asks them all, which takes up to a
// second.
func (c *Cluster) ClockOffset(ctx context.Context) (off time.Duration, known bool) {
	clocks := c.clockOffsets(ctx)
	low, high := middleValues(clocks)
	return -(low + high) / 2, len(clocks) > 1
}

// clockOffsets returns how far the clocks of the responding members are ahead of this node's clock. The list
// includes this node.
func (c *Cluster) clockOffsets(ctx context.Context) (offsets []time.Duration) {
	for _, m := range c.Members(ctx) {
		if m.Report != nil {
			offsets = append(offsets, time.Duration(m.Report.ClockOffset*float64(time.Millisecond)))
		}
	}
	return offsets
}

// distanceFromMedian returns how far a clock is from the median of the other clocks. With an even number of other clocks, it
// measures from the nearer of the middle two, because either of them could be the wrong clock.
func distanceFromMedian(clock time.Duration, others []time.Duration) time.Duration {
	low, high := middleValues(others)
	if (clock - low).Abs() < (clock - high).Abs() {
		return clock - low
	}
	return clock - high
}

// middleValues returns the median of a list twice, or the middle two values if their number is even. An empty
// list has the median zero.
func middleValues(list []time.Duration) (low, high time.Duration) {
	if len(list) == 0 {
		return 0, 0
	}
	list = slices.Sorted(slices.Values(list))
	return list[(len(list)-1)/2], list[len(list)/2]
}

// now returns the time as other nodes see it in this node's reports.
func (c *Cluster) now() time.Time { return time.Now().Add(c.opts.clockError) }
