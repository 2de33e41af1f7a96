package container

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestTagsOfAVersion(t *testing.T) {
	for tag, version := range map[string]string{
		"1.4.2": "1.4.2", "v1.4.2": "1.4.2", "1.4.2-alpine3.19": "1.4.2", "1.4.2_7": "1.4.2", "1.4.2-rc.1": "1.4.2-rc.1", "1.4.2-rc.1-alpine": "1.4.2-rc.1",
		"1.4.20": "1.4.20", "1.4.2.1": "1.4.2.1", "1.4-slim": "1.4", "latest": "", "1a2b3c4": "",
		"distroless-1.4.2": "1.4.2", "ubi9_v1.4.2-arm64": "1.4.2", "distroless-1.4.2-rc.1": "1.4.2-rc.1", "distroless-11.4.2": "11.4.2",
		"2.0-cuda-1.4.2": "2.0", "alpine-3.19": "", "sha-1234567": "", "latest-cuda-12.1.0": "",
		"2031-04-05": "2031-04-05", "2031-04-05-alpine": "2031-04-05",
	} {
		if got := VersionOf(tag); got != version || Covers("1.4.2", tag) != (version == "1.4.2") {
			t.Errorf("%s: got version %q, want %q; covered by 1.4.2: %v", tag, got, version, Covers("1.4.2", tag))
		}
	}
}

func TestWithdrawnTagsAreRefusedAndMovingOnesGoBack(t *testing.T) {
	for name, wrap := range map[string][]func(*backend, http.Handler) http.Handler{"redirects": nil, "proxies": {withTokens}} {
		t.Run(name, func(t *testing.T) {
			b, digests := newBackend(t, wrap...), map[string]string{}
			for _, tags := range []string{"1.4.1", "1.4.1-alpine", "1.4.2 v1.4.2 1.4 1 latest sha-abc1234", "1.4.2-alpine alpine", "1.4.2-slim 1-slim", "1.4.20 edge", "2.0.0 2.0"} {
				img := image(t)
				for tag := range strings.FieldsSeq(tags) {
					b.pushDirect(t, "acme/app:"+tag, img)
					digests[tag] = digest(t, img)
				}
			}
			h := host(b.image("acme/app"))
			pkg, g := h["acme/app"].Package, newGateway(t, h)
			g.pull(t, "acme/app:latest") // it is cached
			pkg.Withdrawn = []catalog.Withdrawal{
				{Version: "1.4.2", Reason: "stolen token", Previous: "1.4.1"},
				{Version: "2.0.0", Reason: "stolen token", Previous: "1.4.20"},
				{Version: "1.4.20", Reason: "mistake", UndoneAt: time.Now()},
			}
			g.takeEvents()
			for tag := range strings.FieldsSeq("1.4.2 v1.4.2 1.4.2-alpine 1-slim 2.0 sha-abc1234") {
				get, head := g.do(t, http.MethodGet, "/v2/acme/app/manifests/"+tag), g.do(t, http.MethodHead, "/v2/acme/app/manifests/"+tag)
				if body := text(t, get); get.StatusCode != 403 || head.StatusCode != 403 || !strings.Contains(body, `"DENIED"`) || !strings.Contains(body, "was withdrawn: stolen token") {
					t.Errorf("%s: got %d, for HEAD %d: %s", tag, get.StatusCode, head.StatusCode, body)
				}
			}
			events := g.takeEvents()
			if len(events) != 12 || slices.ContainsFunc(events, func(e event.Event) bool { return e.Uncounted != event.Withdrawn || e.Countable }) {
				t.Errorf("got the events %+v, want one for each refusal that doesn't count", events)
			}
			for tag, want := range map[string]string{"latest": "1.4.1", "1.4": "1.4.1", "1": "1.4.1", "alpine": "1.4.1-alpine", "edge": "edge", "1.4.20": "1.4.20"} {
				if got := g.pull(t, "acme/app:"+tag); got != digests[want] {
					t.Errorf("%s doesn't lead to %s", tag, want)
				}
			}
			if list := text(t, g.do(t, http.MethodGet, "/v2/acme/app/tags/list")); !strings.Contains(list, `"1.4.20"`) || strings.Contains(list, `1.4.2"`) || strings.Contains(list, "1.4.2-") {
				t.Errorf("got list %s", list)
			}
			if all, err := g.Tags(t.Context(), pkg); err != nil || len(all) != len(digests) || !slices.Contains(all, "1.4.2") {
				t.Errorf("got tags %v, %v", all, err)
			}
		})
	}
}

func TestWithdrawnImagesAreKnownAfterTheirTagsWereDeleted(t *testing.T) {
	before, after := newBackend(t, withTokens), newBackend(t, withTokens)
	digests, w := map[string]string{}, catalog.Withdrawal{Version: "1.4.2", Reason: "stolen token", Previous: "1.4.1", Digests: map[string]string{}}
	for _, tags := range []string{
		"1.4.1", "distroless-1.4.1", "sha-fff0000", "1.4.2 latest stable v1.4 sha-abc1234 20260101 main", "distroless-1.4.2 distroless distroless-1.4 latest-distroless",
	} {
		img := image(t)
		for tag := range strings.FieldsSeq(tags) {
			if digests[tag] = digest(t, img); Covers(w.Version, tag) {
				before.pushDirect(t, "acme/app:"+tag, img)
			} else {
				after.pushDirect(t, "acme/app:"+tag, img)
			}
		}
	}
	h := host(before.image("acme/app"))
	g := newGateway(t, h)
	for _, tag := range []string{"1.4.2", "distroless-1.4.2"} {
		var err error
		w.Digests[tag], err = g.Digest(t.Context(), h["acme/app"].Package, tag)
		require.NoError(t, err)
	}
	h = host(after.image("acme/app"))
	h["acme/app"].Package.Withdrawn = []catalog.Withdrawal{w}
	g = newGateway(t, h)
	for tag, want := range map[string]string{
		"latest": "1.4.1", "stable": "1.4.1", "v1.4": "1.4.1", "sha-fff0000": "sha-fff0000",
		"distroless": "distroless-1.4.1", "distroless-1.4": "distroless-1.4.1", "latest-distroless": "distroless-1.4.1",
		"distroless-1.4.2": "", "sha-abc1234": "", "20260101": "", "main": "",
	} {
		resp := g.do(t, http.MethodGet, "/v2/acme/app/manifests/"+tag)
		if body := text(t, resp); resp.Header.Get("Docker-Content-Digest") != digests[want] || (resp.StatusCode == http.StatusForbidden) != (want == "") {
			t.Errorf("%s: got %d %s, want the image of %q", tag, resp.StatusCode, body, want)
		}
	}
}

