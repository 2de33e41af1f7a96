package cluster

import (
	"context"
	"encoding/hex"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

const (
	reportTimeout = time.Second // for one member
	reportsAtOnce = 32
)

// Report returns the status that this node reports about itself.
func (c *Cluster) Report() member.Report {
	view := c.View()
	r := member.Report{
		Time:           c.now(),
		Started:        c.started,
		CatalogVersion: view.Version(),
		Digest:         hexDigest(view),
		Behind:         c.replica.Behind(),
		Leader:         c.Leader(),
		Diverged:       c.diverged.Load(),
		Peers:          c.peers.all(),
	}

	group := c.raft.group()
	if group != nil {
		s := group.Status()
		r.Votes, r.Term, r.AppliedIndex, r.CommitIndex = true, s.Term, s.AppliedIndex, s.CommitIndex
		at := group.LastContact()
		if !at.IsZero() {
			r.LeaderContact = &at
		}
	} else {
		_, r.Term, _ = c.leader.current()
	}

	cert := c.ring.Certificate()
	if cert != nil {
		r.CertificateExpires = cert.NotAfter
	}
	if c.opts.Vitals != nil {
		r.Vitals = c.opts.Vitals()
	}
	return r
}

func hexDigest(view *catalog.View) string {
	digest := view.Digest()
	return hex.EncodeToString(digest[:])
}

// requestReport requests a member's report and measures the round trip.
func (c *Cluster) requestReport(ctx context.Context, m *member.Member) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()

	begun := c.now()
	var r member.Report
	if err := c.client.Call(ctx, rpc.Peer{ID: m.ID}, pathReport, nil, &r); err != nil {
		return
	}

	now := c.now()
	took := now.Sub(begun)
	// The report was probably created half way through the round trip.
	r.ClockOffset = milliseconds(r.Time.Sub(begun.Add(took / 2)))
	m.Report, m.LastContact = &r, &now
	m.CatalogVersion = max(m.CatalogVersion, r.CatalogVersion)
	if m.RoundTrip == 0 {
		m.RoundTrip = milliseconds(took)
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
