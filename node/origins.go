package node

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/filecheck"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/origin"
)

// newOrigins returns the connections to origins, and their health.
func (n *storageLayer) newOrigins() *origin.Pool {
	return origin.New(origin.Options{
		AllowPrivate: n.settings.AllowPrivate,
		RootCAs:      n.settings.OriginCAs,
		Around:       n.tracer.Transport,
		Logger:       n.logger,
		Registerer:   n.registry,
	})
}

const (
	pathFileChecks = "/v1/file-checks" // asks the leader which origins refuse files

	fileChecksInterval = 5 * time.Second
	fileChecksAge      = 10 * time.Minute // maximum age of results without a leader
)

// destinationTester returns what tries the new destinations of packages, or nil if files aren't checked.
func (n *gatewayLayer) destinationTester() *filecheck.Tester {
	if !n.settings.CheckFiles {
		return nil
	}
	return filecheck.NewTester(filecheck.TesterOptions{
		Reports: n.analytics.Reports(), Registries: n.images, Indexes: n.index, Releases: n.releases.lists,
		Transport: n.origins.Transport(), Latest: n.latest,
	})
}

// newDestinations returns what asks hosts about the URLs of redirects, or nil if files aren't checked.
func (n *gatewayLayer) newDestinations() *destination.Verdicts {
	if !n.settings.CheckFiles {
		return nil
	}

	verdicts := destination.New(n.origins.Transport())
	n.stack.Push("downloads that wait for their destination", verdicts.Close)
	return verdicts
}

// checkFiles is a duty of the leader.
func (n *gatewayLayer) checkFiles(ctx context.Context, term uint64) error {
	if !n.settings.CheckFiles {
		// Publish empty results, so that all nodes drop the results of an earlier leader.
		n.origins.SetFileChecks(origin.FileChecks{Changed: time.Now().UTC()})
		<-ctx.Done()
		return ctx.Err()
	}

	checker := filecheck.New(filecheck.Options{
		View:     n.cluster.View,
		Table:    n.publisher.Table,
		Reports:  n.analytics.Reports(),
		Recorder: n.analytics.Recorder(),
		Origins:  n.origins,
		Latest:   n.latest,
		Tester:   n.destinationTester(),
		Logger:   n.component("files"),
	})
	return checker.Run(ctx, term)
}

// handleFileCheckCalls gives other nodes the results of checkFiles, if they have changed since the time in the request.
func (n *clusterLayer) handleFileCheckCalls() {
	mux, _ := n.cluster.RPC()
	mux.Handle(pathFileChecks, rpc.Func(0, func(_ context.Context, known time.Time) (*origin.FileChecks, error) {
		checks := n.origins.FileChecks()
		if checks.Changed.Equal(known) {
			return nil, nil
		}
		return &checks, nil
	}))
}

// fileChecks is the actor that copies the results of the leader's requests for files.
type fileChecks struct{ n *clusterLayer }

// String returns the actor's name for the supervisor's log.
func (fileChecks) String() string { return "file checks" }

// Serve copies the results until ctx ends.
func (f fileChecks) Serve(ctx context.Context) error {
	lastCopied := time.Now()
	for range loop.Every(ctx, fileChecksInterval) {
		if f.copyFromLeader(ctx) {
			lastCopied = time.Now()
			continue
		}

		hasResults := !f.n.origins.FileChecks().Changed.IsZero()
		if hasResults && time.Since(lastCopied) > fileChecksAge {
			f.n.origins.SetFileChecks(origin.FileChecks{})
		}
	}
	return ctx.Err()
}

// copyFromLeader fetches the leader's file checks, and reports whether this node's results are then up to date.
func (f fileChecks) copyFromLeader(ctx context.Context) bool {
	leader := f.n.cluster.Leader()
	switch leader {
	case "":
		return false
	case f.n.id:
		return true
	}

	known := f.n.origins.FileChecks().Changed
	var changed *origin.FileChecks
	if err := f.n.call(ctx, askTimeout, leader, pathFileChecks, known, &changed); err != nil {
		return false
	}
	if changed != nil {
		f.n.origins.SetFileChecks(*changed)
	}
	return true
}

// reportsWithRefusals returns reports whose failures also include the origins that refuse files.
func (n *clusterLayer) reportsWithRefusals() *report.Client {
	return n.analytics.Reports().Override(report.FailuresKind, n.failuresWithRefusals)
}

func (n *clusterLayer) failuresWithRefusals(ctx context.Context, q report.Query, args report.LimitArgs) ([]report.Failure, error) {
	list, err := n.analytics.Reports().Failures(ctx, q, args.Limit)

	view := n.cluster.View()
	for _, f := range n.origins.FileChecks().Refusals {
		p := view.Package(f.PackageID)
		if p == nil {
			continue
		}
		otherPackage := q.PackageID != "" && q.PackageID != p.ID
		otherOwner := q.Owner != "" && q.Owner != p.Owner
		if otherPackage || otherOwner {
			continue
		}

		list = append(list, report.Failure{
			PackageID: p.ID,
			Origin:    f.Host(),
			Status:    f.Status,
			Since:     f.Since,
			Last:      time.Now(),
			Answer:    f.Answer,
			Retry:     f.Retry,
			Failover:  f.Failover,
		})
	}
	return list, err
}
