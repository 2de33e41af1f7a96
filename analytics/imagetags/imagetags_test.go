package imagetags

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// world is a store and a registry in memory, around the real finder and the real lookups. All images have the same tags.
type world struct {
	t       *testing.T
	handler *container.Handler

	mu        sync.Mutex // guards the fields below
	pulled    []Pulled
	found     map[[2]string][]string // tags by package and digest
	tags      map[string]string      // digests at the registry
	withdrawn []catalog.Withdrawal
	limited   bool // the registry answers 429
	requests  []request
}

type request struct {
	at   time.Time
	last string // the last part of the path: a tag, list, token or v2
}

// simulate runs a test in simulated time.
func simulate(t *testing.T, test func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, found: map[[2]string][]string{}, tags: map[string]string{}}
		w.handler = container.New(container.Options{Origins: w})
		finder := &Finder{Store: w, Registries: w.handler.NewLookups(), Package: w.pkg, Logger: slog.New(slog.DiscardHandler)}

		go finder.Serve(t.Context())
		t.Cleanup(func() { time.Sleep(time.Minute) }) // a request for a token outlives its caller
		test(t, w)
	})
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func digestOf(build string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(build))) }

func (w *world) push(build string, tags ...string) {
	for _, tag := range tags {
		w.change(func() { w.tags[tag] = digestOf(build) })
	}
}

func (w *world) pull(image, tag string, pulls int) {
	w.change(func() {
		w.pulled = slices.DeleteFunc(w.pulled, func(p Pulled) bool { return p.PackageID == image && p.Asked == tag && p.Digest == w.tags[tag] })
		w.pulled = append(w.pulled, Pulled{PackageID: image, Digest: w.tags[tag], Asked: tag, Pulls: int64(pulls), Last: time.Now()})
	})
}

func (w *world) pkg(id string) *catalog.Package {
	w.mu.Lock()
	defer w.mu.Unlock()
	return &catalog.Package{ID: id, Type: catalog.Docker, Withdrawn: w.withdrawn, Image: &catalog.Image{Registry: "registry.test", Repository: "acme/" + id}}
}

func (w *world) Unresolved(_ context.Context, _ time.Time) (list []Pulled, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.pulled {
		tags := w.found[[2]string{p.PackageID, p.Digest}]
		if !slices.ContainsFunc(tags, versioning.IsFinalTag) {
			list = append(list, p)
		}
	}
	return list, nil
}

func (w *world) TagsOf(_ context.Context, id string) (all []string, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key, tags := range w.found {
		if key[0] == id {
			all = append(all, tags...)
		}
	}
	return all, nil
}

func (w *world) AddTag(_ context.Context, tag Tag) error {
	key := [2]string{tag.PackageID, tag.Digest}
	w.change(func() { w.found[key] = append(w.found[key], tag.Name) })
	return nil
}

func (w *world) Transport() http.RoundTripper { return w }

func (w *world) Up(string) bool { return true }

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasPrefix(r.URL.Path, "/v2/acme/silent/") {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	last := path.Base(r.URL.Path)
	w.requests = append(w.requests, request{time.Now(), last})

	answer := httptest.NewRecorder()
	switch {
	case w.limited:
		answer.Header().Set("Retry-After", "600")
		answer.WriteHeader(http.StatusTooManyRequests)
	case strings.HasPrefix(r.URL.Path, "/v2/acme/unpaid/"):
		answer.WriteHeader(http.StatusPaymentRequired)
	case last == "token":
		answer.WriteString(`{"token":"anonymous","expires_in":300}`)
	case r.Header.Get("Authorization") == "":
		answer.Header().Set("Www-Authenticate", `Bearer realm="https://registry.test/token",service="registry"`)
		answer.WriteHeader(http.StatusUnauthorized)
	case strings.HasPrefix(r.URL.Path, "/v2/acme/endless"):
		answer.Header().Set("Link", fmt.Sprintf(`<%s?last=%d>; rel="next"`, r.URL.Path, time.Now().UnixNano()+int64(len(w.requests))))
		answer.WriteString(`{"tags": ["sha-1"]}`)
	case last == "list":
		json.NewEncoder(answer).Encode(map[string]any{"tags": slices.Sorted(maps.Keys(w.tags))})
	case r.Method != http.MethodHead:
		w.t.Errorf("%s %s would count as a pull", r.Method, r.URL)
	default:
		answer.Header().Set("Docker-Content-Digest", w.tags[last])
	}

	resp := answer.Result()
	resp.Request = r
	return resp, nil
}

func (w *world) takeRequests() (taken []request) {
	w.change(func() { taken, w.requests = w.requests, nil })
	return taken
}

