package python

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "index.html", time.Time{}, strings.NewReader(`<a href="rocket-1.0.tar.gz">rocket-1.0.tar.gz</a>`))
	}
	expect := func(status, want int) error {
		if status != want {
			return statusError(status)
		}
		return nil
	}

	for name, request := range map[string]func(h *Handler, r *http.Request, at string) error{
		"a project's page": func(h *Handler, r *http.Request, at string) error {
			_, err := h.Files(r.Context(), &catalog.Package{Index: &catalog.PythonProject{Project: "rocket", RepositoryURL: at}})
			return err
		},
		"a page of links": func(h *Handler, r *http.Request, at string) error {
			_, err := h.Links(r, at, LinkRules{Change: func(link string) string { return link }, Yank: func(string) string { return "" }})
			return err
		},
		"the header of a file": func(h *Handler, r *http.Request, at string) error {
			return expect(h.head(httptest.NewRecorder(), r, at), http.StatusOK)
		},
		"a part of a file": func(h *Handler, r *http.Request, at string) error {
			r.Header.Set("Range", "bytes=0-9")
			return expect(h.Part(httptest.NewRecorder(), r, at), http.StatusPartialContent)
		},
	} {
		t.Run(name, func(t *testing.T) {
			origintest.Run(t, healthy, func(t *testing.T, transport http.RoundTripper) origintest.Request {
				h := New(Options{Transport: transport})
				t.Cleanup(func() { _ = h.Close() })

				return func(ctx context.Context, host string, n int) error {
					return request(h, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil), fmt.Sprintf("https://%s/%d/", host, n))
				}
			})
		})
	}
}
