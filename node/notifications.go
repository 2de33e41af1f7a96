package node

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics/notify"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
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
		Reports: n.analytics.Reports(), Failures: n.failures, Example: n.exampleFailure, Domains: n.failingDomains, Filters: figures.Filters, Complete: n.complete,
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
	for !n.up.Load() {
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// failingDomains returns the domains that are about to fail, because their DNS records have disappeared or
// their certificate has expired or will soon.
func (n *Node) failingDomains(owner, packageID string) (list []notify.Failure) {
	view, now := n.cluster.View(), time.Now()
	p := view.Package(packageID)
	for d := range view.DomainsOf(owner) {
		if !d.State.Serves() || p != nil && !slices.ContainsFunc(p.Domains, func(pd catalog.PackageDomain) bool { return pd.Name == d.Name }) {
			continue
		}
		if d.State == catalog.Failing {
			s := n.domains.Status(view, d)
			f := notify.Failure{Origin: d.Name, Since: now, Title: d.Name + " is about to stop working.", Detail: s.Summary + " " + s.Todo}
			if check := view.DomainCheck(d.ID); check != nil {
				f.Since = check.FailingSince
			}
			list = append(list, f)
			continue
		}
		c, ok := n.certs.Of(d.Name)
		if !ok || !c.ExpiresSoon(now) {
			continue
		}
		title := "The certificate of " + d.Name + " expires on " + c.NotAfter.UTC().Format("2 January 2006, 15:04 MST") + "."
		if now.After(c.NotAfter) {
			title = "The certificate of " + d.Name + " has expired."
		}
		detail := n.certificateOf(d.Name).Text
		if c.Kind == "acme" && c.Problem == "" {
			detail = "It was not renewed automatically. Ask an operator to check the log of the leader."
		}
		list = append(list, notify.Failure{Origin: d.Name, Since: c.WarnAt(), Title: title, Detail: detail})
	}
	return list
}

// failures reads the failing origins of all packages, and describes them like the admin pages. One query for each
// subscription would keep an idle node busy.
func (n *Node) failures(ctx context.Context) (notify.FailuresOf, error) {
	now, view, reports := time.Now(), n.cluster.View(), originReports{n.analytics.Reports(), n}
	all, more, err := figures.ReadFailures(ctx, reports, view, "", "", now)
	if err != nil {
		return nil, err
	}
	if more {
		return func(owner, packageID string) ([]notify.Failure, error) {
			failures, _, err := figures.ReadFailures(ctx, reports, view, owner, packageID, now)
			return n.describeFailures(failures, now), err
		}, nil
	}
	type subject struct{ owner, packageID string }
	found := map[subject][]report.Failure{}
	for _, f := range all {
		owner := view.Package(f.PackageID).Owner
		for _, s := range []subject{{owner, ""}, {owner, f.PackageID}} {
			found[s] = append(found[s], f)
		}
	}
	return func(owner, packageID string) ([]notify.Failure, error) {
		return n.describeFailures(found[subject{owner, packageID}], now), nil
	}, nil
}

func (n *Node) describeFailures(failures []report.Failure, now time.Time) (list []notify.Failure) {
	for _, p := range figures.OriginProblems(n.cluster.View(), failures, now) {
		list = append(list, notify.Failure{Origin: p.Origin, Since: p.Since, Title: p.Title, Detail: p.Detail})
	}
	return list
}

// exampleFailure returns a failure of an origin that doesn't exist.
func (n *Node) exampleFailure(_, packageID string) notify.Failure {
	now := time.Now()
	f := report.Failure{PackageID: packageID, Origin: "registry.example.org", Status: http.StatusBadGateway, Requests: 4, Since: now.Add(-10 * time.Minute)}
	failures := []report.Failure{f}
	if packageID == "" {
		f.PackageID = "another" // the text then has the number of packages instead of a name
		failures = append(failures, f)
	}
	return n.describeFailures(failures, now)[0]
}
