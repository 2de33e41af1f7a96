package container

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/crane"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// TestOneDomainWithSeveralRegistries serves images of an open, a private and a token
// registry on one domain. Clients see only public names.
func TestOneDomainWithSeveralRegistries(t *testing.T) {
	withToken, private, open := newBackend(t, withTokens), newPrivateRegistry(t), newBackend(t)
	h := fakeHost{}
	images := map[string]v1.Image{}
	for _, b := range []struct {
		name  string
		from  *backend
		image catalog.Image
	}{
		{"rocket", withToken, catalog.Image{Registry: withToken.host(), PlainHTTP: true}},
		{"deep/er/skates", private.backend, private.privateImage("", "")},
		{"plain", open, catalog.Image{Registry: open.host(), PlainHTTP: true, AlwaysProxy: true}},
	} {
		img := image(t)
		images[b.name] = img
		b.image.Name, b.image.Repository = b.name, "acme/hidden-"+strings.ReplaceAll(b.name, "/", "-")
		for _, tag := range []string{"1", "2", "3"} {
			b.from.pushDirect(t, b.image.Repository+":"+tag, img)
		}
		subject, err := partial.Descriptor(img)
		require.NoError(t, err)
		signature := mutate.Subject(mutate.MediaType(image(t), types.OCIManifestSchema1), *subject).(v1.Image)
		b.from.pushDirect(t, b.image.Repository+":signature", signature)
		h[b.name] = rule(b.image)
	}
	g := newSecureGateway(t, h)
	for name, img := range images {
		t.Run(name, func(t *testing.T) {
			opts := g.craneOptions("alice", "secret")
			got, err := crane.Digest(g.host()+"/"+name+":1", opts...)
			require.NoError(t, err)
			assert.Equal(t, digest(t, img), got, "digest")

			pulled, err := crane.Pull(g.host()+"/"+name+"@"+digest(t, img), opts...)
			require.NoError(t, err)
			_, err = pulled.RawConfigFile()
			assert.NoError(t, err)
			tags, err := crane.ListTags(g.host()+"/"+name, opts...)
			require.NoError(t, err)
			slices.Sort(tags)
			assert.Equal(t, []string{"1", "2", "3", "signature"}, tags, "tags")

			login, _ := g.login(t, "scope=repository:"+name+":pull", "Authorization", basicHeader("alice", "secret"))
			for _, path := range []string{"tags/list", "tags/list?n=1", "referrers/" + digest(t, img), "manifests/1", "manifests/none", "blobs/" + someSHA256} {
				resp := g.doTLS(t, http.MethodGet, "/v2/"+name+"/"+path, "Authorization", "Bearer "+login.Token)
				body := text(t, resp)
				if strings.Contains(body+fmt.Sprint(resp.Header), "hidden") {
					t.Errorf("%s shows the repository's name: %v %s", path, resp.Header, body)
				}
				if path == "tags/list?n=1" && !strings.Contains(resp.Header.Get("Link"), "/v2/"+name+"/tags/list?") {
					t.Errorf("got header %v, want a link to more tags", resp.Header)
				}
				if strings.HasPrefix(path, "referrers") && !strings.Contains(body, "application/vnd.oci.image.manifest.v1+json") {
					t.Errorf("got %s %s, want a referrer", resp.Status, body)
				}
			}
		})
	}
	for _, b := range []*backend{withToken, open} {
		for _, r := range b.takeRequests() {
			assert.NotRegexp(t, `^Basic`, r.Header.Get("Authorization"), "a public registry received the client's password")
			assert.NotContains(t, r.Header.Get("Authorization"), tokenPrefix, "a public registry received a token of the gateway")
		}
	}
}
