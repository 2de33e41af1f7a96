package peers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/tallygate/tallygate/analytics/report"
)

// Reports returns a client whose reports are answered as described at [Remote].
func (r *Remote) Reports() *report.Client { return report.NewClient(r.runReport) }

func (r *Remote) runReport(ctx context.Context, req report.Request) (any, error) {
	if req.Name == report.OrphansKind.Name && !r.clusterHasStore() {
		return nil, nil // a cluster without statistics has no orphans
	}
	return r.route(ctx, io.Discard, reportRequest{req}, req.DecodeResult)
}

func (r *Remote) clusterHasStore() bool {
	return r.Own != nil || slices.ContainsFunc(r.Peers.Nodes(), func(p Peer) bool { return p.Analytics })
}

// reportTimeout limits how long a report for another node may take.
const reportTimeout = time.Minute

// serveReport answers the encoded [reportRequest] of another node.
func (own *Queries) serveReport(ctx context.Context, encoded cbor.RawMessage, w io.Writer) (any, error) {
	q, err := decodeReportRequest(encoded)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	return own.serve(ctx, q, w)
}

// reportRequest is a call of a report. It is encoded as one map, with the fields of [reportHead] and those of the report's arguments.
type reportRequest struct{ report.Request }

// reportHead has the fields that the requests of all reports share.
type reportHead struct {
	Method string       `json:"method"`
	Query  report.Query `json:"query"`
	Zone   string       `json:"zone"` // the name of Query.Zone, which can't be encoded itself
}

func (reportRequest) path() string { return PathReport }

func (q reportRequest) run(ctx context.Context, own *Queries, _ io.Writer) (any, error) {
	return own.Reports.Do(ctx, q.Request)
}

// MarshalCBOR implements [cbor.Marshaler].
func (q reportRequest) MarshalCBOR() ([]byte, error) {
	fields := map[string]cbor.RawMessage{}
	for _, part := range []any{q.Args, reportHead{Method: q.Name, Query: q.Query, Zone: q.Query.Zone.String()}} {
		encoded, err := encoding.Marshal(part)
		if err != nil {
			return nil, err
		}
		if err := decoding.Unmarshal(encoded, &fields); err != nil { // adds to the map
			return nil, err
		}
	}
	return encoding.Marshal(fields)
}

func decodeReportRequest(encoded cbor.RawMessage) (reportRequest, error) {
	var head reportHead
	if err := decoding.Unmarshal(encoded, &head); err != nil {
		return reportRequest{}, err
	}

	zone, err := time.LoadLocation(head.Zone)
	if err != nil {
		return reportRequest{}, fmt.Errorf("%w: %w", report.ErrQuery, err)
	}
	head.Query.Zone = zone

	req, err := report.DecodeRequest(plainName(head.Method), head.Query, decoderOf(encoded))
	if errors.Is(err, report.ErrUnknown) {
		err = unknownMethod(head.Method)
	}
	return reportRequest{req}, err
}

// plainName returns the name of a method or a kind of export without the prefix and the suffix that nodes of 0.10.0 may add.
func plainName(name string) string {
	return strings.TrimSuffix(strings.TrimPrefix(name, "owners-"), "-of-sources")
}
