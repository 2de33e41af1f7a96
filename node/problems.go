package node

import (
	"cmp"
	"context"
	"path/filepath"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/node/certificates"
	"github.com/tallygate/tallygate/node/datadir"
)

// lossShown is how long lost events are a problem.
const lossShown = time.Hour

// newProblems creates the finder of problems.
func (n *Node) newProblems() {
	n.problems = problems.New(problems.Options{
		View: n.cluster.View, Reports: originReports{n.analytics.Reports(), n}, Releases: n.releases,
		Cluster: func(ctx context.Context) problems.Cluster {
			return problems.Cluster{Nodes: n.operations.Nodes(ctx), Leaderless: n.cluster.Leaderless(), Started: n.started}
		},
		Reaches: n.operations.Reaches, Domain: n.domains.Status, Certificates: n.certificateState, Logger: n.component("problems"),
	})
	n.registry.MustRegister(n.problems)
	n.stack.Push("checks for problems", n.problems.Close)
}

// recentProblems returns the problems for pages.
func (n *Node) recentProblems(ctx context.Context, scope problems.Scope) (list problems.List, complete bool) {
	return n.problems.List(ctx, scope, problems.Recent)
}

// observed returns what is wrong with this node, for the list of problems on all nodes.
func (n *Node) observed(recording *analytics.Status) (o problems.Observed) {
	add := func(kind, detail, remedy string) {
		if detail != "" {
			o.Faults = append(o.Faults, problems.Fault{Kind: kind, Detail: detail, Remedy: remedy})
		}
	}
	addErr := func(kind string, err error, remedy string) {
		if err != nil {
			add(kind, trust.Explain(err.Error()), remedy)
		}
	}
	addErr(problems.NotReady, n.cluster.Ready(), "")
	addErr(problems.LeaderStuck, n.cluster.CommitErr(), "")
	addErr(problems.CatalogUnsynced, n.cluster.DiskErr(), "")
	addErr(problems.RecordingStopped, n.analytics.Ready(), "")
	addErr(problems.StoreFails, n.analytics.StoreErr(), n.storeRemedy())
	if err := n.exportErr.Load(); err != nil {
		addErr(problems.ExportFails, *err, "")
	}
	if err := n.cluster.StuckDuties(); err != nil {
		cause, remedy, _ := strings.Cut(err.Error(), ". ")
		add(problems.DutyHangs, cause, remedy)
	}
	if err := n.httpsError(); err != nil {
		cause, remedy, _ := strings.Cut(err.Error(), "; ")
		add(problems.HTTPSClosed, cause, remedy)
	}
	add(problems.SignInFails, n.access.ProviderProblem(), "")
	for _, problem := range n.proxies.Problems() {
		cause, remedy, _ := strings.Cut(problem, ". ")
		add(problems.ProxyUntrusted, cause, remedy)
	}
	if file, soon := n.certs.ExpiringFile(time.Now()); soon {
		add(problems.CertificateFile, "the certificate for "+file.Domain+" is valid until "+file.NotAfter.Format("2 January 2006, 15:04 MST"), "")
	}
	if at := n.analytics.Recorder().LastDrop(); time.Since(at) < lossShown && n.analytics.Ready() == nil {
		add(problems.EventsLost, display.Plural(recording.Recorder.Dropped, "event was", "events were")+" dropped since the node started, the last at "+at.UTC().Format("15:04 MST"), "")
	}
	for _, stream := range recording.Streams {
		if time.Since(stream.DestroyedAt) < lossShown {
			o.Faults = append(o.Faults, n.destroyedEvents(stream))
		}
	}
	for _, stream := range recording.Streams {
		if stream.Error != "" && stream.Pending > 0 && n.analytics.StoreErr() == nil {
			add(problems.StoreFails, stream.Error, "")
			break
		}
	}
	if lacks := n.analytics.ReportsLack(); lacks != "" {
		add(problems.ReportsLack, "missing: "+lacks, "")
	} else if c := recording.CatchUp; c != nil && c.Problem+c.Lacks != "" {
		add(problems.StoreIncomplete, cmp.Or(c.Problem, "missing: "+c.Lacks), "")
	}
	add(problems.ClockDoubted, recording.Clock, "")
	if s := recording.Store; s != nil && s.MissingFiles > 0 {
		add(problems.ArchiveDamaged, display.Plural(int64(s.MissingFiles), "file is", "files are")+" missing or damaged", "")
	}
	if s := recording.Store; s != nil && s.Bucket != nil {
		add(problems.ArchiveFails, s.Bucket.Error, "")
	}
	for _, database := range recording.Networks {
		cause, _, _ := strings.Cut(database.Warning(), "; run ")
		add(problems.NetworkDatabase, cause, "")
	}
	for _, p := range n.registryProblems() {
		f := problems.Fault{Kind: problems.RegistrySetup, Detail: p.Detail, At: p.At, Host: p.Registry, Owner: p.Owner}
		if p.RefusesPassword() {
			f.Kind = problems.PasswordRefused
		}
		o.Faults = append(o.Faults, f)
	}
	o.Backup, o.StatisticsBackup = datadir.LastBackup(n.settings.DataDir)
	if s := recording.Store; s != nil {
		o.FirstDay, o.LastEvent = s.FirstDay, s.Newest
	}
	return o
}

// destroyedEvents describes the events that a node's spool lost before this node read them. The count
// starts again when this node has copied events from another one.
func (n *Node) destroyedEvents(stream ingest.Status) problems.Fault {
	name := stream.Node
	if owner := n.cluster.View().NodeByID(stream.Node); owner != nil {
		name = owner.Name
	}

	return problems.Fault{
		Kind: problems.EventsLost,
		Detail: "a damaged file or a power failure destroyed " + display.Plural(stream.Destroyed, "batch", "batches") +
			" of events in the spool of " + name,
		Remedy: "Check the disk of " + name + ", and that its --spool-sync is always",
	}
}

// storeRemedy says what to do if the analytics database can't be used.
func (n *Node) storeRemedy() string {
	return "If the file is damaged, stop the node, and run `tallygate restore --statistics-only` with your backup or archive. " +
		"If you have neither, or another analytics node has the events, move the folder " + filepath.Join(n.settings.DataDir, "analytics") + " away instead"
}

// certificateState returns the certificates that need a person, and the domains that depend on them.
func (n *Node) certificateState() (s problems.CertificateState) {
	now, listed := time.Now(), map[string]bool{}
	add := func(name string, c certificates.Info, shared bool) {
		listed[name] = true
		s.Troubled = append(s.Troubled, problems.Certificate{
			Name: name, Uploaded: c.Kind == "own", Expires: c.NotAfter, WarnAt: c.WarnAt(), Problem: c.Problem, Shared: shared,
		})
	}
	_, shared := n.certs.ExpiringFile(now)
	troubled, valid := n.certs.Troubled()
	for _, c := range troubled {
		add(c.Domain, c, false)
		shared = shared || strings.HasPrefix(c.Domain, "*.")
	}
	if s.Valid = valid; !shared {
		return s
	}
	for d := range n.cluster.View().Domains() {
		if !d.State.Serves() || listed[d.Name] {
			continue
		}
		if c, ok := n.certs.Of(d.Name); ok && c.ExpiresSoon(now) {
			add(d.Name, c, true)
		}
	}
	return s
}
