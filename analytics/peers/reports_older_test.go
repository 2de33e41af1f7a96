package peers

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

// olderReports refuses resolved_version in the words of version 0.7.0.
type olderReports struct{ Reports }

func (olderReports) Changes(_ context.Context, q report.Query, _, _ time.Time, by []report.Dimension, _ int) (map[report.Dimension]report.Changes, error) {
	if by[0] == report.ByResolvedVersion || q.FiltersBy(report.ByResolvedVersion) {
		return nil, fmt.Errorf(`%w: dimension "resolved_version"`, report.ErrQuery)
	}
	return map[report.Dimension]report.Changes{by[0]: {Compared: q.FiltersBy(report.ByVersion)}}, nil
}

func TestOlderNodeIsAskedForRecordedVersions(t *testing.T) {
	older := &Queries{Reports: olderReports{}}
	remote := &Remote{
		Self: "own", Peers: List{{ID: "older", Analytics: true, Alive: true, Complete: true}},
		Caller: importNodes{"older": older.Handlers()[PathReport]}, Logger: slog.New(slog.DiscardHandler),
	}
	q := report.Query{Filters: []report.Filter{{Dimension: report.ByResolvedVersion, Values: []string{"2.1.0"}}}}
	by := []report.Dimension{report.ByResolvedVersion}

	lists, err := remote.Changes(t.Context(), q, time.Time{}, time.Time{}, by, 1)
	require.NoError(t, err)
	if !lists[report.ByResolvedVersion].Compared {
		t.Errorf("got %+v, want the filtered list of versions as resolved_version", lists)
	}

	q.MustResolve = true
	_, err = remote.Changes(t.Context(), q, time.Time{}, time.Time{}, by, 1)
	if !strings.Contains(fmt.Sprint(err), "upgrade all analytics nodes") {
		t.Errorf("got %v, want the advice to upgrade", err)
	}
}
