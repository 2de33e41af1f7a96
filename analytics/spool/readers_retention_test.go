package spool

import (
	"errors"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestTheRetentionInForceIsKnownAlsoWhileTheSpoolIsClosed(t *testing.T) {
	reports := map[string]Position{
		"silent":     {},
		"older":      {Retention: time.Hour},
		"shortening": {Retention: time.Hour, InForce: 2 * time.Hour},
		"forever":    {Retention: Forever, InForce: Forever},
	}
	want := map[string]time.Duration{"older": time.Hour, "shortening": 2 * time.Hour, "forever": 0}

	s := open(t, Options{})
	for id, p := range reports {
		p.Incarnation = s.Status().Incarnation
		require.NoError(t, ReportPosition(s.running.Load().conn, "n1", id, p, testwait.Timeout))
	}
	if got := s.Retentions(); !maps.Equal(got, want) {
		t.Errorf("retentions by reader while the spool is open: got %v, want %v", got, want)
	}

	s.Close(t.Context())
	saved := map[string]time.Duration{}
	for id := range reports {
		if kept := SavedRetention(s.opts.Dir, id); kept != nil {
			saved[id] = *kept
		}
	}
	if !maps.Equal(saved, want) {
		t.Errorf("saved %v, want %v", saved, want)
	}
}

func TestTheLaterReportOfARetentionCountsAfterAChangeOfServers(t *testing.T) {
	dir := t.TempDir()
	earlier := reader{Reported: time.Unix(1, 0), Retention: time.Hour}
	later := reader{Reported: time.Unix(2, 0), Retention: 2 * time.Hour}
	err := errors.Join(
		durable.WriteJSON(filepath.Join(dir, readersFile), map[string]reader{"embedded": later, "external": earlier}),
		durable.WriteJSON(filepath.Join(dir, externalReadersFile), map[string]reader{"embedded": earlier, "external": later}),
	)
	require.NoError(t, err)

	for _, id := range []string{"embedded", "external"} {
		got := SavedRetention(dir, id)
		require.NotNil(t, got, "saved retention of the reader %q", id)
		assert.Equal(t, later.Retention, *got, "saved retention of the reader %q", id)
	}
}
