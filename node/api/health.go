package api

import (
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/container"
	"github.com/tallygate/tallygate/routing/origin"
)

// Health is the state of domains and origins, as seen by this node.
type Health struct {
	Domains []DomainHealth `json:"domains" nullable:"false"`
	Origins []OriginHealth `json:"origins" nullable:"false"`
	Problem string         `json:"problem,omitempty" doc:"Problem of this node's work for the cluster, and the remedy. Only operators see it"`
}

// DomainHealth is the state of a claim on a domain name.
type DomainHealth struct {
	Name    string              `json:"name"`
	Owner   string              `json:"owner"`
	State   catalog.DomainState `json:"state"`
	Serves  bool                `json:"serves"`
	Summary string              `json:"summary,omitempty" doc:"Status in words"`
}

// OriginHealth is the state of an origin that packages lead to.
type OriginHealth struct {
	Origin      string   `json:"origin" doc:"Scheme and host of the origin"`
	State       string   `json:"state" enum:"up,down" doc:"down: the last request or check failed, or the origin refuses files that clients download. up: no failure is known. Only origins of routes with failover are checked regularly"`
	Since       *Time    `json:"since,omitempty" doc:"When it started to fail"`
	Error       string   `json:"error,omitempty" doc:"Latest error: what was requested, and what the origin answered"`
	Status      int      `json:"status,omitempty" doc:"Status that the origin returned for a file"`
	Path        string   `json:"path,omitempty" doc:"Path of this file at the origin"`
	RetryAt     *Time    `json:"retry_at,omitempty" doc:"When the next file is requested"`
	Packages    int      `json:"packages" doc:"Number of packages that use this origin"`
	Collections int      `json:"collections" doc:"Number of collections that use this origin"`
	Owners      []string `json:"owners" nullable:"false" doc:"Owners of these packages and collections"`
}

// HealthQuery is what both operations take.
type HealthQuery struct {
	Problems bool `query:"problems" doc:"Return only domains and origins with problems"`
}

func (a *API) healths() {
	register(a, operation{
		method: http.MethodGet, subject: ofOwner, path: "/v1/owners/{owner}/health", id: "getHealth", tag: "Owners", ours: true,
		summary: "Get the health of an owner's domains and origins, as seen by this node",
	}, func(c *Call, in *HealthQuery) (*output[Health], error) {
		return &output[Health]{Body: a.health(c.view, c.view.DomainsOf(c.owner), c.view.PackagesOf(c.owner), c.view.CollectionsOf(c.owner), in.Problems)}, nil
	})
	register(a, operation{
		method: http.MethodGet, subject: ofOperator, path: "/v1/health", id: "getAllHealth", tag: "Cluster", ours: true,
		summary: "Get the health of all domains and origins, as seen by this node",
	}, func(c *Call, in *HealthQuery) (*output[Health], error) {
		out := a.health(c.view, c.view.Domains(), c.view.Packages(), c.view.Collections(), in.Problems)
		if a.opts.Problem != nil {
			if err := a.opts.Problem(); err != nil {
				out.Problem = err.Error()
			}
		}
		return &output[Health]{Body: out}, nil
	})
}

func (a *API) health(view *catalog.View, claims iter.Seq[*catalog.Domain], packages iter.Seq[*catalog.Package], collections iter.Seq[*catalog.Collection], problems bool) Health {
	out := Health{Domains: []DomainHealth{}, Origins: []OriginHealth{}}
	for d := range claims {
		hidden := d.Name == a.opts.BaseDomain && !view.Address().Has(d.Name)
		if problems && !hidden && (d.State == catalog.Asserted || d.State == catalog.Verified) {
			continue
		}
		h := DomainHealth{Name: d.Name, Owner: d.Owner, State: d.State, Serves: d.State.Serves() && !hidden}
		if a.opts.Domains != nil {
			h.Summary = a.opts.Domains.Status(view, d).Summary
		}
		out.Domains = append(out.Domains, h)
	}
	failing := map[string]origin.Health{}
	if a.opts.Origins != nil {
		for _, h := range a.opts.Origins() {
			if !h.Up || h.Failures > 0 || len(h.Refusals) > 0 {
				failing[h.Host] = h
			}
		}
	}
	for at, packages := range originsOf(packages, collections) {
		h := OriginHealth{Origin: at, State: "up", Packages: packages.count, Collections: packages.collections, Owners: slices.Sorted(maps.Keys(packages.owners))}
		bad, ok := failing[origin.Key(at)]
		i := slices.IndexFunc(bad.Refusals, func(r origin.Refusal) bool { return packages.ids[r.PackageID] })
		switch {
		case ok && (!bad.Up || bad.Failures > 0): // few requests may be all that show it
			h.State, h.Since, h.Error = "down", (*Time)(&bad.Since), bad.Error
		case i >= 0:
			r := &bad.Refusals[i]
			h.State, h.Since, h.Error, h.Status, h.Path, h.RetryAt = "down", (*Time)(&r.Since), r.String(), r.Status, r.Path, (*Time)(&r.Retry)
		case problems:
			continue
		}
		out.Origins = append(out.Origins, h)
	}
	slices.SortFunc(out.Origins, func(a, b OriginHealth) int { return strings.Compare(a.Origin, b.Origin) })
	return out
}

// originUse counts the packages and collections that use an origin.
type originUse struct {
	count       int
	collections int
	owners      map[string]bool
	ids         map[string]bool // of the packages
}

// originsOf returns which origins packages and collections use, by scheme and host.
func originsOf(packages iter.Seq[*catalog.Package], collections iter.Seq[*catalog.Collection]) map[string]*originUse {
	found := map[string]*originUse{}
	at := func(address string) *originUse {
		scheme, rest, ok := strings.Cut(address, "://")
		if !ok {
			return nil
		}
		at := scheme + "://" + rest[:strings.IndexAny(rest+"/", "/?#{")]
		l := found[at]
		if l == nil {
			if u, err := url.Parse(at); err != nil || u.Host == "" {
				return nil
			}
			l = &originUse{owners: map[string]bool{}, ids: map[string]bool{}}
			found[at] = l
		}
		return l
	}
	add := func(p *catalog.Package, address string) {
		if l := at(address); l != nil && !l.ids[p.ID] {
			l.count, l.ids[p.ID] = l.count+1, true
			l.owners[p.Owner] = true
		}
	}
	for p := range packages {
		for i := range p.Routes {
			for _, u := range p.Routes[i].Origins() {
				add(p, u)
			}
		}
		if p.Index != nil {
			for _, u := range p.Index.Indexes() {
				add(p, u)
			}
		}
		if p.Image != nil {
			for _, registry := range p.Image.Registries() {
				add(p, registryURL(registry, p.Image.PlainHTTP))
			}
		}
	}
	for col := range collections {
		if l := at(registryURL(col.Registry, col.PlainHTTP)); l != nil {
			l.collections++
			l.owners[col.Owner] = true
		}
	}
	return found
}

// registryURL returns the URL of the host that answers for a registry, such as
// registry-1.docker.io for docker.io.
func registryURL(registry string, plainHTTP bool) string {
	if plainHTTP {
		return "http://" + container.RegistryHost(registry)
	}
	return "https://" + container.RegistryHost(registry)
}
