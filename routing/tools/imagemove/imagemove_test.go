package imagemove_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
)

func digest(content string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))) }

// registry serves images, which have the content of each tag. The tag "!" makes one private, and "429" limits it.
// Content such as "a+b" is an index of the images a and b, and of an attestation.
type registry struct {
	host            string
	images          map[string]map[string]string
	running, asked  atomic.Int64
	crowded, pulled atomic.Bool
}

func newRegistry(t *testing.T, images map[string]map[string]string) *registry {
	r := &registry{images: images}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.host = server.Listener.Addr().String()
	return r
}

func (g *registry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.running.Add(1) > 8 {
		g.crowded.Store(true)
	}
	defer g.running.Add(-1)
	g.asked.Add(1)
	name, tag, manifest := strings.Cut(strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/v2/"), "/tags/list"), "/manifests/")
	tags := g.images[name]
	content := tags[tag]
	for _, other := range tags {
		if digest(other) == tag {
			content = other
		}
	}
	_, password, _ := r.BasicAuth()
	switch {
	case password != "right" && (tags["!"] != "" || name == "" && g.images["acme/secret"] != nil):
		w.Header().Set("Www-Authenticate", `Basic realm="test"`)
		w.WriteHeader(http.StatusUnauthorized)
	case name == "":
	case tags["429"] != "":
		w.WriteHeader(http.StatusTooManyRequests)
	case tags == nil, manifest && content == "":
		w.WriteHeader(http.StatusNotFound)
	case strings.Contains(content, "+"):
		a, b, _ := strings.Cut(content, "+")
		w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
		w.Header().Set("Docker-Content-Digest", digest(content))
		_, _ = fmt.Fprintf(w, `{"manifests":[{"digest":%q},{"digest":%q},{"digest":%q,"platform":{"os":"unknown"}}]}`, digest(a), digest(b), digest("attestation"))
	case manifest:
		g.pulled.CompareAndSwap(false, r.Method != http.MethodHead)
		w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		w.Header().Set("Docker-Content-Digest", digest(content))
	default:
		_ = json.NewEncoder(w).Encode(map[string]any{"tags": slices.Sorted(maps.Keys(tags))})
	}
}

// vault has a password for each registry, or none.
type vault struct {
	container.Vault
	password string
}

func (v vault) Credential(owner, _ string) (container.Credential, bool) {
	return container.Credential{ID: "c", Owner: owner, Username: "bot", Password: v.password}, v.password != ""
}

func check(t *testing.T, password, from, to string, image catalog.Image, pulled ...string) imagemove.Verdict {
	pool := origin.New(origin.Options{AllowPrivate: true, HeaderTimeout: time.Minute, IdleTimeout: time.Minute})
	t.Cleanup(pool.CloseIdle)
	plan, err := imagemove.NewPlan(from+"/acme", to)
	require.NoError(t, err)
	image.Registry, image.PlainHTTP = from, true
	checker := imagemove.NewChecker(container.New(container.Options{Origins: pool, Vault: vault{password: password}, PlainCredentials: true}))
	p := &catalog.Package{ID: "p", Owner: "acme", Image: &image, Withdrawn: []catalog.Withdrawal{{Version: "0.9"}}}
	return checker.Check(t.Context(), plan, []*catalog.Package{p}, map[string][]string{"p": pulled})[0]
}

func TestOnlyImagesWithAllPulledTagsAreReady(t *testing.T) {
	type tags = map[string]string
	pinned := digest("pinned")
	for name, c := range map[string]struct {
		old, next tags
		password  string
		want      imagemove.Obstacle
		detail    []string
	}{
		"copied":                 {old: tags{"1": "a", "2": "b", "3": "c"}, next: tags{"1": "a", "2": "b"}},
		"tag deleted at the old": {old: tags{"1": "a"}, next: tags{"1": "a"}},
		"tag withdrawn":          {old: tags{"0.9": "z", "1": "a"}, next: tags{"1": "a"}},
		"no tag in use":          {old: tags{"3": "c"}, next: tags{"3": "c"}},
		"digest missing":         {old: tags{"1": "a", pinned: "pinned"}, next: tags{"1": "a"}, detail: []string{pinned}},
		"tag missing":            {old: tags{"1": "a", "2": "b"}, next: tags{"1": "a"}, want: imagemove.NoTags, detail: []string{"2"}},
		"another digest":         {old: tags{"1": "a", "2": "b"}, next: tags{"1": "a", "2": "x"}, want: imagemove.OtherContent, detail: []string{"2"}},
		"all platforms":          {old: tags{"1": "a+b", "x": "a", "y": "b"}, next: tags{"1": "a+b", "x": "a", "y": "b"}},
		"platform missing": {
			old: tags{"1": "a+b", "2": "a+b", "x": "a", "y": "b"}, next: tags{"1": "a+b", "2": "a+b", "x": "a"},
			want: imagemove.NoPlatforms, detail: []string{"1", "2"},
		},
		"platform never pushed":  {old: tags{"1": "a+b", "x": "a"}, next: tags{"1": "a+b", "x": "a"}},
		"image missing":          {old: tags{"1": "a"}, want: imagemove.NoImage},
		"unused image missing":   {old: tags{"3": "c"}, want: imagemove.NoImage},
		"becomes public":         {old: tags{"!": "y", "1": "a"}, next: tags{"1": "a"}, password: "right"},
		"rate limit":             {old: tags{"1": "a"}, next: tags{"429": "y"}, want: imagemove.Limited},
		"public becomes private": {old: tags{"1": "a"}, next: tags{"!": "y", "1": "a"}, password: "right", want: imagemove.NotPublic},
		"private":                {old: tags{"!": "y", "1": "a"}, next: tags{"!": "y", "1": "a"}, password: "right"},
		"private, tag missing": {
			old: tags{"!": "y", "1": "a", "2": "b"}, next: tags{"!": "y", "1": "a"},
			password: "right", want: imagemove.NoTags, detail: []string{"2"},
		},
		"private, no password":  {old: tags{"!": "y", "1": "a"}, next: tags{"!": "y", "1": "a"}, want: imagemove.NoPassword},
		"private, old password": {old: tags{"!": "y", "1": "a"}, next: tags{"!": "y", "1": "a"}, password: "wrong", want: imagemove.NoPassword},
	} {
		t.Run(name, func(t *testing.T) {
			serve := func(image tags) *registry {
				images := map[string]tags{"acme/app": image}
				if image["!"] != "" {
					images["acme/secret"] = image
				}
				return newRegistry(t, images)
			}
			old, next := serve(c.old), serve(c.next)
			image := catalog.Image{Repository: "acme/app", AllowPrivatePulls: true}

			v := check(t, c.password, old.host, next.host, image, "0.9", "1", "2", pinned, "../no tag")
			assert.Equal(t, c.want, v.Obstacle, "obstacle, with the error %v", v.Err)
			assert.Equal(t, c.want == imagemove.NoTags, v.Has != nil, "whether the new registry's tags are listed: %q", v.Has)
			assert.Equal(t, c.detail, append(v.Tags, v.Digests...), "reported tags and digests")
			assert.Zero(t, v.Uncompared, "tags that weren't compared")
			assert.False(t, old.pulled.Load(), "the check must not pull from the old registry")
			assert.False(t, next.pulled.Load(), "the check must not pull from the new registry")
		})
	}
}

func TestRegistryThatLimitsRequestsGetsNoMore(t *testing.T) {
	tags := map[string]string{}
	for i := range 200 {
		tags[fmt.Sprint("v", i)] = "a"
	}
	old := newRegistry(t, map[string]map[string]string{"acme/app": {"429": "y"}})
	next := newRegistry(t, map[string]map[string]string{"other/app": tags})
	v := check(t, "", old.host, next.host+"/other", catalog.Image{Repository: "acme/app"}, slices.Collect(maps.Keys(tags))...)

	const maxRequests = 2 + 8*3 // each of the 8 requests in progress is tried three times
	assert.Empty(t, v.Obstacle, "Obstacle")
	assert.EqualValues(t, 200, v.Found, "Found")
	assert.EqualValues(t, 200, v.Uncompared, "Uncompared")
	assert.LessOrEqual(t, old.asked.Load(), int64(maxRequests), "requests to the old registry")
	assert.False(t, next.crowded.Load(), "the new registry must get at most 8 requests at once")
}

func TestPlans(t *testing.T) {
	image := catalog.Image{Registry: "old:5000", Repository: "acme/tools/app", PlainHTTP: true, TokenHost: "auth.old"}
	for to, want := range map[string]*catalog.Image{
		" GHCR.io ":              {Registry: "ghcr.io", Repository: "acme/tools/app"},
		"https://ghcr.io/a/b/":   {Registry: "ghcr.io", Repository: "a/b/tools/app", Name: "acme/tools/app"},
		"new:5000/acme":          {Registry: "new:5000", Repository: "acme/tools/app", PlainHTTP: true},
		"https://new:5000":       {Registry: "new:5000", Repository: "acme/tools/app"},
		"http://localhost":       {Registry: "localhost", Repository: "acme/tools/app", PlainHTTP: true},
		"old:5000/b":             {Registry: "old:5000", Repository: "b/tools/app", Name: "acme/tools/app", PlainHTTP: true, PrivatePulls: image.PrivatePulls},
		"ftp://ghcr.io":          nil,
		"old:5000":               nil,
		"old:5000/acme":          nil,
		"acme":                   nil,
		"ghcr.io/acme/app:1":     nil,
		"docker pull ghcr.io/go": nil,
		"":                       nil,
	} {
		plan, err := imagemove.NewPlan("old:5000/acme", to)
		got := plan.Moved(&catalog.Package{Image: &image}).Image
		if want == nil {
			assert.Error(t, err, "move to %q", to)
		} else if assert.NoError(t, err, "move to %q", to) {
			assert.Equal(t, want, got, "image after the move to %q", to)
		}
	}
}

// registries answers each request with the function's error, or else has the tag "1" as a single image.
type registries func(ctx context.Context, image *catalog.Image, as, reference string) error

func (r registries) AskDigest(ctx context.Context, image *catalog.Image, as, reference string) (container.Head, error) {
	if err := r(ctx, image, as, reference); err != nil {
		return container.Head{}, err
	}
	return container.Head{Digest: digest(reference), Single: reference != "index"}, nil
}

func (r registries) AskPlatforms(ctx context.Context, image *catalog.Image, as, _ string) ([]string, error) {
	return []string{"linux"}, r(ctx, image, as, "platforms")
}

func (r registries) AskTags(ctx context.Context, image *catalog.Image, as string) ([]string, error) {
	if err := r(ctx, image, as, "tags"); err != nil {
		return nil, err
	}
	return []string{"1"}, nil
}

func TestImagesThatCannotBeCheckedAreNotReady(t *testing.T) {
	down, hangs := errors.New("down"), errors.New("hangs")
	for name, tt := range map[string]struct {
		image  catalog.Image
		to     string
		pulled int
		fails  map[string]error // by registry and what is asked
		want   imagemove.Obstacle
		err    error
	}{
		"new registry is down":  {fails: map[string]error{"new.test tags": down}, want: imagemove.Unreachable, err: down},
		"fails for a tag":       {fails: map[string]error{"new.test index": down}, want: imagemove.Unreachable, err: down},
		"fails for an index":    {fails: map[string]error{"new.test platforms": down}, want: imagemove.Unreachable, err: down},
		"fails for a platform":  {fails: map[string]error{"new.test linux": down}, want: imagemove.Unreachable, err: down},
		"lists no tags":         {fails: map[string]error{"new.test tags": container.ErrDenied}},
		"new registry hangs":    {fails: map[string]error{"new.test index": hangs}, want: imagemove.OutOfTime, err: context.DeadlineExceeded},
		"old registry hangs":    {fails: map[string]error{"old.test index": hangs}, want: imagemove.OutOfTime},
		"old down":              {fails: map[string]error{"old.test index": down}},
		"old down, tag missing": {fails: map[string]error{"old.test index": down, "new.test index": container.ErrMissing}, want: imagemove.NoTags, err: down},
		"old down, no platform": {fails: map[string]error{"old.test index": down, "new.test linux": container.ErrMissing}, want: imagemove.NoPlatforms},
		"old down, no image":    {fails: map[string]error{"old.test linux": down, "new.test linux": container.ErrMissing}, want: imagemove.NoPlatforms},
		"stored":                {image: catalog.Image{PrivatePulls: catalog.PrivatePulls{ServeStored: true}}, fails: map[string]error{"old.test tags": container.ErrDenied, "new.test tags": container.ErrDenied, "new.test index": container.ErrDenied, "new.test platforms": container.ErrDenied, "new.test linux": container.ErrDenied}},
		"no private pulls":      {fails: map[string]error{"old.test tags": container.ErrDenied, "new.test tags": container.ErrDenied, "new.test index": container.ErrDenied}, want: imagemove.NotPublic, err: container.ErrDenied},
		"stored, no password":   {image: catalog.Image{PrivatePulls: catalog.PrivatePulls{ServeStored: true}}, fails: map[string]error{"new.test tags acme": container.ErrNoPassword}, want: imagemove.NoPassword},
		"most tags":             {pulled: imagemove.MaxTags - 2},
		"too many tags":         {pulled: imagemove.MaxTags - 1, want: imagemove.TooManyTags},
		"failover":              {image: catalog.Image{FailoverRegistries: []string{"copy.test"}}},
		"failover, renamed":     {image: catalog.Image{FailoverRegistries: []string{"copy.test"}}, to: "/other", want: imagemove.Copies},
		"to the failover":       {image: catalog.Image{FailoverRegistries: []string{"new.test"}}, to: "/other"},
		"failover, without TLS": {image: catalog.Image{FailoverRegistries: []string{"copy.test"}, PlainHTTP: true}, want: imagemove.Copies},
		"mirror, renamed":       {image: catalog.Image{Mirrors: []catalog.Mirror{{Origin: "copy.test"}}}, to: "/other", want: imagemove.Copies},
		"mirror with its name":  {image: catalog.Image{Mirrors: []catalog.Mirror{{Origin: "copy.test/acme/app"}}}, to: "/other"},
	} {
		synctest.Test(t, func(t *testing.T) {
			checker := imagemove.NewChecker(registries(func(ctx context.Context, image *catalog.Image, as, reference string) error {
				err := tt.fails[strings.TrimSpace(image.Registry+" "+reference+" "+as)]
				if errors.Is(err, hangs) {
					<-ctx.Done()
					return ctx.Err()
				}
				return err
			}))
			tt.image.Registry, tt.image.Repository = "old.test", "acme/app"
			pulled, began := map[string][]string{"p": append(slices.Repeat([]string{"1"}, tt.pulled), "index")}, time.Now()
			v := checker.Check(t.Context(), imagemove.Plan{From: "old.test/acme", To: "new.test" + tt.to}, []*catalog.Package{{ID: "p", Owner: "acme", Image: &tt.image}}, pulled)[0]
			assert.Equal(t, tt.want, v.Obstacle, "%s: Obstacle", name)
			assert.ErrorIs(t, v.Err, tt.err, name)
			assert.LessOrEqual(t, time.Since(began), 10*time.Second, "%s: duration of the check", name)
		})
	}
}

func TestCopyCommands(t *testing.T) {
	for want, v := range map[string]imagemove.Verdict{
		"crane copy --all-tags --no-clobber old/a new/b":      {Obstacle: imagemove.NoImage},
		"crane copy old/a:1 new/b:1":                          {Obstacle: imagemove.NoTags, Tags: []string{"1"}, Digests: []string{"sha256:0"}},
		"for r in 1 2; do crane copy old/a:$r new/b:$r; done": {Obstacle: imagemove.OtherContent, Tags: []string{"1", "2"}},
		"crane copy old/a@sha256:0 new/b@sha256:0":            {Digests: []string{"sha256:0"}},
	} {
		v.Package, v.Moved = &catalog.Package{Image: &catalog.Image{Registry: "old", Repository: "a"}}, &catalog.Package{Image: &catalog.Image{Registry: "new", Repository: "b"}}
		if got := v.CopyCommand(); got != want {
			t.Errorf("command that copies the image: got %s, want %s", got, want)
		}
	}
}

func TestEachImageHasItsOwnVerdict(t *testing.T) {
	checker := imagemove.NewChecker(registries(func(_ context.Context, image *catalog.Image, _, reference string) error {
		return map[string]error{"new.test 3": container.ErrMissing, "new.test 4": container.ErrMissing}[image.Registry+" "+reference]
	}))
	image := &catalog.Image{Registry: "old.test", Repository: "acme/app"}
	plan, images := imagemove.Plan{From: "old.test", To: "new.test"}, []*catalog.Package{{ID: "a", Image: image}, {ID: "b", Image: image}}
	want := []imagemove.Verdict{
		{Package: images[0], Moved: plan.Moved(images[0]), Found: 3},
		{Package: images[1], Moved: plan.Moved(images[1]), Found: 1, Obstacle: imagemove.NoTags, Tags: []string{"3", "4"}, Has: []string{"1"}},
	}
	if got := checker.Check(t.Context(), plan, images, map[string][]string{"a": {"1", "2", "index"}, "b": {"3", "1", "4"}}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
	ctx, cancel := context.WithCancel(t.Context())
	checker = imagemove.NewChecker(registries(func(context.Context, *catalog.Image, string, string) error {
		cancel()
		return errors.New("interrupted")
	}))
	if got := checker.Check(ctx, plan, images[:1], nil); got[0].Obstacle != imagemove.OutOfTime {
		t.Errorf("after the end of the check: got %+v", got)
	}
}
