package releases

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/routing/origin/origintest"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<feed><entry></entry></feed>") }

	for name, request := range map[string]func(context.Context, *Reader, Project) error{
		"the redirect and the feed": func(ctx context.Context, r *Reader, p Project) error {
			_, _, _, err := r.look(ctx, p)
			return err
		},
		"whether a project is public": func(ctx context.Context, r *Reader, p Project) error { return r.requirePublic(ctx, p) },
		"a released file": func(ctx context.Context, r *Reader, p Project) error {
			_, err := r.download(ctx, p.URL(&Release{Tag: "v1.0.0"}, &File{Name: "a.tgz"}), 0, io.Discard)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			origintest.Run(t, healthy, func(_ *testing.T, transport http.RoundTripper) origintest.Request {
				r := NewReader(Options{Pages: transport, Files: transport})

				return func(ctx context.Context, host string, n int) error {
					return request(ctx, r, Project(fmt.Sprintf("https://%s/acme/p%d", host, n)))
				}
			})
		})
	}
}
