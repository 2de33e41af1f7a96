package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive/s3test"
)

// All tests of this package can connect to loopback only, whatever the code under test does. These are the two
// transports that minio has.
func init() {
	loopbackOnly := func(ctx context.Context, network, address string) (net.Conn, error) {
		if to, err := netip.ParseAddrPort(address); err != nil || !to.Addr().IsLoopback() {
			return nil, fmt.Errorf("tests must not connect to %s", address)
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}

	http.DefaultTransport = &http.Transport{DialContext: loopbackOnly}
	original := minio.DefaultTransport
	minio.DefaultTransport = func(secure bool) (*http.Transport, error) {
		transport, err := original(secure)
		if err == nil {
			transport.DialContext, transport.Proxy = loopbackOnly, nil
		}
		return transport, err
	}
}

// trusted spares a test the requests that check whether its bucket is private.
const trusted = privateNetworkParam + "=true"

// cloud stands in for S3 with the bucket "logs", STS, and the metadata of containers and instances. Each source
// hands out an access key ID with its own name.
type cloud struct {
	url, home string

	mu       sync.Mutex
	rejects  func(key string) int // the status with which S3 denies a request, or 0
	down     bool                 // whether the sources of keys fail
	validity time.Duration        // of keys
	signers  []string             // of the requests to S3; "" for anonymous
	asked    []string             // paths of the requests for keys
}

// newCloud replaces the environment with one that has no keys, and only the endpoints of the stand-in.
func newCloud(t *testing.T) *cloud {
	t.Helper()
	c := &cloud{home: t.TempDir(), validity: time.Hour, rejects: func(string) int { return 0 }}
	require.NoError(t, os.Mkdir(filepath.Join(c.home, "logs"), 0o700))

	objects := s3test.New(c.home)
	objects.Public.Store(true) // rejects decides
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if !strings.HasPrefix(r.URL.Path, "/logs") {
			c.serveKeys(w, r)
			return
		}

		_, scope, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		key, _, _ := strings.Cut(scope, "/")
		c.signers = append(c.signers, key)
		if status := c.rejects(key); status != 0 {
			w.Header().Set("X-Amz-Bucket-Region", "eu-1")
			s3test.WriteError(w, status, "Denied"+key)
			return
		}
		objects.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	c.url = s.URL

	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "MINIO_") {
			t.Setenv(name, "")
		}
	}
	t.Setenv("HOME", c.home)
	c.set(t, "AWS_ENDPOINT_URL=$url AWS_EC2_METADATA_SERVICE_ENDPOINT=$url/ AWS_REGION=eu-1")
	c.write(t, "token", "jwt")
	return c
}

func (c *cloud) serveKeys(w http.ResponseWriter, r *http.Request) {
	c.asked = append(c.asked, r.URL.Path)
	expires := time.Now().Add(c.validity).UTC().Format(time.RFC3339)
	const keys = `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"t","Expiration":%q}`
	hasToken := r.Header.Get(credentials.TokenRequestHeader) == "imds"

	switch {
	case c.down:
		s3test.WriteError(w, http.StatusServiceUnavailable, "Unavailable")
	case r.FormValue("WebIdentityToken") == "jwt" && r.FormValue("RoleArn") == "role":
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
			<AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>%s</Expiration>
			</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, expires)
	case r.URL.Path == "/container" && r.Header.Get("Authorization") == "jwt":
		fmt.Fprintf(w, keys, "container", expires)
	case r.URL.Path == credentials.TokenPath:
		fmt.Fprint(w, "imds")
	case r.URL.Path == credentials.DefaultIAMSecurityCredsPath && hasToken:
		fmt.Fprint(w, "role")
	case r.URL.Path == credentials.DefaultIAMSecurityCredsPath+"role" && hasToken:
		fmt.Fprintf(w, keys, "instance", expires)
	default:
		s3test.WriteError(w, http.StatusForbidden, "AccessDenied")
	}
}

