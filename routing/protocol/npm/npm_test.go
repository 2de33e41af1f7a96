package npm

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

func TestMatch(t *testing.T) {
	tests := map[string]struct {
		id string
		ok bool
	}{
		"/package-event/install":        {"", true},
		"/package-event/install/":       {"", true},
		"/package-event/install/a-1":    {"a-1", true},
		"/package-event/install/@a/b":   {"@a/b", true},
		"/package-event/installs":       {"", false},
		"/package-event":                {"", false},
		"/x/package-event/install":      {"", false},
		"/package-event/install%2Fa":    {"", false},
		"/package-event/install/a%2Fb":  {"a%2Fb", true},
		"/package-event/install//twice": {"/twice", true},
	}
	for path, want := range tests {
		id, ok := Match(path)
		assert.Equal(t, want.id, id, "ID in %q", path)
		assert.Equal(t, want.ok, ok, "whether %q matches", path)
	}
}

// The body in testdata was captured from npm 11 installing a package that
// depends on @scarf/scarf 1.4.0, with SCARF_LOCAL_PORT set.
func TestReadCapturedBody(t *testing.T) {
	body, err := os.ReadFile("testdata/scarf-1.4.0.json")
	require.NoError(t, err)
	in, fault := Read(post(string(body)), false, time.Now())
	require.Nil(t, fault, "fault")
	assert.Equal(t, "rocket-skates", in.Package, "Package")
	assert.Equal(t, "2.0.1", in.Version, "Version")

	e := &event.Event{}
	in.Fill(e)
	assert.Equal(t, event.PackageInstall, e.Type, "Type")
	assert.Equal(t, "2.0.1", e.Version, "Version")
	assert.Equal(t, "linux", e.Platform, "Platform")
	assert.Equal(t, "amd64", e.Arch, "Arch")
	assert.Equal(t, "node", e.Client, "Client")
	assert.Equal(t, "20.20.2", e.ClientVersion, "ClientVersion")
	assert.Equal(t, "client", e.ClientClass, "ClientClass")

	found := map[string]string{}
	for _, v := range e.Variables {
		found[v.Name] = v.Value
	}
	for name, want := range map[string]string{
		"dependencyInfo.scarf.version":                     "1.4.0",
		"dependencyInfo.parent.scarfSettings.defaultOptIn": "true",
		"dependencyInfo.rootPackage.nameHash":              "7ebd5fef52a51aab3511b774453449562f7363a903195ee9a2933330f2bf8fa6",
		"rawArch":                                          "x64",
	} {
		if found[name] != want {
			t.Errorf("variable %s = %q, want %q", name, found[name], want)
		}
	}
}

func TestRead(t *testing.T) {
	tests := map[string]struct {
		body   string
		byID   bool
		status int // 0: accepted
	}{
		"a package named in the body":              {body: `{"dependencyInfo":{"parent":{"name":"@acme/skates","version":"1"}}}`},
		"a package named by the path":              {body: `{"$version":"3"}`, byID: true},
		"no package named":                         {body: `{"rawPlatform":"linux"}`, status: 400},
		"an empty body":                            {body: ``, status: 400},
		"an empty body, package named by the path": {body: ``, byID: true, status: 400},
		"a truncated body":                         {body: `{"dependencyInfo":{"parent":`, status: 400},
		"two objects":                              {body: `{"dependencyInfo":{"parent":{"name":"a"}}}{}`, status: 413},
		"a body over the limit":                    {body: `{"x":"` + strings.Repeat("a", MaxBody) + `"}`, status: 413},
		"a name that is a number":                  {body: `{"dependencyInfo":{"parent":{"name":7}}}`},
		"a parent that is a string":                {body: `{"dependencyInfo":{"parent":"a"}}`, status: 400},
		"deeply nested objects":                    {body: strings.Repeat(`{"a":`, 20) + `1` + strings.Repeat(`}`, 20), status: 413},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			_, fault := Read(post(tt.body), tt.byID, time.Now())
			switch {
			case fault == nil && tt.status != 0:
				t.Errorf("got no fault, want status %d", tt.status)
			case fault != nil && fault.Status != tt.status:
				t.Errorf("got status %d (%s), want %d", fault.Status, fault, tt.status)
			}
		})
	}
}

func TestVersionOfTheParentComesFirst(t *testing.T) {
	for body, want := range map[string]string{`{"$version":"3"}`: "3", `{"$version":"3","dependencyInfo":{"parent":{"version":"1"}}}`: "1"} {
		in, _ := Read(post(body), true, time.Now())
		e := &event.Event{Client: "curl", Platform: "macos", Arch: "arm64"}
		in.Fill(e)
		assert.Equal(t, want, e.Version, "%s: Version", body)
		assert.Equal(t, "curl", e.Client, "%s: Client must stay as the request set it", body)
		assert.Equal(t, "macos", e.Platform, "%s: Platform must stay as the request set it", body)
		assert.Equal(t, "arm64", e.Arch, "%s: Arch must stay as the request set it", body)
	}
}

func post(body string) *http.Request {
	return httptest.NewRequest(http.MethodPost, Path, strings.NewReader(body))
}
