package filecheck

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// world is a catalog with one package, its statistics, and all hosts. A host has everything, unless its name or lacking says otherwise.
type world struct {
	t         *testing.T
	store     *catalog.Store
	table     *table.Table
	tester    *Tester
	downloads []report.Redirect
	failures  []report.Failure
	released  *releases.List // of every project; may be nil
	tags      []string       // of every image
	wheels    []python.File  // of every Python project
	queryErr  error
	events    []string

	mu      sync.Mutex // guards the fields below
	lacking []string   // URLs without a scheme, or their beginnings
	asked   []string
}

func newWorld(t *testing.T, p *catalog.Package, paths ...string) *world {
	w := &world{t: t, store: catalog.NewStore()}
	w.tester = NewTester(TesterOptions{Reports: w.reports(), Registries: w, Indexes: w, Releases: w, Transport: w})
	w.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}}, catalog.Op{Package: p})

	for _, path := range paths {
		w.downloads = append(w.downloads, report.Redirect{PackageID: "p", Path: path, Domain: domain})
	}
	return w
}

func (w *world) apply(ops ...catalog.Op) {
	w.t.Helper()
	result, _ := w.store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
	require.NoError(w.t, result.Err())

	var err error
	w.table, err = table.Build(w.store.View(), table.Options{BaseDomain: "base.test"})
	require.NoError(w.t, err)
}

// try changes the package, and tries the change.
func (w *world) try(p *catalog.Package) Outcome {
	before := w.table
	w.apply(catalog.Op{Package: p})

	ctx, cancel := context.WithTimeout(w.t.Context(), 3*time.Second)
	defer cancel()
	return w.tester.Try(ctx, []Move{{"p", before, w.table}})[0]
}

func (w *world) reports() *report.Client {
	return report.New(nil).
		Override(report.RedirectsKind, w.readRedirects).
		Override(report.FailuresKind, w.readFailures)
}

func (w *world) readRedirects(context.Context, report.Query, report.LimitArgs) ([]report.Redirect, error) {
	return w.downloads, w.queryErr
}

func (w *world) readFailures(context.Context, report.Query, report.LimitArgs) ([]report.Failure, error) {
	return w.failures, nil
}

func (w *world) Record(e *event.Event) {
	w.events = append(w.events, fmt.Sprint(e.Path, " ", e.Status))
}

func (w *world) lacks(address string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	if !slices.Contains(w.asked, address) {
		w.asked = append(w.asked, address)
	}
	return slices.ContainsFunc(w.lacking, func(start string) bool { return strings.HasPrefix(address, start) })
}

// connect returns the error of a connection to a host.
func connect(ctx context.Context, host string) error {
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	switch host {
	case "silent.test":
		<-ctx.Done()
		return ctx.Err()
	case "slow.test":
		return loop.Sleep(ctx, time.Second)
	case "closed.test", "closed2.test":
		return refused
	case "noproxy.test":
		return &net.OpError{Op: "proxyconnect", Err: refused}
	case "untrusted.test":
		return &origin.HandshakeError{Err: &tls.CertificateVerificationError{Err: errors.New("expired")}}
	case "plain.test":
		return &origin.HandshakeError{Err: tls.RecordHeaderError{}}
	}
	return nil
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := connect(r.Context(), r.URL.Host); err != nil {
		return nil, err
	}

	answer := httptest.NewRecorder()
	switch lacks := w.lacks(r.URL.Host + r.URL.Path); {
	case lacks:
		answer.WriteHeader(http.StatusNotFound)
	case r.URL.Host == "moved.test":
		answer.Header().Set("Location", "https://untrusted.test/a.tgz")
		answer.WriteHeader(http.StatusFound)
	case r.URL.Host == "unknown.test":
		return nil, &net.OpError{Op: "dial", Err: &net.DNSError{IsNotFound: true}}
	case r.URL.Host == "proxied.test":
		return nil, fmt.Errorf("%w: %w", origin.ErrUnresolved, &net.DNSError{IsNotFound: true})
	case r.URL.Host == "private.test":
		answer.WriteHeader(http.StatusForbidden)
	case r.URL.Host == "limited.test":
		answer.WriteHeader(http.StatusTooManyRequests)
	case r.URL.Host == "website.test", strings.HasPrefix(r.URL.Path, "/simple/"):
		answer.Header().Set("Content-Type", "text/html")
		answer.WriteString("<a>rocket-1.0&#43;cpu.tar.gz</a>")
		if r.URL.Host == "old.test" {
			answer.WriteString("<a>rocket-1.2.tar.gz</a>")
		}
	}

	resp := answer.Result()
	resp.Request = r
	return resp, nil
}

func (w *world) Of(p *catalog.Package) (list []releases.Known) {
	for _, product := range releases.Products(p) {
		list = append(list, releases.Known{Package: p, Product: product, List: w.released})
	}
	return list
}

func (w *world) Files(ctx context.Context, p *catalog.Package) (files []python.File, err error) {
	for _, f := range p.Index.Files {
		files = append(files, python.File{Name: f.FileName, Version: f.Version})
	}
	if err := connect(ctx, origin.HostOf(p.Index.RepositoryURL)); err != nil || p.Index.RepositoryURL == "" {
		return files, err
	}
	return append(files, w.wheels...), nil
}

