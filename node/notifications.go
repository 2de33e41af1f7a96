package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/ui/figures"
)

// newNotifications creates the service that sends notifications.
func (n *Node) newNotifications() {
	var mail *notify.Mail
	if m := n.settings.Mail; m != nil {
		mail = (*notify.Mail)(m)
	}
	// Webhooks have their own pool: their failures say nothing about origins.
	webhooks := origin.New(origin.Options{
		AllowPrivate: n.settings.AllowPrivate, RootCAs: n.settings.OriginCAs, Registerer: prometheus.NewRegistry(),
	})
	n.notify = notify.New(notify.Options{
		View: n.cluster.View, Propose: n.cluster.Propose, ProposeAs: n.cluster.ProposeAs, Sealer: n.cluster.Sealer(),
		Actor: catalog.Actor{Kind: "node", ID: n.id, Name: n.settings.Name, Operator: true},
		Mail:  mail, Transport: webhooks.Transport(), BaseURL: n.publicURL,
		Reports: n.analytics.Reports(), Failures: n.failures, Example: n.exampleFailure, Domains: n.failingDomains, Cluster: n.clusterFailures, Filters: figures.Filters, Complete: n.complete,
		Releases: n.releases, Logger: n.component("notifications"),
	})
	n.stack.Push("webhooks", func(context.Context) error {
		webhooks.CloseIdle()
		return nil
	})
}

// sendNotifications is a duty of the leader.
func (n *Node) sendNotifications(ctx context.Context, term uint64) error {
	if err := n.awaitStart(ctx); err != nil {
		return err
	}
	return n.notify.Run(ctx, term)
}

// awaitStart returns once this node has started. It may become the leader earlier.
func (n *Node) awaitStart(ctx context.Context) error {
	return loop.Until(ctx, 50*time.Millisecond, n.up.Load)
}

// failingDomains returns the problems with an owner's domains and their certificates, or with those of a package.
func (n *Node) failingDomains(owner, packageID string) []notify.Failure {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	list, _ := failuresIn(ctx, n.problems.FindDomains(ctx), owner, packageID) // only failed downloads cause errors
	return list
}

// failures reads the failing origins of all packages. One query for each subscription would keep an idle node busy.
func (n *Node) failures(ctx context.Context) (notify.FailuresOf, error) {
	found, err := n.problems.FindOrigins(ctx)
	if err != nil {
		return nil, err
	}
	return func(owner, packageID string) ([]notify.Failure, error) {
		return failuresIn(ctx, found, owner, packageID)
	}, nil
}

// clusterFailures returns the problems that belong to no owner.
func (n *Node) clusterFailures(ctx context.Context) (failures []notify.Failure, err error) {
	found, err := n.problems.FindCluster(ctx)
	if err != nil {
		return nil, err
	}
	list, err := found.List(ctx, problems.Scope{Cluster: true, NoOwners: true})
	for _, p := range list {
		failures = append(failures, notify.Failure{Origin: p.Key(), Since: p.Since, Title: p.Title + ".", Detail: p.Detail()})
	}
	return failures, err
}

func failuresIn(ctx context.Context, found *problems.Findings, owner, packageID string) (failures []notify.Failure, err error) {
	list, err := found.List(ctx, problems.Scope{Owner: owner, PackageID: packageID, Public: true})
	for _, p := range list {
		failures = append(failures, failureOf(p))
	}
	return failures, err
}

func failureOf(p problems.Problem) notify.Failure {
	return notify.Failure{Origin: p.Host, Since: p.Since, Title: p.Title + ".", Detail: p.Detail(), Silent: !p.Notify || p.Since.IsZero()}
}

// exampleFailure returns a failure of an origin that doesn't exist.
func (n *Node) exampleFailure(_, packageID string) notify.Failure {
	return failureOf(problems.Example(n.cluster.View(), packageID, time.Now()))
}
