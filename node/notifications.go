package node

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/routing/origin"
)

// newNotifications returns the service that sends notifications, including notifications about the problems that
// the finder reports.
func (n *gatewayLayer) newNotifications(finder *problems.Finder) *notify.Service {
	found := failures{finder}
	return notify.New(notify.Options{
		View:      n.cluster.View,
		Propose:   n.cluster.Propose,
		ProposeAs: n.cluster.ProposeAs,
		Sealer:    n.cluster.Sealer(),
		Actor:     n.auditActor(),

		Mail:         (*notify.Mail)(n.settings.Mail),
		StoredMail:   n.storedMail,
		AllowPrivate: n.settings.AllowPrivate,
		Transport:    n.newGuardedTransport("webhooks"),
		BaseURL:      n.publicURL,
		Paused:       n.isCopy,

		Reports:  n.analytics.Reports(),
		Complete: n.hasAllEvents,
		Releases: n.releases.lists,
		Counters: n.releases.publicCounts.Of,

		Failures: found.ofOrigins,
		Domains:  found.ofDomains,
		Cluster:  found.ofCluster,
		Example:  n.exampleFailure,

		Outages:        n.outages.All,
		SettledOutages: n.outages.Settled,

		Logger: n.component("notifications"),
	})
}

// newGuardedTransport returns a transport for URLs that users have typed. It has its own pool, because its failures say nothing
// about origins.
func (n *process) newGuardedTransport(name string) http.RoundTripper {
	pool := origin.New(origin.Options{
		AllowPrivate: n.settings.AllowPrivate,
		RootCAs:      n.settings.OriginCAs,
		Registerer:   prometheus.NewRegistry(),
	})
	n.stack.Push(name, func(context.Context) error {
		pool.CloseIdle()
		return nil
	})
	return pool.Transport()
}

// hasAllEvents returns an error that names the events missing from reports, or nil.
func (n *storageLayer) hasAllEvents(context.Context) error {
	missing := n.analytics.ReportsLack()
	if missing.Any() {
		return fmt.Errorf("this node doesn't have all events yet; missing: %s", missing)
	}
	return nil
}

// exampleFailure returns a failure of an origin that doesn't exist.
func (n *clusterLayer) exampleFailure(_, packageID string) notify.Failure {
	return failureOf(problems.Example(n.cluster.View(), packageID, time.Now()))
}

// failures turns problems into what notifications report.
type failures struct{ finder *problems.Finder }

// ofDomains returns the problems with an owner's domains and their certificates. If packageID isn't empty, it returns only the
// problems that affect that package.
func (f failures) ofDomains(owner, packageID string) []notify.Failure {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()

	list, _ := failuresIn(ctx, f.finder.FindDomains(ctx), owner, packageID) // only failed downloads cause errors
	return list
}

// ofOrigins reads the failing origins of all packages. One query for each subscription would keep an idle node busy.
func (f failures) ofOrigins(ctx context.Context) (notify.FailuresOf, error) {
	found, err := f.finder.FindOrigins(ctx)
	if err != nil {
		return nil, err
	}
	return func(owner, packageID string) ([]notify.Failure, error) {
		return failuresIn(ctx, found, owner, packageID)
	}, nil
}

// ofCluster returns the problems that belong to no owner.
func (f failures) ofCluster(ctx context.Context) (all []notify.Failure, err error) {
	found, err := f.finder.FindCluster(ctx)
	if err != nil {
		return nil, err
	}

	list, err := found.List(ctx, problems.Scope{Cluster: true, NoOwners: true})
	for _, p := range list {
		failure := notify.Failure{Key: p.Key(), Since: p.Since, Title: p.Title + ".", Detail: p.Detail()}
		if p.Check == problems.Backups {
			// If the node was switched off for a week, the backup looks long overdue until the archive's first round ends. So
			// measure the problem's duration from when the leader first sees it.
			failure.Since = time.Time{}
		}
		all = append(all, failure)
	}
	return all, err
}

func failuresIn(ctx context.Context, found *problems.Findings, owner, packageID string) (all []notify.Failure, err error) {
	list, err := found.List(ctx, problems.Scope{Owner: owner, PackageID: packageID, Public: true})
	for _, p := range list {
		all = append(all, failureOf(p))
	}
	return all, err
}

func failureOf(p problems.Problem) notify.Failure {
	return notify.Failure{
		Key:    p.Host,
		Since:  p.Since,
		Title:  p.Title + ".",
		Detail: p.Detail(),
		Silent: !p.Notify || p.Since.IsZero(),
	}
}