// expectQuestions waits, and then compares the lists and tags that were requested after the previous call.
func (w *world) expectQuestions(wait time.Duration, want string) {
	w.t.Helper()
	time.Sleep(wait)

	var asked []string
	for _, r := range w.takeRequests() {
		if r.last != "token" && r.last != "v2" {
			asked = append(asked, r.last)
		}
	}
	if got := strings.Join(asked, " "); got != want {
		w.t.Errorf("the registry was asked for %q, want %q", got, want)
	}
}

func (w *world) expectTag(image, build, want string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if got := w.found[[2]string{image, digestOf(build)}]; !slices.Contains(got, want) {
		w.t.Errorf("the build %q of %s has the tags %q, want %s", build, image, got, want)
	}
}

func TestSearchEndsWhenTheDigestsAreFound(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.push("oldest", "2.8.0")
		w.push("older", "2.9.0", "lts")
		w.push("new", "2.10.0", "2.10", "2", "latest", "7310552", "2031-04-05")
		w.push("small", "2.10.0-alpine", "alpine")
		w.expectQuestions(time.Hour, "")

		w.pull("kite", "alpine", 1)
		w.pull("kite", "lts", 1)
		w.expectQuestions(time.Minute, "list 2.10.0 2.10.0-alpine 2.9.0")
		w.expectQuestions(48*time.Hour, "list 2.10.0 2.10.0-alpine list 2.10.0 2.10.0-alpine") // a plainer tag might have followed
		w.expectTag("kite", "small", "2.10.0-alpine")
		w.expectTag("kite", "older", "2.9.0")
	})
}

func TestVersionTagThatComesLaterIsFound(t *testing.T) {
	for name, earlierTags := range map[string][]string{
		"latest first":         {"latest"},
		"the short tag first":  {"latest", "2.1"},
		"a promoted commit":    {"latest", "2.0.0-7-g3fa9c21"},
		"a promoted candidate": {"latest", "2.1.0-rc.1"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.push("old", "2.0.0")
				w.push("new", earlierTags...)
				w.pull("kite", "latest", 1)
				time.Sleep(45 * time.Second)

				w.push("new", "2.1.0")
				time.Sleep(time.Minute)
				w.expectTag("kite", "new", "2.1.0")
			})
		})
	}
}

func TestRebuiltTagsAreAskedForAgain(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		for _, week := range []string{"first", "second"} {
			w.push(week+" 1", "1.9.4", "1.9")
			w.push(week+" 2", "2.0.0", "latest")
			w.pull("kite", "1.9", 1)
			w.pull("kite", "latest", 1)

			w.expectQuestions(125*time.Second, "list 2.0.0 1.9.4")
			w.expectTag("kite", week+" 1", "1.9.4")
		}
	})
}

func TestDeletedTagOfAWithdrawalIsKnownFromTheCatalog(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.change(func() {
			w.withdrawn = []catalog.Withdrawal{{Version: "2.0.1", Digests: map[string]string{"2.0.1": digestOf("bad")}}}
		})
		w.push("bad", "latest")
		w.pull("kite", "latest", 1)

		time.Sleep(time.Minute)
		w.expectTag("kite", "bad", "2.0.1")
	})
}

func TestUnknownDigestIsRetriedLessAndLess(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.push("old", "1.0.0")
		w.push("new", "2.0.0")
		w.push("tonight", "nightly")
		w.pull("kite", "nightly", 1)

		w.expectQuestions(time.Minute, "list 2.0.0 1.0.0")
		w.expectQuestions(time.Minute, "list 2.0.0")
		w.expectQuestions(55*time.Minute, "")
		w.expectQuestions(10*time.Minute, "list 2.0.0")

		w.pull("kite", "nightly", 2)
		w.expectQuestions(23*time.Hour, "")
		w.expectQuestions(2*time.Hour, "list 2.0.0")
		w.expectQuestions(72*time.Hour, "") // the digest wasn't pulled again
	})
}

func TestImageGetsOneSearchAMinute(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.push("first", "1.0.0", "latest")
		w.pull("kite", "latest", 1)
		w.expectQuestions(25*time.Second, "list 1.0.0")

		w.push("second", "1.0.1", "latest")
		w.pull("kite", "latest", 1)
		w.expectQuestions(40*time.Second, "")
		w.expectQuestions(20*time.Second, "list 1.0.1")
	})
}

func TestLongSearchDoesNotDelayANewRelease(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		for i := range 500 {
			w.push(fmt.Sprint(i), fmt.Sprint("1.0.", i), "latest")
		}
		w.push("tonight", "nightly")
		w.pull("popular", "nightly", 1000)
		time.Sleep(5 * time.Minute)

		w.pull("kite", "latest", 1)
		time.Sleep(time.Minute)
		w.expectTag("kite", "499", "1.0.499")
	})
}