// set sets the variables in a list of NAME=VALUE, in which $url and $home are the cloud's.
func (c *cloud) set(t *testing.T, variables string) {
	t.Helper()
	for variable := range strings.FieldsSeq(strings.NewReplacer("$url", c.url, "$home", c.home).Replace(variables)) {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
}

func (c *cloud) write(t *testing.T, name, content string) string {
	t.Helper()
	file := filepath.Join(c.home, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
	require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	return file
}

func (c *cloud) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// requests returns and forgets the requests so far.
func (c *cloud) requests() (signers, asked []string) {
	c.change(func() { signers, asked, c.signers, c.asked = c.signers, c.asked, nil, nil })
	return signers, asked
}

func profileWith(section, key string) string {
	return "[" + section + "]\naws_access_key_id = " + key + "\naws_secret_access_key = s\n"
}

func writeDay(t *testing.T, to Destination) error {
	t.Helper()
	return to.Replace(t.Context(), "day", strings.NewReader("id"), 2)
}

const (
	keyVariables       = " AWS_ACCESS_KEY_ID=variable AWS_SECRET_ACCESS_KEY=s "
	webVariables       = " AWS_WEB_IDENTITY_TOKEN_FILE=$home/token AWS_ROLE_ARN=role "
	containerVariables = " AWS_CONTAINER_CREDENTIALS_FULL_URI=$url/container AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=$home/token "
)

func TestS3URLsUseTheFirstSourceOfCredentials(t *testing.T) {
	const mc = `{"version":"10","aliases":{"s3":{"accessKey":%q,"secretKey":"s","api":"S3v4"}}}`
	tests := map[string]struct {
		variables, file, content string
		explicit                 bool
		want                     string
	}{
		"explicit file":       {variables: keyVariables + webVariables + "AWS_PROFILE=other", file: "keys", content: profileWith("default", "file"), explicit: true, want: "file"},
		"variables":           {variables: keyVariables + webVariables, want: "variable"},
		"web identity":        {variables: webVariables + containerVariables, file: ".aws/credentials", content: profileWith("default", "profile"), want: "web"},
		"default profile":     {variables: containerVariables, file: ".aws/credentials", content: profileWith("default", "profile"), want: "profile"},
		"named profile":       {variables: "AWS_PROFILE=ops", file: ".aws/credentials", content: profileWith("default", "profile") + profileWith("ops", "ops"), want: "ops"},
		"MinIO's variables":   {variables: "MINIO_ACCESS_KEY=minio MINIO_SECRET_KEY=s", want: "minio"},
		"mc":                  {file: ".mc/config.json", content: fmt.Sprintf(mc, "mc"), want: "mc"},
		"mc's placeholder":    {file: ".mc/config.json", content: fmt.Sprintf(mc, placeholderKey), want: "instance"},
		"container":           {variables: containerVariables, want: "container"},
		"profile without key": {file: ".aws/config", content: "[default]\noutput = json\n", want: "instance"},
		"no home directory":   {variables: "HOME=", want: "instance"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			c := newCloud(t)
			c.set(t, tt.variables)
			var explicit string
			if tt.file != "" {
				if file := c.write(t, tt.file, tt.content); tt.explicit {
					explicit = file
				}
			}

			b, err := Open("s3://logs/a/b/?"+trusted, explicit)
			require.NoError(t, err)
			if signers, asked := c.requests(); len(signers)+len(asked) > 0 {
				t.Errorf("Open has connected: %q %q", signers, asked)
			}

			require.NoError(t, writeDay(t, b))
			if signers, _ := c.requests(); !slices.Equal(signers, []string{tt.want}) {
				t.Errorf("signed by %q, want %q", signers, tt.want)
			}

			data, err := b.Read(t.Context(), "day")
			_, asked := c.requests()
			require.NoError(t, err)
			assert.Equal(t, "id", string(data), "content of the file")
			assert.Empty(t, asked, "requests for keys after the first write")

			_, err = os.Stat(filepath.Join(c.home, "logs/a/b/day"))
			require.NoError(t, err)
		})
	}
}

func TestMissingCredentialsAreExplained(t *testing.T) {
	tests := map[string]struct {
		variables, want string
		down            bool
		requests        int // for keys
	}{
		"no role":            {down: true, requests: 1, want: "the instance's role (503 Service Unavailable); give the machine or pod a role, or set --archive-credentials"},
		"metadata disabled":  {variables: "AWS_EC2_METADATA_DISABLED=true", want: "found no bucket credentials in the AWS_ variables"},
		"half of the keys":   {variables: "AWS_ACCESS_KEY_ID=variable", want: "needs both"},
		"missing token file": {variables: webVariables + "AWS_WEB_IDENTITY_TOKEN_FILE=$home/gone", want: "gone: no such file"},
		"wrong role":         {variables: webVariables + "AWS_ROLE_ARN=other", requests: 1, want: "from the web identity"},
		"unknown profile":    {variables: "AWS_PROFILE=ops", want: `from the AWS profile "ops"`},
		"container":          {variables: containerVariables, down: true, requests: 1, want: "from the container's role: 503"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			c := newCloud(t)
			c.set(t, tt.variables)
			c.change(func() { c.down = tt.down })
			b, err := Open("s3://logs", "")
			require.NoError(t, err)

			_, err = b.Read(t.Context(), "day")
			assert.ErrorContains(t, err, tt.want)
			assert.NotErrorIs(t, err, fs.ErrNotExist, "missing credentials must not look like a missing object")

			signers, asked := c.requests()
			assert.Empty(t, signers, "signers of requests to S3")
			assert.Len(t, asked, tt.requests, "requests for keys")
		})
	}
}

