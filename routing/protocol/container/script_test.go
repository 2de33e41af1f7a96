package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

// script is a gateway in a bubble, for tests of what depends on time. It serves "app", which is acme/app at r.test.
type script struct {
	*Handler
	t    *testing.T
	pkg  *catalog.Package
	down map[string]bool // by host, according to health checks

	// answers has what servers respond, by request. A value is one of:
	//
	//	"200 a"                 a status and a body, whose digest is sum("a")
	//	"429|Retry-After: 60"   a status, perhaps a body, and header fields
	//	"hang"                  no response
	//	"refuse"                no connection
	//
	// A key is one of the following. The longest that matches is used, and a host only if no other matches.
	//
	//	"r.test"                every request to a host
	//	"/manifests/1"          the end of a URL
	//	"HEAD /manifests/1"     the same, with this method
	//	"as t /manifests/1"     the same, with the token t; a method may follow the token
	//
	// The default is 404, and at /v2/ 403, so that the gateway is a proxy.
	answers map[string]string

	mu     sync.Mutex
	sent   []string    // methods of requests for manifests
	header http.Header // of the last of them
	events []event.Event
}

func scripted(t *testing.T, image catalog.Image, test func(*script)) {
	synctest.Test(t, func(t *testing.T) {
		image.Name, image.Registry, image.Repository = "app", cmp.Or(image.Registry, "r.test"), cmp.Or(image.Repository, "acme/app")
		s := &script{t: t, pkg: rule(image).Package, down: map[string]bool{}, answers: map[string]string{}}
		s.Handler = New(Options{Origins: s, Locate: func(*http.Request) catalog.Place { return catalog.Place{Country: "CN"} }})
		test(s)
	})
}

func (s *script) Transport() http.RoundTripper { return s }
func (s *script) Up(origin string) bool        { return !s.down[origin] }

func (s *script) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "/manifests/") {
		s.mu.Lock()
		s.sent, s.header = append(s.sent, r.Method), r.Header
		s.mu.Unlock()
	}
	time.Sleep(time.Millisecond) // so that concurrent requests overlap

	answer := s.answerTo(r)
	switch answer {
	case "hang":
		<-r.Context().Done()
		return nil, context.Cause(r.Context())
	case "refuse":
		return nil, errors.New("connection refused")
	}

	lines := strings.Split(answer, "|")
	code, body, _ := strings.Cut(lines[0], " ")
	status, _ := strconv.Atoi(code)
	resp := reply(r, status, body, "Content-Type", "application/vnd.oci.image.manifest.v1+json", "Docker-Content-Digest", sum(body))
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		resp.Header.Set(name, value)
	}
	return resp, nil
}

// answerTo returns the value of s.answers for a request.
func (s *script) answerTo(r *http.Request) string {
	answer := "404"
	if r.URL.Path == "/v2/" {
		answer = "403"
	}

	token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
	longest := -1
	for key, value := range s.answers {
		end := strings.TrimPrefix(key, "as "+token+" ")
		end = strings.TrimPrefix(end, r.Method+" ")
		matches := strings.HasSuffix(r.URL.Host+r.URL.Path, end) || strings.HasSuffix(r.URL.String(), end)
		switch {
		case key == r.URL.Host && longest < 0:
			answer = value
		case matches && len(key) > longest:
			answer, longest = value, len(key)
		}
	}
	return answer
}

func sum(body string) string {
	digest, _ := compute("sha256:", []byte(body))
	return digest
}

// ask sends "METHOD PATH[|NAME: VALUE]...". A path without a leading slash is relative to /v2/app/.
func (s *script) ask(request string) *httptest.ResponseRecorder {
	lines := strings.Split(request, "|")
	method, path, _ := strings.Cut(lines[0], " ")
	if path[0] != '/' {
		path = "/v2/app/" + path
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "https://get.test"+path, nil)
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, value)
	}

	s.serve(w, r, fakeHost{"app": {Kind: table.ImageRule, Package: s.pkg}}, func(_ *table.Rule, fill func(*event.Event)) {
		var e event.Event
		fill(&e)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.events = append(s.events, e)
	})
	return w
}

// expect sends a request as [script.ask] does. The response, written as
// "STATUS[ stale][ RETRY-AFTER] LOCATION-OR-BODY", must begin with want:
//
//	"200 a"                 the body begins with a, and there is no warning
//	"200 stale a"           the same, with the warning of an unconfirmed manifest
//	"302 https://r.test/"   a redirect to anywhere on that host
//	"200 a after [HEAD]"    and registries got exactly these requests for manifests since the last call
func (s *script) expect(request, want string) *httptest.ResponseRecorder {
	s.t.Helper()
	w := s.ask(request)
	got := strconv.Itoa(w.Code)
	if strings.HasPrefix(w.Header().Get("Warning"), `299 - "`) { // the form that the OCI distribution specification requires
		got += " stale"
	}
	got = strings.TrimSpace(got+" "+w.Header().Get("Retry-After")) + " " + cmp.Or(w.Header().Get("Location"), w.Body.String())

	response, sent, compared := strings.Cut(want, " after ")
	if !strings.HasPrefix(got, response) {
		s.t.Errorf("%.80s: got the response %.200q after %v, want it to begin with %.200q", request, got, s.sent, response)
	}
	if compared {
		assert.Equal(s.t, sent, fmt.Sprint(s.sent), "%.80s: manifest requests that registries got", request)
	}

	s.sent = nil
	return w
}
