package node

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/routing/origin"
)

const (
	pathFetch = "/v1/releases/fetch" // asks a node to send a request that the leader can't

	maxRelays  = 3        // nodes that are asked
	maxRelayed = 12 << 20 // bytes of a body
)

// fetched is a GET request that one node sends for another, or its response.
type fetched struct {
	URL    string
	Status int
	Header http.Header
	Body   []byte
}

// relay is a transport for GET requests. If this node can't reach a host, others send the request.
type relay struct {
	cluster *cluster.Cluster
	direct  http.RoundTripper
}

// RoundTrip implements [http.RoundTripper].
func (r relay) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, directErr := r.direct.RoundTrip(req)
	if directErr == nil || errors.Is(directErr, origin.ErrPrivateAddress) {
		return resp, directErr
	}

	_, client := r.cluster.RPC()
	in := fetched{URL: req.URL.String(), Header: req.Header}
	askedRegions := map[string]bool{} // the nodes of a region share a network
	for _, m := range r.cluster.Roster() {
		if len(askedRegions) == maxRelays || req.Context().Err() != nil {
			break
		}
		if m.Self || m.State != member.StateAlive || askedRegions[m.Region] {
			continue
		}
		askedRegions[m.Region] = true

		var out fetched
		if err := client.Call(req.Context(), rpc.Peer{ID: m.ID}, pathFetch, in, &out); err != nil {
			continue
		}
		return &http.Response{
			StatusCode: out.Status,
			Header:     out.Header,
			Body:       io.NopCloser(bytes.NewReader(out.Body)),
			Request:    req,
		}, nil
	}
	return nil, directErr
}

// fetchForPeer sends a request of another node's [relay].
func (n *clusterLayer) fetchForPeer(ctx context.Context, in fetched) (fetched, error) {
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
