package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/tools/compare"
)

// PreviewQuery asks how the gateway would answer requests.
type PreviewQuery struct {
	Requests []PreviewRequest `json:"requests" maxItems:"500" nullable:"false"`
	Owner    string           `json:"owner,omitempty" doc:"Organization or user whose routes apply. Default: the one who serves the domain, or else has added it"`
	Client   string           `json:"client,omitempty" doc:"Address, country code or network (AS64500) of the client, which decides whether it gets a mirror"`
}

// PreviewRequest is a request of a client.
type PreviewRequest struct {
	Method    string `json:"method,omitempty" enum:"GET,HEAD" doc:"Default: GET"`
	URL       string `json:"url" doc:"With http:// or https://"`
	UserAgent string `json:"user_agent,omitempty"`
}

// Previews are the answers to a [PreviewQuery].
type Previews struct {
	Previews []Preview `json:"previews" nullable:"false" doc:"In the order of the requests. If origins are slow, only the first requests have one; send the others again"`
}

// Preview is how the gateway would answer a request.
type Preview struct {
	Owner    string        `json:"owner,omitempty" doc:"Absent if no owner whose routes you may see has the domain"`
	Package  string        `json:"package,omitempty"`
	Route    string        `json:"route,omitempty" doc:"Incoming path of the route, or a name such as install script. Absent if nothing serves the URL"`
	Counting string        `json:"counting,omitempty" doc:"Which requests of the route count as downloads, in words"`
	Answer   PreviewAnswer `json:"answer"`
}

// PreviewAnswer is the response at the end of the redirects within a domain.
type PreviewAnswer struct {
	Status    int      `json:"status" doc:"After the redirects within the domain; 508 if they don't end"`
	Location  string   `json:"location,omitempty" doc:"Target of a redirect that leaves the domain"`
	Via       []string `json:"via,omitempty" doc:"Targets of the redirects within the domain"`
	Type      string   `json:"type,omitempty" doc:"For status 200: media type of the body"`
	SHA256    string   `json:"sha256,omitempty" doc:"For GET and status 200: of the body"`
	Partial   bool     `json:"partial,omitempty" doc:"Whether sha256 covers only the beginning of the body, which is larger than any file that a route sends"`
	Size      int64    `json:"size,omitempty" doc:"For status 200: of the body in bytes, if it is known"`
	FrontPage bool     `json:"front_page,omitempty" doc:"Whether the body is the front page of the domain"`
	LacksFile bool     `json:"lacks_file,omitempty" doc:"For status 404: whether a route matches, but its origin or its releases lack the file"`

	Script      bool   `json:"script,omitempty" doc:"For GET and status 200: whether the body begins with #!"`
	LeadsBack   bool   `json:"leads_back,omitempty" doc:"Whether the origin of the body is the domain itself, or redirects to it"`
	Disposition string `json:"content_disposition,omitempty" doc:"The header Content-Disposition"`
	Link        string `json:"link,omitempty" doc:"The header Link"`
}

// Together, these limits keep a call below the minute after which many proxies give up.
const (
	previewsTime   = 15 * time.Second // after which no further request is started
	previewTimeout = 30 * time.Second // of one request
)

func (a *API) previews() {
	if a.opts.Table == nil || a.opts.Previewer == nil {
		return
	}
	register(a, operation{
		method: http.MethodPost, scope: catalog.ScopeRead, subject: nobody, path: "/v1/previews", id: "previewRequests", tag: "Owners", ours: true,
		summary:  "Show how your domains would answer requests, also before they are verified, without recording them",
		statuses: []int{http.StatusBadRequest, http.StatusServiceUnavailable},
	}, previewRequests)
}

func previewRequests(c *Call, in *struct{ Body PreviewQuery }) (*output[Previews], error) {
	opts := &c.api.opts
	p := previewCall{Call: c, table: opts.Table(), wanted: in.Body.Owner}
	if p.table == nil {
		return nil, &Error{Status: http.StatusServiceUnavailable, Message: "the routing table is not ready yet; try again in a moment"}
	}

	client, err := catalog.PlaceOf(in.Body.Client, opts.Locate)
	if err != nil {
		return nil, &Error{Status: http.StatusBadRequest, Errors: []FieldError{{Field: "client", Message: err.Error()}}}
	}
	if client != nil {
		p.client = *client
	}

	previews := []Preview{}
	end := opts.Now().Add(previewsTime)
	for _, request := range in.Body.Requests {
		preview, err := p.preview(request)
		if err != nil {
			return nil, err
		}

		previews = append(previews, preview)
		if c.Context().Err() != nil || opts.Now().After(end) {
			break
		}
	}
	return &output[Previews]{Body: Previews{previews}}, nil
}

// previewCall holds the state that the requests of a [PreviewQuery] share.
type previewCall struct {
	*Call
	table  *table.Table
	wanted string // the owner, or empty
	client catalog.Place
}

func (p *previewCall) preview(request PreviewRequest) (Preview, error) {
	start, err := url.Parse(request.URL)
	if err != nil || start.Host == "" || start.Scheme != "http" && start.Scheme != "https" {
		problem := fmt.Sprintf("%q is not a URL; write it like https://get.acme.org/dl/1.2", text.Clip(request.URL, 100))
		return Preview{}, &Error{Status: http.StatusBadRequest, Errors: []FieldError{{Field: "requests", Message: problem}}}
	}

	host, err := p.hostAt(clientaddress.Host(start.Host))
	if host == nil {
		return Preview{Answer: PreviewAnswer{Status: http.StatusNotFound}}, err
	}

	ctx, cancel := context.WithTimeout(p.Context(), previewTimeout)
	defer cancel()

	var hops []routing.Served
	method := cmp.Or(request.Method, http.MethodGet)
	answer, err := compare.Follow(start, compare.SameServer(start), func(at *url.URL) (compare.Answer, error) {
		w := compare.NewRecorder()
		r := compare.NewRequest(ctx, method, at, request.UserAgent)
		hops = append(hops, p.api.opts.Previewer.Serve(w, r, p.table, host, p.client))
		return w.Answer(method), nil
	})

	last := hops[len(hops)-1]
	answer.FrontPage = last.Route == routing.FrontPage
	answer.LacksFile = answer.Status == http.StatusNotFound && last.Package != ""
	answer.LeadsBack = slices.ContainsFunc(last.FetchedFrom, func(host string) bool {
		return compare.SameServer(start)(&url.URL{Scheme: start.Scheme, Host: host})
	})

	return Preview{Owner: host.Owner(), Package: hops[0].Package, Route: hops[0].Route, Counting: hops[0].Counting, Answer: PreviewAnswer(answer)}, err
}

// hostAt returns the host whose routes apply at a name, or nil. Hosts of owners that the caller doesn't belong to look missing.
func (p *previewCall) hostAt(name string) (*table.Host, error) {
	hosts := slices.DeleteFunc(p.api.opts.Previewer.Hosts(p.table, name), func(h *table.Host) bool {
		isWanted := p.wanted == "" || h.Owner() == p.wanted
		return !isWanted || h.Owner() == "" || p.Caller.Role(p.view, h.Owner()) == ""
	})

	switch {
	case len(hosts) == 0:
		return nil, nil
	case len(hosts) == 1, hosts[0] == p.table.Host(name):
		return hosts[0], nil
	}

	owners := text.Some(slicesx.Map(hosts, (*table.Host).Owner), 5)
	problem := fmt.Sprintf("several owners have added %s (%s); choose one, as with --owner", name, owners)
	return nil, &Error{Status: http.StatusBadRequest, Errors: []FieldError{{Field: "owner", Message: problem}}}
}
