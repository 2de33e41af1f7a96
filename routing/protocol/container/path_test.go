package container

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/distribution/reference"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	someSHA256 = "sha256:" + strings.Repeat("0a", 32)
	someSHA512 = "sha512:" + strings.Repeat("0a", 64)
)

func TestParsePath(t *testing.T) {
	for _, tt := range []struct {
		name, path string
		want       target
	}{
		{"base", "/v2/", target{kind: apiBase}},
		{"base without a slash", "/v2", target{kind: apiBase}},
		{"tag", "/v2/acme/app/manifests/1.2.3", target{manifest, "acme/app", "1.2.3"}},
		{"repository of one word", "/v2/app/manifests/latest", target{manifest, "app", "latest"}},
		{"deep repository", "/v2/a/b/c/d/e/manifests/_", target{manifest, "a/b/c/d/e", "_"}},
		{"manifest's digest", "/v2/app/manifests/" + someSHA256, target{manifest, "app", someSHA256}},
		{"longer digest", "/v2/app/manifests/" + someSHA512, target{manifest, "app", someSHA512}},
		{"digest with an unknown algorithm", "/v2/app/manifests/blake3+b64:" + strings.Repeat("a", 40), target{manifest, "app", "blake3+b64:" + strings.Repeat("a", 40)}},
		{"escaped colon", "/v2/app/blobs/sha256%3a" + strings.Repeat("0a", 32), target{blob, "app", someSHA256}},
		{"needlessly escaped letter", "/v2/%61pp/manifests/latest", target{manifest, "app", "latest"}},
		{"blob", "/v2/acme/app/blobs/" + someSHA256, target{blob, "acme/app", someSHA256}},
		{"tags", "/v2/acme/app/tags/list", target{kind: tags, name: "acme/app"}},
		{"referrers", "/v2/acme/app/referrers/" + someSHA256, target{referrers, "acme/app", someSHA256}},
		{"repository called manifests", "/v2/manifests/manifests/manifests", target{manifest, "manifests", "manifests"}},
		{"repository with an endpoint in its name", "/v2/a/tags/list/b/manifests/1", target{manifest, "a/tags/list/b", "1"}},
		{"repository that ends like a list of tags", "/v2/a/tags/list/tags/list", target{kind: tags, name: "a/tags/list"}},
		{"separators", "/v2/a.b/c_d/e__f/g---h/manifests/A.b_c-d", target{manifest, "a.b/c_d/e__f/g---h", "A.b_c-d"}},
		{"repository that begins with a host", "/v2/ghcr.io/acme/app/manifests/1", target{manifest, "ghcr.io/acme/app", "1"}},
		{"longest name", "/v2/" + strings.Repeat("a", 255) + "/manifests/1", target{manifest, strings.Repeat("a", 255), "1"}},
		{"longest tag", "/v2/app/manifests/" + strings.Repeat("a", 128), target{manifest, "app", strings.Repeat("a", 128)}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := parsePath(tt.path)
			require.NoError(t, err)
			assert.Equal(t, tt.want, got)
		})
	}
}

