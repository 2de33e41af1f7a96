package filecheck

import (
	"context"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// movedBetween returns how to compare two destinations of a download, or false if the change can't break it.
//
// A failover may be what serves the download today, so the old failovers count. A new first origin must work by itself. A mirror
// may be down, because its clients then get the general origin.
func movedBetween(d Download, from, to destination) (movedDownload, bool) {
	switch {
	case from.onlyCounts, to.onlyCounts && to.route == from.route: // a route that loses its URL is reported as an ended address
		return movedDownload{}, false
	case from.address != to.address && to.isMirror:
		return movedDownload{d, from.withFailovers(), to.withFailovers()}, true
	case from.address != to.address:
		return movedDownload{d, from.withFailovers(), to}, true
	}

	kept := slicesx.Map(to.failovers, func(f destination) string { return f.address })
	dropsFailover := slices.ContainsFunc(from.failovers, func(f destination) bool { return !slices.Contains(kept, f.address) })
	return movedDownload{d, from.withFailovers(), to.withFailovers()}, dropsFailover
}

// withFailovers returns a destination that also succeeds if it is down and its first failover that is up serves the download. It
// asks all at the same time, because one that hangs would leave no time for the next.
func (d destination) withFailovers() destination {
	origins := append([]destination{d}, d.failovers...)
	d.ask = func(ctx context.Context) int {
		ctx, cancel := context.WithCancel(ctx)
		var group sync.WaitGroup
		defer group.Wait()
		defer cancel()

		answers := slicesx.Map(origins, func(o destination) chan int {
			answer := make(chan int, 1)
			group.Go(func() { answer <- o.ask(ctx) })
			return answer
		})

		first := <-answers[0]
		status := first
		for i := 1; i < len(answers) && isDown(status); i++ {
			status = <-answers[i]
		}
		if isSuccess(status) {
			return status
		}
		return first // errors name this host
	}
	return d
}

func isDown(status int) bool {
	return status == noAnswer || status == NoDNSRecord || isConnectionFailure(status)
}
