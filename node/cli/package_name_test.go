package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

func TestBareNameIsFoundAmongManySimilarOnes(t *testing.T) {
	store, url := publicAPI(t)
	run := runner(t, url)
	run(exitDone, "create", "organization", "name=acme")
	run(exitDone, "create", "organization", "name=orbit")
	run(exitDone, "create", "package", "orbit/npm/rocket")
	for i := range 60 { // more than a search returns
		similar := &catalog.Package{ID: catalog.NewID(), Owner: "acme", Name: fmt.Sprintf("a%d-rocket", i), Type: catalog.NPM}
		result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Package: similar}))
		require.NoError(t, result.Err())
	}

	assert.Contains(t, run(exitDone, "get", "package", "rocket", "-o", "json"), `"owner": "orbit"`)
}

func TestImportResolvesItsPackage(t *testing.T) {
	store, url := publicAPI(t)
	run := runner(t, url)
	run(exitDone, "create", "organization", "name=acme")
	run(exitDone, "create", "package", "acme/npm/app")
	app := store.View().PackageByName("acme", "npm", "app").ID

	for _, tt := range []struct{ owner, name, want string }{
		{"", "acme/app", app},
		{"", "acme/npm/app", app},
		{"acme", "npm/app", app},
		{"", " Acme/app", app},
		{"acme", "App", "App"}, // the node ignores letter case
	} {
		c := importCommand{Addr: url, Token: "t", Owner: tt.owner, Package: tt.name}
		require.NoError(t, c.resolveTarget(t.Context()))
		assert.Equal(t, "acme/"+tt.want, c.Owner+"/"+c.Package, "--owner %q --package %s", tt.owner, tt.name)
	}

	assert.Contains(t, run(exitUsage, "import", "-", "--package", "app"), "with its owner")
}

func TestCommandsRefuseAWordWithTwoMeanings(t *testing.T) {
	store, url := publicAPI(t)
	run := runner(t, url)
	run(exitDone, "create", "organization", "name=acme")
	run(exitDone, "create", "package", "acme/docker/compose", "image=ghcr.io/acme/compose")
	run(exitDone, "create", "package", "acme/docker/docker/compose", "image=ghcr.io/docker/compose")
	run(exitDone, "create", "package", "acme/npm/site", "id=web")
	run(exitDone, "create", "package", "acme/npm/web")

	for word, want := range map[string]string{
		"acme/docker/compose": `use one of acme/compose (the docker package "compose"), acme/docker/docker/compose`,
		"acme/web":            "use one of acme/npm/site, acme/npm/web",
	} {
		assert.Contains(t, run(exitUsage, "get", "package", word), want)
		assert.Contains(t, run(exitUsage, "delete", "package", word), want)
		assert.Contains(t, run(exitUsage, "import", "-", "--package", word), want)
	}

	run(exitDone, "delete", "package", "acme/docker/docker/compose")
	assert.Nil(t, store.View().PackageByName("acme", catalog.Docker, "docker/compose"), "the deleted package")
	assert.NotNil(t, store.View().PackageByName("acme", catalog.Docker, "compose"), "the other package")
}

func TestImportKeepsItsTargetWhileTheNodeIsUnavailable(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))
	defer node.Close()
	c := importCommand{Addr: node.URL, Token: "t", Owner: "acme", Package: "acme/app"}

	require.Error(t, c.resolveTarget(t.Context()))

	assert.Equal(t, "acme/app", c.Package)
}

func TestNewTokenIsDescribed(t *testing.T) {
	made := wire.Token{Name: "ci", User: "kim", Secret: "tgt_x", Scopes: []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite}}
	assert.Equal(t, "created token \"ci\"\n  user     kim\n  scopes   read, write\n  package  all\n  expires  never\n", describeToken(made, nil))

	made.ExpiresAt = time.Date(2030, 5, 6, 7, 8, 0, 0, time.Local)
	assert.Contains(t, describeToken(made, new("acme/rocket")), "package  acme/rocket\n  expires  6 May 2030 07:08")
}

func TestReleasesGuessAnOwnerOnlyForAListOfOneName(t *testing.T) {
	_, url := publicAPI(t)
	run := runner(t, url)
	run(exitDone, "create", "organization", "name=acme")
	run(exitDone, "create", "package", "acme/npm/rocket")
	run(exitDone, "create", "package", "acme/docker/orbit/app", "image=ghcr.io/acme/app")

	for _, tt := range []struct {
		name    string
		command releasesCommand
		want    string // empty for an error
	}{
		{"a bare name", releasesCommand{Owner: "rocket"}, "acme rocket"},
		{"a bare name with a slash", releasesCommand{Owner: "orbit/app"}, "acme orbit/app"},
		{"two arguments", releasesCommand{Owner: "orbit", Package: new("app")}, "orbit app"},
		{"an empty name", releasesCommand{Owner: "rocket", Package: new("")}, ""},
		{"a refresh of a bare name", releasesCommand{Owner: "rocket", Refresh: new("1.0")}, ""},
		{"a refresh with a slash", releasesCommand{Owner: "orbit/app", Refresh: new("1.0")}, "orbit app"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.command.remote = remote{Addr: url, Token: "t"}
			owner, name, err := tt.command.ownerAndName(t.Context())
			if tt.want == "" {
				assert.True(t, isUsageError(err), "got %v", err)
				return
			}

			require.NoError(t, err)
			assert.Equal(t, tt.want, owner+" "+name)
		})
	}
}