func TestCredentialsFileIsReadAgain(t *testing.T) {
	c := newCloud(t)
	file := c.write(t, "keys", "[default]\n")
	if _, err := Open("s3://logs", file); !strings.Contains(fmt.Sprint(err), "has no keys") {
		t.Errorf("got %v for a file without keys, want \"has no keys\"", err)
	}

	c.write(t, "keys", profileWith("default", "old"))
	b, err := Open("s3://logs?"+trusted, file)
	require.NoError(t, err)
	require.NoError(t, writeDay(t, b))
	c.write(t, "keys", profileWith("default", "new"))
	require.NoError(t, writeDay(t, b))
	signers, _ := c.requests()
	assert.Equal(t, []string{"old", "new"}, signers, "signers of requests to S3")

	require.NoError(t, os.Remove(file))
	_, err = b.Read(t.Context(), "day")
	assert.Error(t, err, "reading without the credentials file")
	assert.NotErrorIs(t, err, fs.ErrNotExist, "a missing credentials file must not look like a missing object")
}

func TestExpiredKeysAreRenewed(t *testing.T) {
	c := newCloud(t)
	c.set(t, webVariables)
	c.change(func() { c.validity = -time.Hour })
	b, err := Open("s3://logs?"+trusted, "")
	require.NoError(t, err)

	require.NoError(t, writeDay(t, b))
	require.NoError(t, writeDay(t, b))
	if _, asked := c.requests(); len(asked) != 2 {
		t.Errorf("asked for %q, want keys twice", asked)
	}

	c.change(func() { c.down = true })
	if err := writeDay(t, b); err == nil {
		t.Error("expired keys were used")
	}
}

func TestValidKeysOutlastAFailedRenewal(t *testing.T) {
	c := newCloud(t)
	creds, err := ambientCredentials("")
	require.NoError(t, err)
	_, err = creds.GetWithContext(nil)
	require.NoError(t, err)

	c.change(func() { c.down = true })
	creds.Expire()
	keys, err := creds.GetWithContext(nil)
	require.NoError(t, err)
	assert.Equal(t, "instance", keys.AccessKeyID, "key after the failed renewal")
}

func TestMetadataBypassesTheProxy(t *testing.T) {
	newCloud(t)
	guarded := minio.DefaultTransport
	t.Cleanup(func() { minio.DefaultTransport = guarded })
	minio.DefaultTransport = func(secure bool) (*http.Transport, error) {
		transport, err := guarded(secure)
		if err == nil {
			transport.Proxy = func(*http.Request) (*url.URL, error) { return nil, errors.New("sent to the proxy") }
		}
		return transport, err
	}

	creds, err := ambientCredentials("")
	require.NoError(t, err)
	_, err = creds.GetWithContext(nil)
	require.NoError(t, err)
}

func TestOtherURLsUseTheVariablesOrNoKeys(t *testing.T) {
	only := func(accepted string, status int) func(string) int {
		return func(key string) int {
			if key == accepted {
				return 0
			}
			return status
		}
	}
	tests := map[string]struct {
		variables string
		rejects   func(key string) int
		signers   []string // of two writes
		want      string   // in their error
	}{
		"private bucket":       {variables: keyVariables, rejects: only("variable", 403), signers: []string{"variable", "variable"}},
		"open bucket":          {rejects: only("", 403), signers: []string{"", ""}},
		"unrelated keys":       {variables: keyVariables, rejects: only("", 403), signers: []string{"variable", "", ""}},
		"service without keys": {variables: keyVariables, rejects: only("", 400), signers: []string{"variable", "", ""}},
		"unrelated role": {
			variables: webVariables + containerVariables + "AWS_PROFILE=gone AWS_ACCESS_KEY_ID=half",
			rejects:   only("", 403),
			signers:   []string{"", ""},
		},
		"unrelated endpoint":    {variables: "AWS_ENDPOINT_URL_S3=invalid AWS_REGION=other", rejects: only("", 403), signers: []string{"", ""}},
		"private, without keys": {rejects: only("variable", 403), signers: []string{"", ""}, want: "had no credentials; set --archive-credentials"},
		"private, with bad keys": {
			variables: keyVariables,
			rejects:   only("other", 403),
			signers:   []string{"variable", "", "variable", ""},
			want:      "Deniedvariable",
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			c := newCloud(t)
			c.set(t, tt.variables)
			c.change(func() { c.rejects = tt.rejects })
			b, err := Open(c.url+"/logs?region=eu-1&"+trusted, "")
			require.NoError(t, err)

			err = errors.Join(writeDay(t, b), writeDay(t, b))
			if tt.want == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, tt.want)
			}

			signers, asked := c.requests()
			assert.Equal(t, tt.signers, signers, "signers of requests to S3")
			assert.Empty(t, asked, "requests for keys")
		})
	}
}

