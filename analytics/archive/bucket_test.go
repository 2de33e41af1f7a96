package archive

import (
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
)

func TestATypedURLIsABucketWithoutSecrets(t *testing.T) {
	for address, want := range map[string]string{
		"":                                     "must be like",
		"/mnt/hush":                            "for a directory",
		"file:///mnt/hush":                     "must be like",
		"https://s3.test":                      "must be like",
		"https://s3.test/logs#hush":            "must be like",
		"s3://key:hush/hush@logs":              "must be like",
		"https://key:hush@s3.test/logs":        "must not contain keys",
		"https://s3.test/logs?secret_key=hush": "only the parameters",
		"https://s3.test/logs/a/../b":          "in its prefix",
	} {
		err := Bucket{URL: address}.CheckURL()
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%q: got %v, want %q", address, err, want)
		}
	}
}

func TestATypedBucketIgnoresTheEnvironment(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL", "https://s3.test")
	t.Setenv("AWS_REGION", "eu-1")

	typed := Bucket{URL: "s3://logs/a/"}
	if l, err := typed.location(); err != nil || l.endpoint.Host != amazonHost || l.region != "" {
		t.Errorf("got %+v and %v", l, err)
	}
	if got, want := typed.Place(), Place("https://S3.eu-west-1.amazonaws.com:443/logs/a?region=eu-west-1"); got != want || got == Place(typed.URL) {
		t.Errorf("got the place %q, want %q, and another one for a flag", got, want)
	}
}

func TestErrorsOfATypedBucketHideItsKeys(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s3test.WriteError(w, http.StatusForbidden, r.Header.Get("Authorization"))
	}))
	defer service.Close()
	to, err := Bucket{service.URL + "/logs?region=r", "hush-id", "hush-secret"}.Open(nil)
	require.NoError(t, err)

	_, err = to.Read(t.Context(), "file")
	if !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "Credential=***/") {
		t.Errorf("got %v, want a denial without the key", err)
	}
}