func TestLookupsOfManyImagesStayWithinTheBudget(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		images := 2000
		if testing.Short() {
			images = 100
		}
		w.push("new", "2.0.0", "latest")
		for i := range images {
			w.pull(fmt.Sprint("image", i), "latest", i+1)
		}

		time.Sleep(time.Minute)
		w.expectTag(fmt.Sprint("image", images-1), "new", "2.0.0") // the most pulled one

		time.Sleep(time.Duration(images) * 15 * time.Second) // each needs a token, the list and a digest
		if left, _ := w.Unresolved(t.Context(), time.Now()); len(left) > 0 {
			t.Errorf("%d images are left", len(left))
		}

		requests := w.takeRequests()
		for i := 20; i < len(requests); i++ {
			if within := requests[i].at.Sub(requests[i-20].at); within < time.Minute {
				t.Fatalf("the registry got 21 requests within %v", within)
			}
		}
	})
}

func TestLimitPausesOnlyTheLookups(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.change(func() { w.limited = true })
		w.push("new", "2.0.0", "latest")
		w.pull("kite", "latest", 1)
		w.pull("sail", "latest", 1)
		time.Sleep(time.Minute)
		if got := len(w.takeRequests()); got != 1 {
			t.Errorf("the registry got %d requests, want 1", got)
		}

		w.change(func() { w.limited = false })
		if _, err := w.handler.Digest(t.Context(), w.pkg("kite"), "latest"); err != nil {
			t.Errorf("the handler of pulls: %v", err)
		}

		w.expectQuestions(58*time.Minute, "latest")
		w.expectQuestions(5*time.Minute, "list 2.0.0 list 2.0.0")
	})
}

func TestRefusedImageDoesNotHoldUpOthers(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.push("new", "2.0.0", "latest")
		w.pull("unpaid", "latest", 1000)
		w.pull("kite", "latest", 1)

		w.expectQuestions(50*time.Minute, "list list 2.0.0 list")
		w.expectTag("kite", "new", "2.0.0")
	})
}

func TestOtherTagsOfADigestDoNotHideItsRelease(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.push("old", "1.9.0-build.57", "alpine-3.19.1", "2.0.0", "lts")
		w.push("new", "3.0.0")
		w.AddTag(t.Context(), Tag{PackageID: "kite", Digest: digestOf("old"), Name: "1.9.0-build.57"})
		w.pull("kite", "lts", 1)

		time.Sleep(time.Minute)
		w.expectTag("kite", "old", "2.0.0")
	})
}

func TestSlowOrLongListHoldsUpOnlyItsOwnImage(t *testing.T) {
	for _, image := range []string{"silent", "endless"} {
		t.Run(image, func(t *testing.T) {
			simulate(t, func(t *testing.T, w *world) {
				w.push("new", "2.0.0", "latest")
				w.pull(image, "latest", 1000)
				w.pull("kite", "latest", 1)

				time.Sleep(90 * time.Second)
				w.expectTag("kite", "new", "2.0.0")
			})
		})
	}
}

func TestPlainestTagsComeBeforeOtherVariants(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		for tag := range strings.FieldsSeq("1.0.0 1.0.0-arm 1.1.0 1.1.0-arm 1.2.0 1.2.0-arm") {
			w.push(tag, tag)
		}
		w.push("tonight", "nightly")
		w.pull("kite", "nightly", 1)

		w.expectQuestions(time.Minute, "list 1.2.0 1.2.0-arm 1.1.0 1.0.0 1.1.0-arm 1.0.0-arm")
	})
}

func TestPulledVariantIsFoundAmongManyOthers(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		for i := range 100 {
			w.push(fmt.Sprint("variant", i), fmt.Sprint("2.0.0-os", i))
		}
		w.push("wanted", "2.0.0-distroless", "distroless")
		w.pull("kite", "distroless", 1)

		time.Sleep(time.Minute)
		w.expectTag("kite", "wanted", "2.0.0-distroless")
	})
}

func TestPinnedBuildIsComparedOnlyWithItsRelease(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.push("older", "6.0.0")
		w.push("repaired", "6.1.0")
		w.push("repair", "6.1.0.1")
		w.push("new", "6.2.0")
		w.pull("kite", "6.1.0.1", 1)

		w.expectQuestions(time.Hour, "list 6.2.0 6.1.0 list")
	})
}

func TestImageWaitsOnlyForTheFirstPagesOfLongLists(t *testing.T) {
	simulate(t, func(t *testing.T, w *world) {
		w.push("new", "2.0.0", "latest")
		for i := range 6 {
			w.pull(fmt.Sprint("endless", i), "latest", 1000)
		}
		w.pull("kite", "latest", 1)

		time.Sleep(150 * time.Second)
		w.expectTag("kite", "new", "2.0.0")
	})
}
