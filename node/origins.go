package node

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/filecheck"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/origin"
)

const (
	pathFileChecks = "/v1/file-checks" // asks the leader which origins refuse files

	fileChecksInterval = 5 * time.Second
	fileChecksAge      = 10 * time.Minute // maximum age of results without a leader
)

// checkFiles is a duty of the leader.
func (n *Node) checkFiles(ctx context.Context, _ uint64) error {
	if !n.settings.CheckFiles {
		n.origins.SetFileChecks(origin.FileChecks{Changed: time.Now().UTC()})
		<-ctx.Done()
		return ctx.Err()
	}
	if err := n.awaitStart(ctx); err != nil {
		return err
	}
	return filecheck.New(filecheck.Options{
		View: n.cluster.View, Table: n.publisher.Table, Reports: n.analytics.Reports(), Recorder: n.analytics.Recorder(),
		Origins: n.origins, Latest: n.latest, Logger: n.component("files"),
	}).Run(ctx, 0)
}

// fileChecks is the actor that copies the results of the leader's requests for files.
type fileChecks struct{ *Node }

// newFileChecks returns the actor, and registers the handler for requests from other nodes.
func (n *Node) newFileChecks() fileChecks {
	mux, _ := n.cluster.RPC()
	mux.Handle(pathFileChecks, rpc.Func(0, func(_ context.Context, known time.Time) (*origin.FileChecks, error) {
		checks := n.origins.FileChecks()
		if checks.Changed.Equal(known) {
			return nil, nil
		}
		return &checks, nil
	}))
	return fileChecks{n}
}

// String returns the actor's name for the supervisor's log.
func (fileChecks) String() string { return "file checks" }

// Serve copies the results until ctx ends.
func (f fileChecks) Serve(ctx context.Context) error {
	_, client := f.cluster.RPC()
	heard := time.Now()
	for range loop.Every(ctx, fileChecksInterval) {
		leader, known := f.cluster.Leader(), f.origins.FileChecks()
		if leader == f.id {
			heard = time.Now()
			continue
		}
		if leader != "" {
			var checks *origin.FileChecks
			asking, cancel := context.WithTimeout(ctx, askTimeout)
			err := client.Call(asking, rpc.Peer{ID: leader}, pathFileChecks, known.Changed, &checks)
			cancel()
			if err == nil {
				heard = time.Now()
				if checks != nil {
					f.origins.SetFileChecks(*checks)
				}
			}
		}
		if time.Since(heard) > fileChecksAge && !known.Changed.IsZero() {
			f.origins.SetFileChecks(origin.FileChecks{})
		}
	}
	return ctx.Err()
}

// originReports adds origins that refuse files to the failures found in events.
type originReports struct {
	peers.Reports
	n *Node
}

// Failures implements [peers.Reports].
func (r originReports) Failures(ctx context.Context, q report.Query, limit int) ([]report.Failure, error) {
	list, err := r.Reports.Failures(ctx, q, limit)
	view := r.n.cluster.View()
	for _, f := range r.n.origins.FileChecks().Refusals {
		p := view.Package(f.PackageID)
		if p == nil || q.PackageID != "" && q.PackageID != p.ID || q.Owner != "" && q.Owner != p.Owner {
			continue
		}
		list = append(list, report.Failure{
			PackageID: p.ID, Origin: f.Host(), Status: f.Status, Since: f.Since, Last: time.Now(),
			Answer: f.Answer, Retry: f.Retry, Failover: f.Failover,
		})
	}
	return list, err
}
