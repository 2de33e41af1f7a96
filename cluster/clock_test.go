package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/rpc"
)

func TestClocksAreComparedWithTheMedian(t *testing.T) {
	const h = time.Hour
	for name, tt := range map[string]struct {
		clock  time.Duration
		others []time.Duration
		want   time.Duration
	}{
		"no member responds":              {3 * h, nil, 3 * h},
		"one member":                      {3 * h, []time.Duration{h}, 2 * h},
		"one of three is wrong":           {0, []time.Duration{0, -9 * h, 0}, 0},
		"wrong like one of three":         {-9 * h, []time.Duration{0, -9 * h, 0}, -9 * h},
		"right like one of two":           {0, []time.Duration{5 * h, 0}, 0},
		"right like the other of two":     {5 * h, []time.Duration{5 * h, 0}, 0},
		"like neither of two":             {2 * h, []time.Duration{5 * h, 0}, 2 * h},
		"after both of two":               {7 * h, []time.Duration{5 * h, 0}, 2 * h},
		"before both middle ones of four": {0, []time.Duration{8 * h, 2 * h, 1 * h, 3 * h}, -2 * h},
	} {
		t.Run(name, func(t *testing.T) {
			if got := distanceFromMedian(tt.clock, tt.others); got != tt.want {
				t.Errorf("the clock's distance from the median: got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestOneWrongClockKeepsNobodyOut(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		nodes := newCluster(t, "eu", "us")
		opts := joinOptions(t, nodes[0], "wrong", "ap")
		late := start(t, opts)
		awaitStable(t, append(nodes, late), 3)
		late.stop()
		late = late.restart(func(o *Options) { o.clockError = -26 * time.Hour })
		awaitStable(t, append(nodes, late), 3)
		testwait.For(t, "all clocks to be compared", func() error {
			if off, known := late.ClockOffset(testContext(t)); !known || (off+26*time.Hour).Abs() > time.Hour {
				return errors.New("the wrong clock is off by " + off.String())
			}
			if off, known := nodes[1].ClockOffset(testContext(t)); !known || off.Abs() > time.Hour {
				return errors.New("a right clock is off by " + off.String())
			}
			return nil
		})
		if err := late.tryJoin(t, func(in *rpc.JoinRequest) { in.Name = "right" }); err != nil {
			t.Errorf("a node with the right time can't join through a member with a wrong clock: %v", err)
		}
		err := late.tryJoin(t, func(in *rpc.JoinRequest) { in.Clock = in.Clock.Add(-26 * time.Hour) })
		if rpc.CodeOf(err) != rpc.CodeClockOff {
			t.Errorf("a node that is as wrong as the member it joins through: got %v", err)
		}
	})
}
