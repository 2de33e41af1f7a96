package repository

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/origin/origintest"
	"github.com/tallygate/tallygate/routing/releases"
)

func TestFaultyHosts(t *testing.T) {
	healthy := func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "rocket.deb", time.Time{}, strings.NewReader("!<arch>\n"))
	}

	for name, request := range map[string]func(context.Context, *files, upload) error{
		"the start of a file": func(ctx context.Context, f *files, u upload) error {
			_, err := f.fetchHead(ctx, u)
			return err
		},
		"the size of a file": func(ctx context.Context, f *files, u upload) error {
			if f.fetchSize(ctx, u) < 0 {
				return errors.New("the size is unknown")
			}
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			origintest.Run(t, healthy, func(_ *testing.T, transport http.RoundTripper) origintest.Request {
				f := newFiles(apt{}, nil, transport)

				return func(ctx context.Context, host string, n int) error {
					return request(ctx, f, upload{file: &releases.File{URL: fmt.Sprintf("https://%s/%d.deb", host, n)}})
				}
			})
		})
	}
}
