package draft

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

func file(routes ...catalog.Route) *catalog.Package {
	for i := range routes {
		routes[i].ID = fmt.Sprint("r", i)
	}
	return &catalog.Package{ID: "rocket", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: routes}
}

func TestExplainDraft(t *testing.T) {
	gateway := routingtest.Previewer(t)
	explain := func(view *catalog.View, routed *table.Table, url string, client *catalog.Place, ops ...catalog.Op) (table.Explanation, error) {
		changed, err := Table(view, routed, ops...)
		if err != nil {
			return table.Explanation{}, err
		}
		return gateway.Explain(t.Context(), changed, routing.Question{Method: http.MethodGet, URL: url, Client: client, IsDraft: true}), nil
	}

	store := catalog.NewStore()
	existing := file(catalog.Route{IncomingPath: "/dl/{version}", OutgoingURL: new("https://old.example/{version}")})
	existing.ID, existing.Name = "old", "old"
	claim := &catalog.Domain{ID: "claim", Owner: "acme", Name: "get.acme.test", State: catalog.Pending}
	r, _ := store.Apply(catalog.NewCommand(time.Now(), operator,
		catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}}, catalog.Op{Package: existing}, catalog.Op{Domain: claim}))
	require.NoError(t, r.Err())
	view := store.View()
	routed, err := table.Build(view, table.Options{BaseDomain: "gateway.test"})
	require.NoError(t, err)
	edited := file(catalog.Route{IncomingPath: "/dl/{version}/x", OutgoingURL: new("https://new.example/{version}")})
	edited.Domains = []catalog.PackageDomain{{ID: "d", Name: "get.acme.test"}}
	e, err := explain(view, routed, "https://get.acme.test/dl/1.2/x", nil, catalog.Op{Package: edited})
	require.NoError(t, err)
	assert.Equal(t, "https://new.example/1.2", e.Location, "Location")

	got := gateway.Explain(t.Context(), routed, routing.Question{Method: http.MethodGet, URL: "https://get.acme.test/dl/1.2/x"})
	assert.Empty(t, got.Location, "the draft must not change the current table")
	assert.Nil(t, store.View().Package("rocket"), "the draft must not change the catalog")

	founded := catalog.Op{Organization: &catalog.Organization{ID: "n", Name: "new"}}
	images := catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "new", Pattern: "*", Domain: "cr.new.test", Registry: "ghcr.io"}}
	e, err = explain(view, routed, "https://cr.new.test/v2/app/manifests/1", nil, founded, images)
	require.NoError(t, err, "a collection of a new organization")
	assert.NotNil(t, e.Collection, "a collection of a new organization: Collection")

	edited.Routes[0].Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: "https://m.example/{version}"}}
	second := catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "acme", Pattern: "*", Domain: "get.acme.test", Registry: "ghcr.io"}}
	e, err = explain(view, routed, "https://get.acme.test/dl/1.2/x", &catalog.Place{Country: "CN"}, catalog.Op{Package: edited}, second)
	require.NoError(t, err, "a mirror, and two drafts at one domain")
	assert.Equal(t, "https://m.example/1.2", e.Location, "a mirror, and two drafts at one domain: Location")

	taken, _, _ := view.Try(catalog.NewCommand(time.Now(), operator, founded, catalog.Op{Domain: &catalog.Domain{ID: "n", Owner: "new", Name: "get.acme.test", State: catalog.Asserted}}))
	if ops := markAsserted(taken, []catalog.Op{{Package: edited}}); ops != nil {
		t.Errorf("got %+v for a domain that another owner serves", ops)
	}
	edited.Routes[0].IncomingPath = "no path"
	var refusal catalog.Refusal
	if _, err := explain(view, routed, "https://get.acme.test/", nil, catalog.Op{Package: edited}); !errors.As(err, &refusal) {
		t.Errorf("got %v, want a catalog.Refusal", err)
	}
}

