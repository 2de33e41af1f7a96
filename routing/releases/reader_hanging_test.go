package releases

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// hangingHost holds the requests to dead.test until they are canceled.
type hangingHost struct{ next http.RoundTripper }

func (h hangingHost) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != "dead.test" {
		return h.next.RoundTrip(r)
	}
	<-r.Context().Done()
	return nil, origin.ErrTimeout
}

func TestAForgeThatHangsDelaysNoOtherForge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var urls []string
		for i := range 100 {
			urls = append(urls, fmt.Sprintf("https://dead.test/other/p%d/releases/download/v{version}/{file}", i))
		}
		l := newLeader(t, urls...)
		l.release("v1.0.0", "a.tgz")
		l.pageClient = origin.NewClient(hangingHost{l.forge}, origin.Policy{})

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() { _ = l.Run(ctx, 1) }()
		time.Sleep(minPause + time.Second)

		route := catalog.Route{ID: "r", IncomingPath: "/v/{version}/{file}", OutgoingURL: new(routes["GitHub"])}
		l.apply(catalog.Op{Package: &catalog.Package{ID: "v", Owner: "acme", Name: "v", Type: catalog.File, Routes: []catalog.Route{route}}})
		time.Sleep(minPause)
		assert.NotNil(t, l.lists.List("https://github.com/acme/rocket"), "the next round must read the new project")
	})
}

// timingOut counts requests, and answers none.
type timingOut struct{ requests atomic.Int64 }

func (h *timingOut) RoundTrip(*http.Request) (*http.Response, error) {
	h.requests.Add(1)
	return nil, origin.ErrTimeout
}

func TestARoundWaitsOnceForAHostOfFiles(t *testing.T) {
	l := newLeader(t, routes["GitLab"])
	names := []string{"a.tgz", "b.tgz", "c.tgz"}
	l.release("v1.0.0", names...)
	project := l.after(day).Project
	for _, name := range names {
		l.Answer(t.Context(), Question{Project: project, Tag: "v1.0.0", File: name})
	}

	files := new(timingOut)
	l.fileClient = origin.NewClient(files, origin.Policy{})
	l.after(day)
	assert.EqualValues(t, 1, files.requests.Load())
}
