package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/apt"
	"github.com/tallygate/tallygate/routing/releases"
)

const (
	pathReleases = "/v1/releases"       // asks the leader to bring a list of releases up to date
	pathFetch    = "/v1/releases/fetch" // asks a node to send a request that the leader can't

	maxRelays  = 3        // nodes that are asked
	maxRelayed = 12 << 20 // bytes of a body
)

// newReleases creates the parts that read releases and public download counts, and registers the handlers for
// requests from other nodes.
func (n *Node) newReleases() {
	store := &webapi.Store{
		View: n.cluster.View, ProposeAs: n.cluster.ProposeAs, Sealer: n.cluster.Sealer(), Token: n.settings.GitHubToken,
		Actor: catalog.Actor{Kind: "node", ID: n.id, Name: n.settings.Name, Operator: true}, Logger: n.component("releases"),
	}
	api := &webapi.Quota{Transport: relay{n}, Now: time.Now}
	n.releaseReader = releases.NewReader(releases.Options{
		Store: store, API: api, Pages: origin.KeepPauses(relay{n}), Files: n.origins.Transport(),
		OnRequest: !n.settings.PublicCounts, Logger: store.Logger,
	})
	n.counters = publiccounts.Options{
		Store: store, Transport: api, Releases: n.releaseReader.All, Off: !n.settings.PublicCounts, Logger: n.component("public counts"),
	}
	n.releases = releases.NewLists(store, n.askForReleases)
	n.latest.Lists, n.apt = n.releases, apt.New(store)
	n.stack.Push("releases", n.releases.Close)

	mux, _ := n.cluster.RPC()
	mux.Handle(pathReleases, rpc.Func(0, n.answerAboutReleases))
	mux.Handle(pathFetch, rpc.Func(0, n.fetch))
}

// downloadsByVersion returns the downloads of a package in the last days.
func (n *Node) downloadsByVersion(ctx context.Context, p *catalog.Package, days int) (map[string]int64, error) {
	to := report.Day.Next(report.Day.Start(time.Now().UTC()))
	rows, err := n.analytics.Reports().Top(ctx, report.Query{Owner: p.Owner, PackageID: p.ID, From: to.AddDate(0, 0, -days), To: to}, report.ByVersion, 1000)
	counts := map[string]int64{}
	for _, row := range rows {
		counts[row.Key] = row.Count
	}
	return counts, err
}

// readReleases is a duty of the leader.
func (n *Node) readReleases(ctx context.Context, term uint64) error {
	if err := n.awaitStart(ctx); err != nil {
		return err
	}
	return n.releaseReader.Run(ctx, term)
}

// signRepositories is a duty of the leader.
func (n *Node) signRepositories(ctx context.Context, term uint64) error {
	if err := n.awaitStart(ctx); err != nil {
		return err
	}
	builder := &apt.Builder{
		Repositories: n.apt, Term: term, Lists: n.releases, Download: n.releaseReader.Download, Hosts: n.origins.Transport(),
		AwaitView: n.cluster.AwaitView,
	}
	return builder.Run(ctx)
}

// readCounters is a duty of the leader.
func (n *Node) readCounters(ctx context.Context, term uint64) error {
	if err := n.awaitStart(ctx); err != nil {
		return err
	}
	return publiccounts.New(n.counters).Run(ctx, term)
}

// releasesAnswer is the leader's answer to a [releases.Question].
type releasesAnswer struct {
	Valid   time.Duration
	Version uint64 // of the catalog with the list
}

func (n *Node) answerAboutReleases(ctx context.Context, q releases.Question) (a releasesAnswer, err error) {
	a.Valid, err = n.releaseReader.Answer(ctx, q)
	a.Version = n.cluster.View().Version()
	return a, err
}

// askForReleases asks the leader, and waits for its catalog.
func (n *Node) askForReleases(ctx context.Context, q releases.Question) (valid time.Duration, err error) {
	var a releasesAnswer
	switch leader := n.cluster.Leader(); leader {
	case "":
		err = releases.ErrNotLeader
	case n.id:
		a, err = n.answerAboutReleases(ctx, q)
	default:
		_, client := n.cluster.RPC()
		err = client.Call(ctx, rpc.Peer{ID: leader}, pathReleases, q, &a)
	}
	if err != nil {
		return 0, err
	}
	return a.Valid, n.publisher.Wait(ctx, a.Version)
}

// fetched is a GET request that one node sends for another, or its response.
type fetched struct {
	URL    string
	Status int
	Header http.Header
	Body   []byte
}

func (n *Node) fetch(ctx context.Context, in fetched) (fetched, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, in.URL, nil)
	if err != nil {
		return fetched{}, err
	}
	req.Header = in.Header
	resp, err := n.origins.Transport().RoundTrip(req)
	if err != nil {
		return fetched{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxRelayed))
	return fetched{Status: resp.StatusCode, Header: resp.Header, Body: body}, err
}

// relay is a transport for GET requests. If this node can't reach a host, others send the request.
type relay struct{ n *Node }

// RoundTrip implements [http.RoundTripper].
func (r relay) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := r.n.origins.Transport().RoundTrip(req)
	if err == nil || errors.Is(err, origin.ErrPrivateAddress) {
		return resp, err
	}
	_, client := r.n.cluster.RPC()
	asked := map[string]bool{} // one node of each region, which shares a network
	for _, m := range r.n.cluster.Roster() {
		if m.Self || m.State != cluster.StateAlive || asked[m.Region] || len(asked) == maxRelays || req.Context().Err() != nil {
			continue
		}
		asked[m.Region] = true
		var out fetched
		if client.Call(req.Context(), rpc.Peer{ID: m.ID}, pathFetch, fetched{URL: req.URL.String(), Header: req.Header}, &out) == nil {
			return &http.Response{StatusCode: out.Status, Header: out.Header, Body: io.NopCloser(bytes.NewReader(out.Body)), Request: req}, nil
		}
	}
	return nil, err
}