func TestCheckOrigins(t *testing.T) {
	images := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/v2/", "/v2/acme/rocket/manifests/1.2", "/v2/acme/rocket/tags/list":
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
			fmt.Fprint(w, "{}")
		default:
			http.NotFound(w, r)
		}
	}))
	defer images.Close()
	at := strings.TrimPrefix(images.URL, "http://")
	files := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/moved/1.2":
			http.Redirect(w, r, "/signed", http.StatusFound)
		case r.URL.Path == "/signed" && r.Method == http.MethodHead:
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path == "/signed", r.URL.Path == "/install.sh":
		case r.URL.Path == "/simple/rocket/":
			w.Header().Set("Content-Type", "text/html")
			fmt.Fprint(w, `<a href="/f/rocket-1.2.tar.gz">rocket-1.2.tar.gz</a>`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer files.Close()

	docker := func(repository string) *catalog.Package {
		return &catalog.Package{ID: "i", Owner: "acme", Name: repository, Type: catalog.Docker, Image: &catalog.Image{Registry: at, Repository: repository, PlainHTTP: true}}
	}
	project := func(name string) *catalog.Package {
		return &catalog.Package{ID: "p", Owner: "acme", Name: name, Type: catalog.Python, Index: &catalog.PythonProject{Project: name, RepositoryURL: files.URL + "/simple/", PlainHTTP: true}}
	}
	versioned := file(catalog.Route{IncomingPath: "/dl/{version}", OutgoingURL: new(files.URL + "/moved/{version}"), FailoverOrigins: []string{files.URL + "/gone/{version}"}})
	script := file(catalog.Route{IncomingPath: "/install.sh", OutgoingURL: new(files.URL + "/install.sh")})
	onDomain := file(catalog.Route{Kind: catalog.TemplateRoute, IncomingPath: "/a?b=c", Domain: "get.acme.test", OutgoingURL: new(files.URL + "/install.sh")}, catalog.Route{IncomingPath: "/ping"})
	onDomain.Domains = []catalog.PackageDomain{{ID: "d", Name: "get.acme.test"}}
	mirrors := func(origins ...string) (list []catalog.Mirror) {
		for _, o := range origins {
			list = append(list, catalog.Mirror{For: []string{"CN"}, Origin: o})
		}
		return list
	}
	mirroredFile := file(catalog.Route{IncomingPath: "/a", OutgoingURL: new(files.URL + "/gone"), Mirrors: mirrors(files.URL+"/install.sh", files.URL+"/gone")})
	mirroredImage, mirroredProject := docker("acme/rocket"), project("rocket")
	mirroredImage.Image.Mirrors = mirrors(at, at+"/acme/other", at+"/acme/rocket")
	mirroredProject.Index.Mirrors = mirrors(files.URL+"/other/", files.URL+"/simple/")
	for _, private := range []bool{true, false} {
		pool := origin.New(origin.Options{AllowPrivate: private, HeaderTimeout: time.Minute})
		index := python.New(python.Options{Transport: pool.Transport(), Origins: pool})
		o := &Origins{Images: container.New(container.Options{Origins: pool}), Python: index, Gateway: routingtest.Previewer(t), Client: origin.NewClient(pool.Transport(), origin.Policy{})}
		for _, tt := range []struct {
			name   string
			p      *catalog.Package
			sample string
			want   string // for each origin: + if the content was found, otherwise -
		}{
			{name: "image", p: docker("acme/rocket"), want: "+"},
			{name: "tag", p: docker("acme/rocket"), sample: "1.2", want: "+"},
			{name: "missing tag", p: docker("acme/rocket"), sample: "1.3", want: "-"},
			{name: "missing image", p: docker("acme/other"), want: "-"},
			{name: "project", p: project("rocket"), want: "+"},
			{name: "missing project", p: project("other"), want: "-"},
			{name: "redirect to a signed URL, file missing at the failover", p: versioned, sample: "/dl/1.2", want: "+-"},
			{name: "path without a route", p: versioned, sample: "/other", want: "-"},
			{name: "file without variables", p: script, want: "+"},
			{name: "file with mirrors", p: mirroredFile, want: "-+-"},
			{name: "image with mirrors", p: mirroredImage, sample: "1.2", want: "++-+"},
			{name: "project with mirrors", p: mirroredProject, want: "+-+"},
			{name: "route with variables, no sample", p: versioned},
			{name: "package without an origin", p: &catalog.Package{Owner: "acme", Name: "x", Type: catalog.NPM}},
			{name: "events", p: &catalog.Package{Type: catalog.Event}, sample: "/x"},
			{name: "project with only its own files", p: &catalog.Package{Type: catalog.Python, Index: new(catalog.PythonProject)}},
			{name: "route of one domain", p: onDomain, want: "+"},
		} {
			found, err := o.Check(t.Context(), tt.p, tt.sample)
			row := fmt.Sprintf("%s (private addresses allowed: %t)", tt.name, private)
			assert.NoError(t, err, row)

			got := ""
			for _, f := range found {
				got += map[bool]string{true: "+", false: "-"}[f.Found]
				assert.Regexp(t, `\.$`, f.Text, "%s: the text must be a sentence", row)
				if !private && tt.name != "path without a route" {
					assert.Contains(t, f.Text, "private", "%s: the text must mention the private address", row)
				}
			}

			if private {
				assert.Equal(t, tt.want, got, "%s: origins with (+) and without (-) the content: %+v", row, found)
			} else {
				assert.NotContains(t, got, "+", "%s: no content must be found: %+v", row, found)
			}
		}
		assert.NoError(t, index.Close())
		pool.CloseIdle()
	}

	assert.NotEmpty(t, onDomain.Routes[0].Domain, "a check must not clear the domain of its package's route")
	assert.False(t, mirroredImage.Image.AlwaysProxy, "a check must not set AlwaysProxy in its package")
}