func (w *world) AskTags(ctx context.Context, image *catalog.Image, as string) ([]string, error) {
	if _, err := w.AskDigest(ctx, image, as, ""); err != nil {
		return nil, err
	}
	return w.tags, nil
}

func (w *world) AskDigest(ctx context.Context, image *catalog.Image, as, tag string) (container.Head, error) {
	if err := connect(ctx, image.Registry); err != nil {
		return container.Head{}, err
	}

	switch {
	case w.lacks(imageAddress(image) + ":" + tag):
		return container.Head{}, container.ErrMissing
	case strings.HasPrefix(image.Registry, "private") && as == "":
		return container.Head{}, container.ErrDenied
	}
	return container.Head{}, nil
}

// filesAt returns a file package. routes has pairs of an incoming path and an outgoing URL without its scheme.
func filesAt(routes ...string) *catalog.Package {
	p := &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File}
	for pair := range slices.Chunk(routes, 2) {
		route := catalog.Route{ID: fmt.Sprint("r", len(p.Routes)), IncomingPath: pair[0], OutgoingURL: new("https://" + pair[1])}
		if strings.HasSuffix(pair[0], "*") {
			route.Kind = catalog.CatchAllRoute
		}
		p.Routes = append(p.Routes, route)
	}
	return p
}

func imageAt(registry string, stored bool) *catalog.Package {
	image := &catalog.Image{Registry: registry, Repository: "acme/rocket", ServeStored: stored}
	return &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.Docker, Image: image}
}

func projectAt(host string) *catalog.Package {
	index := &catalog.PythonProject{Project: "rocket", RepositoryURL: "https://" + host + "/simple/"}
	return &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.Python, Index: index}
}

func describe(o Outcome) string {
	texts := slicesx.Map(o.Broken, func(b Broken) string {
		return strings.TrimSpace(fmt.Sprint(b.Host, " ", b.Status, " ", b.Path, " ", b.Platform))
	})
	if o.Silent != "" {
		texts = append(texts, o.Silent+" is silent")
	}
	return strings.Join(texts, "; ")
}

func TestTrialFindsWhatOnlyTheOldDestinationServes(t *testing.T) {
	at := func(host string) *catalog.Package { return filesAt("/dl/{file}", host+"/{file}") }
	forWindows := at("old.test")
	forWindows.Routes[0].PlatformURLs = map[string]string{"windows": "https://private.test/{file}"}
	mirrored := func(host string) *catalog.Package {
		p := at("old.test")
		p.Routes[0].Mirrors = []catalog.Mirror{{For: []string{"CN"}, Origin: "https://" + host + "/{file}"}}
		return p
	}

	const file, tag, wheel = "/dl/a.tgz", "/v2/acme/rocket/manifests/1.2", "/simple/rocket/rocket-1.0%2Bcpu.tar.gz"
	for name, tt := range map[string]struct {
		from, to *catalog.Package
		path     string
		lacking  []string
		want     string
	}{
		"complete move":         {from: at("old.test"), to: at("new.test"), path: file},
		"missing file":          {from: at("old.test"), to: at("new.test"), path: file, lacking: []string{"new.test"}, want: "new.test 404 " + file},
		"file never existed":    {from: at("old.test"), to: at("new.test"), path: file, lacking: []string{"new.test", "old.test"}},
		"denied":                {from: at("old.test"), to: at("private.test"), path: file, want: "private.test 403 " + file},
		"no DNS record":         {from: at("old.test"), to: at("unknown.test"), path: file, want: "unknown.test 502 " + file},
		"only a proxy may know": {from: at("old.test"), to: at("proxied.test"), path: file, want: "proxied.test is silent"},
		"front page":            {from: at("old.test"), to: at("website.test"), path: file, want: "website.test 404 " + file},
		"link to a page":        {from: at("old.test"), to: at("website.test"), path: "/dl/docs"},
		"new host hangs":        {from: at("old.test"), to: at("silent.test"), path: file, want: "silent.test is silent"},
		"new host limits":       {from: at("old.test"), to: at("limited.test"), path: file, want: "limited.test is silent"},
		"old host hangs":        {from: at("silent.test"), to: at("private.test"), path: file, want: "silent.test is silent"},
		"away from a dead host": {from: at("silent.test"), to: at("new.test"), path: file},
		"complete mirror":       {from: at("old.test"), to: mirrored("new.test"), path: file},
		"mirror lacks the file": {from: at("old.test"), to: mirrored("new.test"), path: file, lacking: []string{"new.test"}, want: "new.test 404 " + file},
		"mirror is down":        {from: at("old.test"), to: mirrored("closed.test"), path: file},
		"bad mirror is removed": {from: mirrored("private.test"), to: at("old.test"), path: file},
		"connection refused":    {from: at("old.test"), to: at("closed.test"), path: file, want: "closed.test 521 " + file},
		"no TLS":                {from: at("old.test"), to: at("plain.test"), path: file, want: "plain.test 525 " + file},
		"invalid certificate":   {from: at("old.test"), to: at("untrusted.test"), path: file, want: "untrusted.test 526 " + file},
		"redirect to a failure": {from: at("old.test"), to: at("moved.test"), path: file, want: "moved.test 523 " + file},
		"proxy is down":         {from: at("old.test"), to: at("noproxy.test"), path: file, want: "noproxy.test is silent"},
		"both hosts refuse":     {from: at("closed.test"), to: at("closed2.test"), path: file, want: "closed.test is silent"},
		"old host refuses":      {from: at("closed.test"), to: at("private.test"), path: file, want: "closed.test is silent"},
		"old host is emptied":   {from: at("old.test"), to: at("closed.test"), path: file, lacking: []string{"old.test"}, want: "closed.test is silent"},
		"URL for one platform":  {from: at("old.test"), to: forWindows, path: file, want: "private.test 403 " + file + " windows"},
		"catch-all":             {from: filesAt("/*", "old.test/*"), to: filesAt("/*", "private.test/*"), path: file, want: "private.test 403 " + file},
		"more specific route":   {from: at("old.test"), to: filesAt("/dl/{file}", "old.test/{file}", file, "private.test/a"), path: file, want: "private.test 403 " + file},

		"image is copied":     {from: imageAt("old.test", false), to: imageAt("new.test", false), path: tag},
		"missing tag":         {from: imageAt("old.test", false), to: imageAt("new.test", false), path: tag, lacking: []string{"new.test"}, want: "new.test 404 " + tag},
		"image turns private": {from: imageAt("old.test", false), to: imageAt("private.test", false), path: tag, want: "private.test 403 " + tag},
		"registry refuses":    {from: imageAt("old.test", false), to: imageAt("closed.test", false), path: tag, want: "closed.test 521 " + tag},
		"stored password":     {from: imageAt("private.test", true), to: imageAt("private2.test", true), path: tag},

		"index lists the file": {from: projectAt("old.test"), to: projectAt("new.test"), path: wheel},
		"untrusted index":      {from: projectAt("old.test"), to: projectAt("untrusted.test"), path: wheel, want: "untrusted.test 526 " + wheel},
		"missing project":      {from: projectAt("old.test"), to: projectAt("new.test"), path: wheel, lacking: []string{"new.test"}, want: "new.test 404 " + wheel},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, tt.from, tt.path)
				w.lacking = tt.lacking

				assert.Equal(t, tt.want, describe(w.try(tt.to)))
			})
		})
	}
}

