package peers

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

func TestQueryOfAStoreThatStaysBehindFailsWithTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := &Queries{Behind: func() bool { return true }}
		_, err := own.serve(t.Context(), reportRequest{report.Request{Name: report.TotalsKind.Name}}, io.Discard)

		received := failureOf(err).resolve()
		assert.ErrorIs(t, received, report.ErrBehind, "error that another node receives")
		assert.True(t, tryNext(received), "the next node is tried after %+v", received)
	})
}

func TestBackupWaitsForAsLongAsTheStoreMakesProgress(t *testing.T) {
	const incarnation = "6f1d3c52-7b0e-4a39-9c55-0d2e8a41b7f3"
	stream := RecordedStream{Node: "n1", Segments: []status.Segment{{Incarnation: incarnation, First: 1}}, First: 1, Last: 300}
	b := &Backup{recorded: Recorded{nodes: []Peer{{ID: "n1", Name: "lima"}}, Streams: []RecordedStream{stream}}}

	for stopsAt, want := range map[uint64]string{300: "", 280: "20 batches of events of node lima"} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			oneEachSecond := func(context.Context) (Coverage, error) {
				read := min(uint64(time.Since(began).Seconds()), stopsAt)
				return Coverage{Positions: []store.Position{{Node: "n1", Incarnation: incarnation, Sequence: read}}}, nil
			}

			lacks := b.await(t.Context(), copySource{coverage: oneEachSecond, lacks: func() Lack { return Lack{} }}).String()
			if got, _, _ := strings.Cut(lacks, ","); got != want {
				t.Errorf("a store that stops at %d lacks %q, want %q", stopsAt, got, want)
			}
		})
	}
}
