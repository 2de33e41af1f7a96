package clients

import (
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// revealsDigest reports whether the gateway sees which digest the client pulls. It doesn't if it redirects the GET of a tag.
func (c client) revealsDigest(i *image) bool {
	return i.registry != openRegistry || i.byDigest || c.headFirst
}

// checkPlatform checks the last counted pull of an image. It has the machine's platform if the gateway has served that
// manifest alone, or if the User-Agent names it, and otherwise none.
func (e *testEnv) checkPlatform(t *testing.T, c client, i *image) {
	t.Helper()
	pull := e.gateway.SQL(`select concat_ws('/', platform, arch) as platform, user_agent from events
		where counted and package = '%s' order by time desc limit 1`, i.packageName())[0]

	servedAlone := c.onePlatform && i.multiArch && i.registry != openRegistry
	inUserAgent := strings.Contains(fmt.Sprint(pull["user_agent"]), runtime.GOARCH)

	want := ""
	if servedAlone || inUserAgent {
		want = "linux/" + runtime.GOARCH
	}
	if pull["platform"] != want {
		t.Errorf("the platform is %q, want %q; the client is %s", pull["platform"], want, pull["user_agent"])
	}
}

// checkReleases waits until reports count the pulls of each image for its release.
func (e *testEnv) checkReleases(t *testing.T, cases []*pullCase) {
	for _, c := range cases {
		for _, i := range c.images {
			want := i.resolvable
			if i.private && !i.stored {
				want = 0 // the gateway may not list its tags
			}

			harness.WaitFor(t, "the release of "+i.packageName(), func() error {
				var top struct{ Results []struct{ Count int } }
				path := "/v1/reports/acme/top?by=package&package=" + i.packageName() + "&filter=resolved_version=" + release
				if err := e.gateway.Call(http.MethodGet, path, nil, &top); err != nil {
					return err
				}

				got := 0
				for _, row := range top.Results {
					got += row.Count
				}
				if got != want {
					pulls := e.gateway.SQL(`select client, digest from downloads where package = '%s' order by time`, i.packageName())
					return fmt.Errorf("%s has %d pulls, want %d of %v", release, got, want, pulls)
				}
				return nil
			})
		}
	}
}