func TestOnlyClientsWithAccessLearnOfAWithdrawal(t *testing.T) {
	v := newPrivateRegistry(t)
	good, bad := image(t), image(t)
	v.pushDirect(t, "acme/app:1.1", good)
	v.pushDirect(t, "acme/app:1.2", bad)
	v.pushDirect(t, "acme/app:latest", bad)
	h := host(v.privateImage("app", "acme/app"))
	h["app"].Package.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Reason: "stolen token", Previous: "1.1"}}
	g := newSecureGateway(t, h)
	login := basicHeader("alice", "secret")
	if resp := g.doTLS(t, http.MethodGet, "/v2/app/manifests/1.2", "Authorization", login); resp.StatusCode != 403 || !strings.Contains(text(t, resp), "stolen token") {
		t.Errorf("with access: got %d", resp.StatusCode)
	}
	if resp := g.doTLS(t, http.MethodGet, "/v2/app/manifests/latest", "Authorization", login); resp.Header.Get("Docker-Content-Digest") != digest(t, good) {
		t.Errorf("latest: got %d %s", resp.StatusCode, text(t, resp))
	}
	for _, tag := range []string{"1.2", "latest"} {
		if resp := g.doTLS(t, http.MethodGet, "/v2/app/manifests/"+tag); resp.StatusCode != 401 || strings.Contains(text(t, resp), "stolen") {
			t.Errorf("%s without access: got %d", tag, resp.StatusCode)
		}
	}
}

func TestWithdrawnImageStaysStoppedWhileTheRegistryIsDown(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Reason: "stolen token", Previous: "1.1"}}
		s.answers = map[string]string{"/manifests/latest": "200 bad", "/manifests/1.2": "503", "/manifests/1.1": "200 good"}
		s.expect("GET manifests/latest", "503") // it can't be told yet
		s.answers["/manifests/1.2"] = "200 bad"
		s.expect("GET manifests/latest", "200 good")
		for _, answers := range []map[string]string{{"/manifests/latest": "200 bad", "/manifests/1.1": "200 good"}, {"r.test": "refuse"}} {
			time.Sleep(time.Hour)
			s.answers = answers // the withdrawn tag is deleted, and then the registry goes down
			if w := s.expect("GET manifests/latest", "200"); w.Body.String() != "good" {
				s.t.Errorf("got the manifest %q", w.Body)
			}
		}
	})
}

func TestMovingTagsGoBackOnlyToAnotherImage(t *testing.T) {
	for _, tt := range []struct {
		previous    string // the version before the withdrawn 1.2
		atPrevious  string // the registry's answer for v1.1
		atWithdrawn string // and for v1.2
		want        string // for latest, which has the image "bad"
	}{
		{previous: "1.1", atPrevious: "200 good", atWithdrawn: "200 bad", want: "200 good"},
		{previous: "", atPrevious: "200 good", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "200 bad", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "404", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "503", atWithdrawn: "200 bad", want: "403"},
		{previous: "1.1", atPrevious: "200 good", atWithdrawn: "429", want: "429"},
		{previous: "1.1", atPrevious: "200 good", atWithdrawn: "404", want: "200 bad"},
	} {
		scripted(t, catalog.Image{}, func(s *script) {
			s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.2", Previous: tt.previous}}
			for i := range maxCompared { // only the highest are compared
				s.pkg.Withdrawn = slices.Insert(s.pkg.Withdrawn, 0, catalog.Withdrawal{Version: fmt.Sprint("0.", i)})
			}
			s.answers = map[string]string{"/manifests/latest": "200 bad", sum("bad"): "200 bad", "/manifests/1.0": "200 bad", "/manifests/v1.2": tt.atWithdrawn, "/manifests/v1.1": tt.atPrevious}
			s.expect("GET manifests/latest", tt.want)
			s.expect("GET manifests/1.0", "200 bad")
			s.expect("GET manifests/"+sum("bad"), "200 bad")
			s.answers = map[string]string{"r.test": "refuse"}
			s.expect("GET manifests/1.2", "403 after []")
		})
	}
}

func TestListsWithoutWithdrawnTagsAreNotTheRegistrys(t *testing.T) {
	scripted(t, catalog.Image{Repository: "app"}, func(s *script) {
		s.pkg.Withdrawn = []catalog.Withdrawal{{Version: "1.2"}}
		s.answers = map[string]string{"r.test": `200 {"tags": ["1.1", "1.2"]}`}
		s.expect("GET tags/list", `200 {"name":"app","tags":["1.1"]}`)
		if length := s.expect("HEAD tags/list", "200").Header().Get("Content-Length"); length != "" {
			s.t.Errorf("got the length %s", length)
		}
	})
}
