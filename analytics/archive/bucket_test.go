package archive

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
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
		require.ErrorContains(t, err, want, "%q", address)
		assert.NotContains(t, err.Error(), "hush", "the error for %q must hide the secret", address)
	}
}

func TestATypedBucketIgnoresTheEnvironment(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL", "https://s3.test")
	t.Setenv("AWS_REGION", "eu-1")

	typed := Bucket{URL: "s3://logs/a/"}
	l, err := typed.location()
	require.NoError(t, err)
	assert.Equal(t, amazonHost, l.endpoint.Host, "host")
	assert.Empty(t, l.region, "region")

	assert.Equal(t, Place("https://S3.eu-west-1.amazonaws.com:443/logs/a?region=eu-west-1"), typed.Place(), "place of the typed URL")
	assert.NotEqual(t, Place(typed.URL), typed.Place(), "the same URL in a flag uses the environment, so it is another place")
}

func TestErrorsOfATypedBucketHideItsKeys(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s3test.WriteError(w, http.StatusForbidden, r.Header.Get("Authorization"))
	}))
	defer service.Close()
	to, err := Bucket{service.URL + "/logs?region=r", "hush-id", "hush-secret"}.Open(nil)
	require.NoError(t, err)

	_, err = to.Read(t.Context(), "file")
	assert.ErrorIs(t, err, fs.ErrPermission)
	assert.ErrorContains(t, err, "Credential=***/", "the error must hide the key")
}
