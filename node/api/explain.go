package api

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/tools/draft"
)

// Explanation is the route that serves a URL, and why it was selected.
type Explanation struct {
	Owner   string `json:"owner,omitempty"`
	Summary string `json:"summary"`

	Location   string      `json:"location,omitempty"`
	Counting   string      `json:"counting,omitempty" doc:"Whether a route of a file package counts the request as a download, in words"`
	Candidates []Candidate `json:"candidates" nullable:"false"`

	Status       int              `json:"status,omitempty" doc:"Of the gateway's response. Absent if the request wasn't served, as for a POST"`
	Verdict      *DownloadVerdict `json:"verdict,omitempty" doc:"Whether the download works, after a check of its origin. Only for GET"`
	NearestHosts []string         `json:"nearest_hosts,omitempty" doc:"Hosts that may have been meant, if nothing matches"`
}

// DownloadVerdict is whether a download works.
type DownloadVerdict draft.Verdict

// Line returns the verdict as a line of text, without the detail if the summary has already said it.
func (v *DownloadVerdict) Line(summary string) string {
	if strings.Contains(summary, v.Detail) {
		return v.Title
	}
	return v.Title + " " + v.Detail
}

// Candidate is a rule that could serve a URL.
type Candidate struct {
	Kind      string `json:"kind"`
	Pattern   string `json:"pattern"`
	Owner     string `json:"owner"`
	PackageID string `json:"package_id,omitempty"`
	Package   string `json:"package,omitempty"`
	Matches   bool   `json:"matches"`
	Wins      bool   `json:"wins"`
	Why       string `json:"why"`
}

func (a *API) explain() {
	if a.opts.Table == nil || a.opts.Previewer == nil {
		return
	}
	register(a, operation{
		method: http.MethodGet, subject: ofOwner, path: "/v1/owners/{owner}/explain", id: "explainOwn", tag: "Owners", ours: true, partial: true,
		summary: "Show which of the owner's routes serves a URL, and why", statuses: []int{http.StatusServiceUnavailable},
	}, func(c *Call, in *struct {
		URL    string `query:"url" required:"true" doc:"URL that a client requests, or an install command such as a docker pull line"`
		Method string `query:"method" doc:"HTTP method. Default: GET"`
		Client string `query:"client" doc:"Address, country code or network (AS64500) of the client, which decides whether it gets a mirror"`
	},
	) (*output[Explanation], error) {
		client, err := catalog.PlaceOf(in.Client, a.opts.Locate)
		if err != nil {
			return nil, &Error{Status: http.StatusBadRequest, Errors: []FieldError{{Field: "client", Message: err.Error()}}}
		}

		viewer := func(owner string, p *catalog.Package) bool {
			return owner == c.owner && (c.role != "" || p != nil && c.Caller.PackageRole(c.view, p) != "")
		}
		e, verdict, err := c.Explain(routing.Question{Method: in.Method, URL: in.URL, Client: client, Viewer: viewer})
		if err != nil {
			return nil, err
		}

		own := ownRules(e, c.owner)
		if !e.Hidden {
			own.Verdict = verdict
		}
		if lack := effects.WhyUnserved(c.view, c.owner, e.Host); lack != "" && own.Owner == "" && c.role != "" {
			own.Owner, own.Summary = c.owner, lack
		}
		return &output[Explanation]{Body: own}, nil
	})
}

// Explain explains a URL or an install command as the pages do. The verdict is nil unless the method is GET, which is the default.
func (c *Call) Explain(q routing.Question) (table.Explanation, *DownloadVerdict, error) {
	opts := &c.api.opts
	t := c.api.table()
	if t == nil || opts.Previewer == nil {
		return table.Explanation{}, nil, &Error{Status: http.StatusServiceUnavailable, Message: "the routing table is not ready yet; try again in a moment"}
	}

	q.Method = cmp.Or(strings.ToUpper(q.Method), http.MethodGet)
	e := draft.ExplainPasted(c.Context(), opts.Previewer, c.view, t, q)
	if q.Method != http.MethodGet {
		return e, nil, nil
	}

	verdict := draft.Judge(c.Context(), e, opts.CheckOrigins)
	if e.Package != nil && opts.Problems != nil {
		ctx, cancel := context.WithTimeout(c.Context(), time.Second)
		defer cancel()

		known, _ := opts.Problems(ctx, c.visibleProblems(problems.Scope{PackageID: e.Package.ID, Cluster: true}), problems.Fresh) // a part helps too
		verdict, _ = known.Amend(verdict, e.Host)
	}
	return e, new(DownloadVerdict(verdict)), nil
}

// ownRules returns the explanation for an owner. Unless the owner has the host or the package that serves the URL, the summary only
// states that no route of this owner serves it.
func ownRules(e table.Explanation, owner string) Explanation {
	out := Explanation{Summary: "no route of " + owner + " serves this URL", Candidates: []Candidate{}, NearestHosts: e.NearestHosts}
	if e.Owner == owner || e.Package != nil {
		out.Owner, out.Summary, out.Location, out.Counting, out.Status = owner, e.Summary, e.Location, e.Counting, e.Status
	}

	for _, c := range e.Candidates {
		out.Candidates = append(out.Candidates, Candidate{
			Kind: c.Kind, Pattern: c.Pattern, Owner: c.Owner, PackageID: c.PackageID, Package: c.Package, Matches: c.Matches, Wins: c.Wins, Why: c.Why,
		})
	}
	return out
}