func TestEveryOperationFallsBackToNoKeys(t *testing.T) {
	c := newCloud(t)
	c.set(t, keyVariables)
	c.change(func() {
		c.rejects = func(key string) int { return map[string]int{"variable": http.StatusForbidden}[key] }
	})
	open := func() Destination {
		b, err := Open(c.url+"/logs?region=eu-1&"+trusted, "")
		require.NoError(t, err)
		return b
	}

	require.NoError(t, open().Add(t.Context(), "a/day", strings.NewReader("id"), 2))
	assert.ErrorIs(t, open().Add(t.Context(), "a/day", strings.NewReader("id"), 2), ErrExists, "second Add")

	files, err := open().List(t.Context(), "a/")
	require.NoError(t, err, "List")
	assert.Len(t, files, 1, "listed files")

	data, err := open().Read(t.Context(), "a/day")
	require.NoError(t, err, "Read")
	assert.Equal(t, "id", string(data), "content of the file")

	require.NoError(t, open().Remove(t.Context(), "a/day"))
	if _, err := open().Read(t.Context(), "a/day"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Read of a removed file: %v, want %v", err, fs.ErrNotExist)
	}
}

func TestWrongRegionIsExplained(t *testing.T) {
	c := newCloud(t)
	c.set(t, keyVariables+"AWS_REGION=us-2")
	c.change(func() { c.rejects = func(string) int { return http.StatusBadRequest } })
	b, err := Open("s3://logs", "")
	require.NoError(t, err)
	assert.ErrorContains(t, writeDay(t, b), "not in us-2; put ?region=eu-1")
}

func TestS3Addresses(t *testing.T) {
	tests := []struct{ address, variables, want string }{
		{"s3://logs/a", "AWS_REGION=eu-west-1 AWS_DEFAULT_REGION=us-west-2", "https://logs.s3.eu-west-1.amazonaws.com/a/day"},
		{"s3://logs", "AWS_REGION= AWS_DEFAULT_REGION=us-west-2", "https://logs.s3.us-west-2.amazonaws.com/day"},
		{"s3://logs?region=cn-north-1", "", "https://logs.s3.cn-north-1.amazonaws.com.cn/day"},
		{"s3://logs.acme.org?region=eu-west-1", "", "https://s3.eu-west-1.amazonaws.com/logs.acme.org/day"},
		{"s3://logs?region=eu-west-1", "AWS_USE_DUALSTACK_ENDPOINT=true", "https://logs.s3.dualstack.eu-west-1.amazonaws.com/day"},
		{"s3://logs", "AWS_ENDPOINT_URL=http://all.test:9000/", "http://all.test:9000/logs/day"},
		{"s3://logs?lookup=host", "AWS_ENDPOINT_URL=https://all.test AWS_ENDPOINT_URL_S3=https://s3.test", "https://logs.s3.test/day"},
		{"s3://logs", "AWS_ENDPOINT_URL_S3=s3.test:9000", "AWS_ENDPOINT_URL_S3 must be a URL"},
		{"s3://logs", "AWS_ENDPOINT_URL=https://s3.test/logs", "AWS_ENDPOINT_URL must be a URL"},
		{"s3://s3.test:9000/logs", "", "is not a bucket name"},
		{"s3://b", "", "is not a bucket name"},
		{"s3://logs?endpoint=s3.test", "", `unknown parameter "endpoint"`},
		{"s3://key:secret@logs", "", ErrURL.Error()},
	}
	for _, tt := range tests {
		t.Run(tt.address, func(t *testing.T) {
			newCloud(t).set(t, keyVariables+"AWS_ENDPOINT_URL= "+tt.variables)
			b, err := openBucket(tt.address, "")
			got := fmt.Sprint(err)
			if err == nil {
				signed, err := b.client.PresignedGetObject(t.Context(), b.name, b.prefix+"day", time.Hour, nil) // doesn't connect
				require.NoError(t, err)
				got = signed.String()
			}
			if !strings.Contains(got, tt.want) {
				t.Errorf("signed URL, or the error of opening the bucket: got %s, want it to contain %s", got, tt.want)
			}
		})
	}
}