func TestTrialTakesFiveFilesFromAllChangedRoutes(t *testing.T) {
	paths := []string{"/same/1", "/busy/1", "/busy/2", "/busy/3", "/busy/4", "/busy/5", "/busy/6", "/quiet/1"}
	w := newWorld(t, filesAt("/same/{f}", "old.test/s/{f}", "/busy/{f}", "old.test/b/{f}", "/quiet/{f}", "old.test/q/{f}"), paths...)

	w.try(filesAt("/same/{f}", "old.test/s/{f}", "/busy/{f}", "new.test/b/{f}", "/quiet/{f}", "new.test/q/{f}"))

	askedOfNew := slices.DeleteFunc(w.asked, func(address string) bool { return strings.HasPrefix(address, "old.test") })
	assert.ElementsMatch(t, []string{"new.test/b/1", "new.test/b/2", "new.test/b/3", "new.test/b/4", "new.test/q/1"}, askedOfNew)
}

func TestTrialSaysThatTheStatisticsDidNotAnswer(t *testing.T) {
	w := newWorld(t, filesAt("/dl/{file}", "old.test/{file}"))
	w.queryErr = errors.New("no analytics node")

	assert.Equal(t, Outcome{NoHistory: true}, w.try(filesAt("/dl/{file}", "new.test/{file}")))
}

func TestPathsThatNeverExistedDontUseUpTheTrial(t *testing.T) {
	w := newWorld(t, filesAt("/*", "old.test/*"), "/x1.zip", "/x2.zip", "/x3.zip", "/x4.zip", "/x5.zip", "/x6.zip", "/real.tgz")
	w.lacking = []string{"old.test/x", "new.test"}

	broken := w.try(filesAt("/*", "new.test/*")).Broken
	require.Len(t, broken, 1)
	assert.Equal(t, "/real.tgz", broken[0].Path)
}

func TestPagesForAnyPathDontUseUpTheTrial(t *testing.T) {
	w := newWorld(t, filesAt("/*", "old.test/*"), "/x1", "/x2", "/x3", "/x4", "/x5", "/x6", "/real.tgz")
	w.lacking = []string{"old.test/x"}

	assert.Equal(t, "website.test 404 /real.tgz", describe(w.try(filesAt("/*", "website.test/*"))))
}

func TestMoveFromAHostThatHangsDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, filesAt("/*", "silent.test/*"), "/1.tgz", "/2.tgz", "/3.tgz", "/4.tgz", "/5.tgz", "/6.tgz")
		start := time.Now()

		assert.Equal(t, Outcome{}, w.try(filesAt("/*", "new.test/*")))
		assert.Zero(t, time.Since(start), "time of the trial")
	})
}
