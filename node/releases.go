package node

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/imagetags"
	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/protocol/repository"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/refresh"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// releaseParts are the parts with data that the leader reads from forges and registries, and stores in the catalog.
type releaseParts struct {
	store        *webapi.Store
	reader       *releases.Reader // runs on the leader
	lists        *releases.Lists  // what the reader has stored
	repositories repository.Kinds
	publicCounts *publiccounts.Reader
}

// newReleases returns the parts that read releases and public download counts.
func (n *clusterLayer) newReleases(c *cluster.Cluster, origins *origin.Pool) releaseParts {
	store := &webapi.Store{
		View:      c.View,
		ProposeAs: c.ProposeAs,
		Sealer:    c.Sealer(),
		Token:     n.settings.GitHubToken,
		Actor:     n.auditActor(),
		Logger:    n.component("releases"),
	}
	transport := relay{cluster: c, direct: origins.Transport()}
	api := &webapi.Quota{Transport: transport, Now: time.Now}

	reader := releases.NewReader(releases.Options{
		Store:     store,
		API:       api,
		Pages:     transport,
		Files:     origins.Transport(),
		OnRequest: !n.settings.PublicCounts,
		Logger:    store.Logger,
	})

	lists := releases.NewLists(store, n.askForReleases)
	n.stack.Push("releases", lists.Close)

	return releaseParts{
		store:        store,
		reader:       reader,
		lists:        lists,
		repositories: repository.New(store),
		publicCounts: publiccounts.New(publiccounts.Options{
			Store:     store,
			Transport: api,
			Releases:  reader.All,
			Off:       !n.settings.PublicCounts,
			CanStore:  func() bool { return len(c.OldMembers()) == 0 },
			Logger:    n.component("public counts"),
		}),
	}
}

// newWithdrawals returns the finder of what a withdrawal of a version would affect.
func (n *clusterLayer) newWithdrawals(index *python.Handler, images *container.Handler) *withdraw.Finder {
	finder := &withdraw.Finder{
		Lists:     n.releases.lists,
		Python:    index.Files,
		Tags:      images.Tags,
		Digest:    images.Digest,
		Downloads: n.downloadsByVersion,
		Names:     n.downloadedNames,
	}
	n.stack.Push("lists of tags", func(context.Context) error {
		finder.Close()
		return nil
	})
	return finder
}

// newTagFinder returns the actor that finds the releases of pulled digests, or nil on a node without a store.
func (n *gatewayLayer) newTagFinder() *imagetags.Finder {
	store := n.analytics.ImageTags()
	if store == nil {
		return nil
	}

	return &imagetags.Finder{
		Store:      store,
		Registries: n.images.NewLookups(),
		Package:    func(id string) *catalog.Package { return n.cluster.View().Package(id) },
		Logger:     n.component("image tags"),
	}
}

// newWaiter returns the waiter for release jobs.
func (n *clusterLayer) newWaiter(versions *withdraw.Finder) *refresh.Waiter {
	return &refresh.Waiter{Lists: n.releases.lists, Repositories: n.releases.repositories, Versions: versions.Releases, HasTag: versions.HasTag}
}

// downloadsByVersion returns the downloads of a package in the last days.
func (n *storageLayer) downloadsByVersion(ctx context.Context, p *catalog.Package, days int) (map[string]int64, error) {
	q := lastDays(p, days)
	rows, err := n.analytics.Reports().Top(ctx, q, report.ReleaseDimension(p), 1000)

	counts := map[string]int64{}
	for _, row := range rows {
		counts[row.Key] = row.Count
	}
	if err != nil || p.Type != catalog.Docker {
		return counts, err
	}

	// Also count the tags that name a commit or a date. They can be withdrawn too, but the query above may have attributed their
	// pulls to a release.
	isCommitOrDate := versioning.CommitsAndDates(p, slices.Collect(maps.Keys(counts)))
	rows, err = n.analytics.Reports().Top(ctx, q, report.ByVersion, 1000)
	for _, row := range rows {
		if isCommitOrDate(row.Key) {
			counts[row.Key] = row.Count
		}
	}
	return counts, err
}

// downloadedNames returns the names of the charts or packages that were downloaded in any of the given versions. It searches the
// events of the last year that haven't expired.
func (n *storageLayer) downloadedNames(ctx context.Context, p *catalog.Package, versions []string) (names []string, err error) {
	q := lastDays(p, 365).Where(report.Filter{Dimension: report.ByVersion, Values: versions})
	rows, _, err := report.TopWithinRetention(ctx, n.analytics.Reports(), q, report.OfVariable(variables.PackageName), 1000)
	for _, row := range rows {
		if row.Key != "" {
			names = append(names, row.Key)
		}
	}
	return names, report.UnlessExpired(err)
}

// lastDays returns the query for a package's downloads in the days up to and including today.
func lastDays(p *catalog.Package, days int) report.Query {
	tomorrow := report.Day.Next(report.Day.Start(time.Now().UTC()))
	return report.Query{Owner: p.Owner, PackageID: p.ID, From: tomorrow.AddDate(0, 0, -days), To: tomorrow}
}

// signRepositories returns the leader's duty for a kind of repository.
func (n *clusterLayer) signRepositories(kind catalog.Repository) dutyFunc {
	return func(ctx context.Context, term uint64) error {
		builder := &repository.Builder{
			Repositories: n.releases.repositories[kind],
			Term:         term,
			Lists:        n.releases.lists,
			Download:     n.releases.reader.Download,
			Hosts:        n.origins.Transport(),
			AwaitView:    n.cluster.AwaitView,
		}
		return builder.Run(ctx)
	}
}

// readCounters returns the counters that the leader should read, or nil if it reads none.
func (n *clusterLayer) readCounters() publiccounts.Counters {
	if !n.settings.PublicCounts {
		return nil
	}
	return n.releases.publicCounts.Of
}

// readPublicCounts is a duty of the leader.
func (n *clusterLayer) readPublicCounts(ctx context.Context, term uint64) error {
	return n.releases.publicCounts.Run(ctx, term)
}

// pathReleases asks the leader to bring a list of releases up to date.
const pathReleases = "/v1/releases"

// handleReleaseCalls registers the handlers for other nodes' requests about releases.
func (n *clusterLayer) handleReleaseCalls() {
	mux, _ := n.cluster.RPC()
	mux.Handle(pathReleases, rpc.Func(0, n.answerAboutReleases))
	mux.Handle(pathFetch, rpc.Func(0, n.fetchForPeer))
}

// releasesAnswer is the leader's answer to a [releases.Question].
type releasesAnswer struct {
	Valid   time.Duration
	Version uint64 // of the catalog with the list
}

func (n *clusterLayer) answerAboutReleases(ctx context.Context, q releases.Question) (releasesAnswer, error) {
	valid, err := n.releases.reader.Answer(ctx, q)
	return releasesAnswer{Valid: valid, Version: n.cluster.View().Version()}, err
}

// askForReleases asks the leader, and waits for its catalog.
func (n *clusterLayer) askForReleases(ctx context.Context, q releases.Question) (valid time.Duration, err error) {
	var answer releasesAnswer
	leader := n.cluster.Leader()
	switch leader {
	case "":
		err = releases.ErrNotLeader
	case n.id:
		answer, err = n.answerAboutReleases(ctx, q)
	default:
		_, client := n.cluster.RPC()
		err = client.Call(ctx, rpc.Peer{ID: leader}, pathReleases, q, &answer)
	}
	if err != nil {
		return 0, err
	}

	return answer.Valid, n.publisher.Wait(ctx, answer.Version)
}
