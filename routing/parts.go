package routing

import (
	"cmp"
	"net/http"
	"net/url"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/npm"
	"github.com/tallygate/tallygate/routing/protocol/pixel"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/table/template"
)

// index serves a request with Options.Python.
func (g *Gateway) index(rq *request) {
	rq.kind = kindPython
	if rq.allowPages() {
		return
	}
	g.part(rq, func(v *clientRequest, w http.ResponseWriter) {
		g.opts.Python.ServeHTTP(w, v.r, rq.host, v.record)
	})
}

// servesBase serves a request on the base domain.
func (g *Gateway) servesBase(rq *request) {
	if g.opts.Base == nil {
		g.notFound(rq)
		return
	}
	rq.kind = kindBase
	g.part(rq, func(v *clientRequest, w http.ResponseWriter) {
		g.opts.Base.ServeHTTP(w, v.r)
	})
}

// servesFront serves the front page of an owner's host, and reports whether there is one.
func (g *Gateway) servesFront(rq *request) bool {
	if m := rq.r.Method; rq.path != "/" || m != http.MethodGet && m != http.MethodHead ||
		rq.host == nil || rq.host.Owner() == "" || g.opts.Front == nil {
		return false
	}
	front := g.opts.Front(rq.host)
	if front == nil {
		return false
	}
	rq.kind = kindBase
	g.part(rq, func(v *clientRequest, w http.ResponseWriter) { front.ServeHTTP(w, v.r) })
	return true
}

// params calls f with each parameter of a raw query, decoded, in order.
func params(query string, f func(name, value string)) {
	var s template.Subject
	s.Reset("", query)
	s.Params(f)
}

// namesPixel reports whether a query has the parameter of tracking pixels.
func namesPixel(query string) (found bool) {
	params(query, func(name, _ string) { found = found || name == pixel.Param })
	return found
}

// pixel serves the tracking pixel and records the view.
func (g *Gateway) pixel(rq *request) {
	rq.kind = kindPixel
	if m := rq.r.Method; m != http.MethodGet && m != http.MethodHead {
		rq.notAllowed("GET, HEAD")
		return
	}
	rq.status = http.StatusOK
	pixel.Serve(rq.w, rq.r)
	if !rq.tracked {
		return
	}

	defer rq.recoverPanic()
	id := ""
	var set variables.Set
	params(rq.query, func(name, value string) {
		if name == pixel.Param {
			id = cmp.Or(id, value)
		} else {
			set.Add(name, value)
		}
	})
	t := rq.table
	px := t.Pixel(id)
	if px == nil {
		g.metrics.unmatched[kindPixel].Inc()
		return
	}
	e := rq.event(nil)
	e.Type = event.PixelFetch
	e.Owner, e.PixelID, e.Pixel = px.Owner, px.ID, px.Name
	if px.PackageID != "" {
		if p := t.PackageByID(px.PackageID); p != nil {
			e.PackageID, e.Package, e.PackageType = p.ID, p.Name, string(p.Type)
		}
	}
	rq.setVariables(e, &set, t.Overrides(px.Owner))
	rq.enrich(e, nil, nil)
	g.opts.Recorder.Record(e)
}

// install handles the install event of an npm package, identified by the ID in the path or else
// by its name in the body. On an owner's host, only that owner's packages are searched.
func (g *Gateway) install(rq *request) {
	rq.kind = kindInstall
	if rq.r.Method != http.MethodPost {
		rq.notAllowed("POST")
		return
	}
	if !rq.tracked {
		rq.answer(http.StatusOK, nil, nil)
		return
	}
	id, _ := npm.Match(rq.path)
	in, fault := npm.Read(rq.r, id != "", rq.now)
	if fault != nil {
		rq.answer(fault.Status, nil, fault)
		return
	}
	owner := ""
	if rq.host != nil {
		owner = rq.host.Owner()
	}
	p := g.installed(rq.table, owner, id, in)
	if p == nil {
		g.metrics.unmatched[kindInstall].Inc()
		rq.text(http.StatusNotFound, "No npm package with this name or ID is registered here. "+
			"To count its installs, add a package of type npm with the same name as in the npm registry.")
		return
	}
	e := rq.event(&table.Rule{Package: p})
	in.Fill(e)
	rq.enrich(e, nil, nil)
	g.store(rq, []*event.Event{e}, nil)
}

// installed returns the package of an install event, or nil.
func (g *Gateway) installed(t *table.Table, owner, id string, in *npm.Install) *catalog.Package {
	if id == "" {
		return t.NPM(owner, in.Package)
	}
	id, err := url.PathUnescape(id)
	if err != nil {
		return nil
	}
	p := t.PackageByID(id)
	if p == nil || p.Type != catalog.NPM {
		return nil
	}
	return p
}