func TestParsePathErrors(t *testing.T) {
	for _, tt := range []struct {
		name, path string
		status     int
		code       string
	}{
		{"not under /v2/", "/v3/app/manifests/1", 404, codeUnsupported},
		{"catalog", "/v2/_catalog", 404, codeUnsupported},
		{"unknown endpoint", "/v2/app", 404, codeUnsupported},
		{"misspelled endpoint", "/v2/app/manifest/1", 404, codeUnsupported},
		{"upload", "/v2/app/blobs/uploads/", 404, codeUnsupported},
		{"no name", "/v2/manifests/1", 404, codeUnsupported},
		{"empty name", "/v2//manifests/1", 400, codeNameInvalid},
		{"name that starts with a slash", "/v2//app/manifests/1", 400, codeNameInvalid},
		{"empty segment", "/v2/acme//app/manifests/1", 400, codeNameInvalid},
		{"parent folder", "/v2/../app/manifests/1", 400, codeNameInvalid},
		{"parent folder inside the name", "/v2/acme/../app/manifests/1", 400, codeNameInvalid},
		{"escaped parent folder", "/v2/acme/%2e%2e/app/manifests/1", 400, codeNameInvalid},
		{"escaped slash", "/v2/acme%2fapp/manifests/1", 400, codeNameInvalid},
		{"escaped slash, upper case", "/v2/acme%2Fapp/manifests/1", 400, codeNameInvalid},
		{"slash escaped twice", "/v2/acme%252fapp/manifests/1", 400, codeNameInvalid},
		{"escaped backslash", "/v2/acme%5capp/manifests/1", 400, codeNameInvalid},
		{"NUL", "/v2/acme%00/app/manifests/1", 400, codeNameInvalid},
		{"line break", "/v2/acme/app/manifests/1%0d%0aX:%20y", 400, codeDigestInvalid},
		{"upper case", "/v2/Acme/app/manifests/1", 400, codeNameInvalid},
		{"letter outside ASCII", "/v2/äcme/app/manifests/1", 400, codeNameInvalid},
		{"leading dot", "/v2/.acme/app/manifests/1", 400, codeNameInvalid},
		{"trailing dash", "/v2/acme-/app/manifests/1", 400, codeNameInvalid},
		{"three underscores", "/v2/a___b/manifests/1", 400, codeNameInvalid},
		{"name too long", "/v2/" + strings.Repeat("a", 256) + "/manifests/1", 400, codeNameInvalid},
		{"name with a tag", "/v2/app:1/manifests/1", 400, codeNameInvalid},
		{"name with a digest", "/v2/app@" + someSHA256 + "/manifests/1", 400, codeNameInvalid},
		{"no reference", "/v2/app/manifests/", 404, codeManifestUnknown},
		{"tag too long", "/v2/app/manifests/" + strings.Repeat("a", 129), 404, codeManifestUnknown},
		{"tag that starts with a dot", "/v2/app/manifests/.1", 404, codeManifestUnknown},
		{"reference of 10 KB", "/v2/app/manifests/" + strings.Repeat("a", 10<<10), 400, codeNameInvalid},
		{"short digest", "/v2/app/manifests/sha256:0a", 400, codeDigestInvalid},
		{"digest of the wrong length", "/v2/app/blobs/sha256:" + strings.Repeat("0", 63), 400, codeDigestInvalid},
		{"digest in upper case", "/v2/app/blobs/sha256:" + strings.Repeat("0A", 32), 400, codeDigestInvalid},
		{"digest with a path", "/v2/app/blobs/sha256:" + strings.Repeat("0", 60) + "%2e%2e%2e", 400, codeDigestInvalid},
		{"blob by tag", "/v2/app/blobs/latest", 400, codeDigestInvalid},
		{"referrers of a tag", "/v2/app/referrers/latest", 400, codeDigestInvalid},
		{"bad escape", "/v2/app/manifests/%zz", 400, codeNameInvalid},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := parsePath(tt.path)
			var e *refusal
			if !errors.As(err, &e) {
				t.Fatalf("got %+v, %v; want a refusal", got, err)
			}
			assert.Equal(t, tt.status, e.status, "status")
			assert.Equal(t, tt.code, e.code, "code")
		})
	}
}

// Parsed names and references need no escaping in URLs, and are valid in the reference
// grammar of the distribution library.
func FuzzParsePath(f *testing.F) {
	for _, seed := range []string{
		"/v2/", "/v2/acme/app/manifests/1.2", "/v2/app/blobs/" + someSHA256, "/v2/a/tags/list", "/v2/a/referrers/" + someSHA256,
		"/v2/%61/manifests/sha256%3A" + strings.Repeat("0", 64), "/v2/../a/manifests/1", "/v2/a%2fb/manifests/1", "/v2/_catalog",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, path string) {
		got, err := parsePath(path)
		if err != nil {
			var e *refusal
			require.ErrorAs(t, err, &e, "%q", path)
			assert.Less(t, e.status, http.StatusInternalServerError, "%q: status", path)

			return
		}
		if got.kind == apiBase {
			return
		}
		text := "registry.example/" + got.name
		switch {
		case got.byDigest():
			text += "@" + got.reference
		case got.reference != "":
			text += ":" + got.reference
		}
		if _, err := reference.ParseNamed(text); err != nil && !errors.Is(err, reference.ErrReferenceInvalidFormat) {
			// The gateway passes on digests with algorithms that the library doesn't implement.
			if !strings.Contains(err.Error(), "unsupported digest algorithm") {
				t.Errorf("%q gives %q: %v", path, text, err)
			}
		}
		ep := endpoint{"https", "registry.example", got.name}
		u, err := url.Parse(ep.url(got.rest()))
		require.NoError(t, err, "registry URL for %q", path)
		assert.Equal(t, u.Path, u.EscapedPath(), "the registry URL for %q must need no escaping", path)
		assert.Equal(t, "registry.example", u.Host, "Host of the registry URL for %q", path)
		assert.Empty(t, u.RawQuery, "RawQuery of the registry URL for %q", path)
		assert.Empty(t, u.Fragment, "Fragment of the registry URL for %q", path)

		again, err := parsePath(u.Path)
		require.NoError(t, err, "parsing the registry URL for %q", path)
		assert.Equal(t, got, again, "parsing the registry URL for %q", path)
	})
}

// validName accepts the same names as the distribution library.
func FuzzValidName(f *testing.F) {
	for _, seed := range []string{"a", "a/b", "a..b", "a__b", "a___b", "a--b", "-a", "a-", "a/", "/a", "a._b", "A", "a//b", "", "a-_b", "é"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, name string) {
		named, err := reference.WithName("host/" + name)
		if want := err == nil && named.Name() == "host/"+name; validName(name) != want {
			t.Errorf("validName(%q) = %v, reference.WithName returns %v", name, !want, err)
		}
	})
}

func BenchmarkParsePath(b *testing.B) {
	path := "/v2/acme/rocket-skates/manifests/" + someSHA256
	b.ReportAllocs()
	for b.Loop() {
		if _, err := parsePath(path); err != nil {
			b.Fatal(err)
		}
	}
}
