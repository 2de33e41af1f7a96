package archive

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
)

// serviceTransport sends the requests for any host to a handler.
type serviceTransport http.HandlerFunc

func (serve serviceTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	serve(w, r)
	return w.Result(), nil
}

func TestABucketWithVersionsNeedsARuleThatDeletesThem(t *testing.T) {
	const (
		enabled, never = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>", "<VersioningConfiguration/>"
		denied, none   = "AccessDenied", "NoSuchLifecycleConfiguration"
		afterADay      = "<NoncurrentDays>1</NoncurrentDays>"
		anywhere       = "http://s3.test/events/gate?region=r"
	)
	rule := func(status, filter, expiry string) string {
		return fmt.Sprintf("<LifecycleConfiguration><Rule><Status>%s</Status>%s<NoncurrentVersionExpiration>%s</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>",
			status, filter, expiry)
	}

	for name, c := range map[string]struct{ url, versioning, lifecycle, want string }{
		"no rule":            {anywhere, enabled, none, noRule},
		"the manual's rule":  {anywhere, enabled, rule("Enabled", "<Filter><Prefix>gate/</Prefix></Filter>", afterADay), ""},
		"a rule for all":     {anywhere, enabled, rule("Enabled", "<Prefix></Prefix>", afterADay), ""},
		"another prefix":     {anywhere, enabled, rule("Enabled", "<Prefix>logs/</Prefix>", afterADay), noRule},
		"only large files":   {anywhere, enabled, rule("Enabled", "<Filter><ObjectSizeGreaterThan>1000</ObjectSizeGreaterThan></Filter>", afterADay), noRule},
		"a disabled rule":    {anywhere, enabled, rule("Disabled", "", afterADay), noRule},
		"after a year":       {anywhere, enabled, rule("Enabled", "", "<NoncurrentDays>365</NoncurrentDays>"), noRule},
		"some versions stay": {anywhere, enabled, rule("Enabled", "", afterADay+"<NewerNoncurrentVersions>3</NewerNoncurrentVersions>"), noRule},
		"keys for files":     {anywhere, denied, denied, unknownRule},
		"suspended":          {anywhere, strings.ReplaceAll(enabled, "Enabled", "Suspended"), none, noRule},
		"confirmed":          {anywhere + "&versions-expire=true", denied, denied, ""},
		"Garage":             {anywhere, never, denied, ""},
		"R2":                 {"http://account.r2.cloudflarestorage.com/events/gate?region=auto", denied, denied, ""},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			require.NoError(t, os.Mkdir(filepath.Join(root, "events"), 0o700))
			objects := s3test.New(root)

			to, err := Bucket{c.url, "key", "secret"}.Open(serviceTransport(func(w http.ResponseWriter, r *http.Request) {
				assert.False(t, r.URL.Query().Has("versionId"), "%s %s touches a version", r.Method, r.URL)

				setting, _, _ := strings.Cut(r.URL.RawQuery, "=")
				switch answer := map[string]string{"versioning": c.versioning, "lifecycle": c.lifecycle}[setting]; answer {
				case "":
					w.Header().Set("X-Amz-Version-Id", "4_z27")
					objects.ServeHTTP(w, r)
				case denied:
					s3test.WriteError(w, http.StatusForbidden, answer)
				case none:
					s3test.WriteError(w, http.StatusNotFound, answer)
				default:
					io.WriteString(w, answer)
				}
			}))
			require.NoError(t, err)
			require.NoError(t, to.Replace(t.Context(), "a", strings.NewReader("a"), 1))

			got, err := keptVersions(t.Context(), to)
			require.NoError(t, err)
			assert.Equal(t, c.want, got)
		})
	}
}
