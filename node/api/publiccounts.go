package api

import (
	"errors"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/imageref"
)

// PublicCount is a source of public download counts.
type PublicCount struct {
	ID        string           `json:"id" doc:"The source, such as github:acme/rocket"`
	Service   string           `json:"service" doc:"Readable name of the service, such as GitHub releases"`
	URL       string           `json:"url" doc:"Public page of what is counted"`
	Hidden    bool             `json:"hidden" doc:"Whether the source was removed although it follows from the package. It is no longer read"`
	Total     *int64           `json:"total,omitempty" doc:"Downloads of all time, if the service publishes them"`
	Versions  map[string]int64 `json:"versions,omitempty" doc:"Downloads of each version, if the service publishes them"`
	Platforms []PublicPlatform `json:"platforms,omitempty" doc:"Downloads of all time by platform and architecture, if the service counts files. They add up to the total"`
	ReadAt    *Time            `json:"read_at,omitempty" doc:"Time of the last successful reading"`
	Problem   string           `json:"problem,omitempty" doc:"Why the source isn't read, or has nothing to count"`
	Stale     bool             `json:"stale,omitempty" doc:"Whether the last attempt has failed, or the next reading is late"`
	WaitsTo   *Time            `json:"waits_until,omitempty" doc:"When the service accepts requests again, if its limit delays a reading"`
}

// PublicPlatform is a service's count of the files for one platform and architecture.
type PublicPlatform struct {
	Platform  string `json:"platform" doc:"Operating system that the files' names tell, such as linux. Empty if it is unknown"`
	Arch      string `json:"arch" doc:"Architecture that the files' names tell, such as arm64. Empty if it is unknown"`
	Downloads int64  `json:"downloads" doc:"Downloads of all time"`
}

func showCounter(c publiccounts.Counter) PublicCount {
	out := PublicCount{ID: c.ID(), Service: c.Name, URL: c.Page(), Hidden: c.Hidden, Versions: c.Versions, Problem: c.Problem}
	out.Stale = !c.Hidden && c.Age() != ""
	for _, p := range c.ByPlatform() {
		out.Platforms = append(out.Platforms, PublicPlatform(p))
	}
	if !c.Read.IsZero() {
		out.ReadAt = new(Time(c.Read))
	}
	if c.HasTotal() {
		out.Total = new(c.Total)
	}
	if !c.Waits.IsZero() {
		out.WaitsTo = new(Time(c.Waits))
	}
	return out
}

func (a *API) publicCounts() {
	const path = packagePath + "/public-counts"
	op := operation{subject: ofPackage, tag: "Public counts", ours: true, path: path}

	all := op
	all.method, all.id, all.summary = http.MethodGet, "getPublicCounts", "List the sources of public download counts, with their state"
	register(a, all, func(c *Call, in *Paging) (*output[listOf[PublicCount]], error) {
		p := packages.find(c)
		if p == nil {
			return nil, notFound()
		}
		page, next := pageOf(slices.Values(a.opts.Counters(p)), func(c publiccounts.Counter) string { return c.ID() }, *in)
		return listed(c, page, next, showCounter), nil
	})

	add := op
	add.id, add.summary, add.status = "createPublicCount", "Add a source of public download counts, show a hidden one again, or read one again that has failed", http.StatusCreated
	add.method = http.MethodPost
	shown := resource[catalog.Package, PublicCount]{find: packages.find, put: packages.put, show: func(c *Call, p *catalog.Package) PublicCount {
		for _, counter := range a.opts.Counters(p) {
			if counter.ID() == c.PathValue("source") {
				return showCounter(counter)
			}
		}
		return PublicCount{ID: c.PathValue("source")}
	}}
	update(a, shown, add, func(c *Call, p *catalog.Package, b *struct {
		Source string `json:"source" doc:"Repository or package, such as github.com/acme/rocket, docker.io/acme/rocket, npm:rocket, the address of its page, or a command such as pip install rocket"`
	},
	) ([]catalog.Op, error) {
		s, err := publiccounts.Add(p, b.Source)
		hasFailed := func(c publiccounts.Counter) bool { return c.Source == s && c.IsStale && c.Problem != "" }
		if errors.Is(err, publiccounts.ErrListed) && slices.ContainsFunc(a.opts.Counters(p), hasFailed) {
			err = nil // storing the package makes the leader try again
		}
		if err != nil {
			return nil, invalid(catalog.CodeTextInvalid, "source", err.Error())
		}
		c.SetPathValue("source", s.ID()) // for the response
		return nil, nil
	})

	remove := op
	remove.method, remove.id, remove.path, remove.conditional = http.MethodDelete, "deletePublicCount", path+"/{source}", true
	remove.summary = "Remove a source of public download counts, or hide it if it follows from the package. Its history is kept"
	register(a, remove, func(c *Call, _ *none) (*none, error) {
		id, err := imageref.Source(c.PathValue("source"))
		if err != nil {
			return nil, notFound()
		}
		_, err = shown.edit(c, func(p *catalog.Package) ([]catalog.Op, error) {
			if !publiccounts.Remove(p, id) {
				return nil, notFound()
			}
			return nil, nil
		})
		return nil, err
	})
}
