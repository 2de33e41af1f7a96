package cli

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// withAcme makes commands use a new gateway that has the organization acme.
func withAcme(t *testing.T) *catalog.Store {
	t.Helper()
	store, url := publicAPI(t)
	t.Setenv("TALLYGATE_ADDR", url)
	t.Setenv("TALLYGATE_TOKEN", "t")
	expect(t, "create organization name=acme", exitDone, "acme")
	return store
}

func TestOwnerAndNameInOneWord(t *testing.T) {
	withAcme(t)
	for _, name := range []string{"rocket", "@acme/ui", "routes", "overview", "docker/compose"} {
		expect(t, "create package acme type=npm name="+name, exitDone, name)
		expect(t, "get package acme/"+name, exitDone, "npm "+name)
		expect(t, "update package acme/npm/"+name+" website=a.test", exitDone, name+" a.test")
		expect(t, "create note acme/"+name+" date=2026-11-01 text=Moved", exitDone, "Moved")
		expect(t, "delete package acme/"+name, exitDone, "")
		expect(t, "get package acme/"+name, exitRefused, "package acme/"+name+" not found")
	}
	expect(t, "get member acme/root", exitDone, "root owner")
	expect(t, "withdraw acme/rocket 1.2 --yes", exitUsage, "missing --reason")
	expect(t, "withdraw --undo acme/rocket 1.2", exitRefused, "a token can't do this")
	expect(t, "releases acme", exitUsage, "no package that you can see is named acme")
}

func TestDomainsAsPeopleWriteThem(t *testing.T) {
	for text, want := range map[string]string{
		"Bücher.test": "xn--bcher-kva.test", "HTTPS://Get.Acme.test/": "get.acme.test", "*.Bücher.test.": "*.xn--bcher-kva.test",
		"https://a.test/path": "https://a.test/path", "": "",
	} {
		if got := spellDomain(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}

	withAcme(t)
	expect(t, "create package acme type=file name=rocket incoming_path=/a domain=https://Get.Acme.test/", exitDone, "rocket")
	expect(t, "create domain acme/rocket name=https://Bücher.test", exitDone, "xn--bcher-kva.test")
	expect(t, "delete domain acme/rocket BÜCHER.test", exitDone, "")
}

func TestKeysOfTheCatalogFile(t *testing.T) {
	store := withAcme(t)
	const image = "create package acme type=docker name=app image=ghcr.io/acme/app:1.2 domains=cr.acme.test,Bücher.test always_proxy=true"
	expect(t, image, exitDone, "app")
	expect(t, image, exitRefused, "already exists")
	expect(t, "update package acme/app image=quay.io/acme/app", exitDone, "app")
	app := store.View().PackageByName("acme", catalog.Docker, "app")
	require.NotNil(t, app, "package acme/app")
	require.Equal(t, "quay.io", app.Image.Registry, "registry after the update")
	require.True(t, app.Image.AlwaysProxy, "the update must keep AlwaysProxy")
	require.Len(t, app.Domains, 2, "domains after the update")

	expect(t, "create package acme type=npm name=other id="+app.ID, exitRefused, "")
	expect(t, "get package acme/app -o yaml", exitDone, "domains: - cr.acme.test - xn--bcher-kva.test")
	expect(t, "update package acme/app allways_proxy=false", exitUsage, `did you mean "always_proxy"?`)
	expect(t, "update package acme/app always_proxy=perhaps", exitRefused, "always_proxy: expected true or false")
	expect(t, "update package acme/app always_proxy=false owner=root", exitRefused, "owner: can't be changed")

	entry := "{owner: acme, name: 1.10, type: file, installer: true, routes: [{incoming_path: '/dl/{version}/{platform}', outgoing_url: 'https://a.test/{version}/{platform}', redirect_status: 307}]}"
	expect(t, "create package -f "+tempFile(t, "entry.yaml", entry), exitDone, "1.10")
	expect(t, "update package acme/1.10 outgoing_url=https://b.test/{version}/{platform} -o yaml", exitDone, "outgoing_url: https://b.test/{version}/{platform} redirect_status: 307")
	expect(t, "get package acme/1.10 -o yaml", exitDone, "default_host: acme.gateway.base.test")
	expect(t, "create route acme/1.10 incoming_path=/b", exitDone, "/b")
	expect(t, "update package acme/1.10 outgoing_url=https://c.test/", exitRefused, "the package has 2")

	expect(t, "create pixel acme name=home package=app domains=px.acme.test", exitDone, "home app")
	expect(t, "create collection acme pattern=tools/* backend_domain=ghcr.io always_proxy=true -o yaml", exitDone, "always_proxy: true")
}

func TestOnePackageCostsTheSameAmongMany(t *testing.T) {
	store := withAcme(t)
	expect(t, "create package acme type=npm name=kite", exitDone, "kite")
	read := func() { expect(t, "get package acme/kite -o yaml", exitDone, "kite") }
	alone := testing.AllocsPerRun(3, read)

	var ops []catalog.Op
	for i := range 2000 {
		name := fmt.Sprint("p", i)
		ops = append(ops, catalog.Op{Package: &catalog.Package{ID: name, Owner: "acme", Name: name, Type: catalog.NPM}})
	}
	result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
	require.NoError(t, result.Err())

	if among := testing.AllocsPerRun(3, read); among > alone+float64(len(ops)) {
		t.Errorf("got %.0f allocations among %d packages, want about %.0f as alone", among, len(ops), alone)
	}
}

func TestWhatWasReadCanBeSentBack(t *testing.T) {
	store := withAcme(t)
	for _, tt := range []struct{ create, object, old, new string }{
		{
			create: "package acme type=file name=rocket installer=true incoming_path=/{version}/{platform} outgoing_url=https://a.test/{version}/{platform}",
			object: "package acme/rocket",
			old:    "a.test",
			new:    "b.test",
		},
		{
			create: "package acme type=event name=beat incoming_path=/beat access_tokens:=[\"hush\"] variables=nodes",
			object: "package acme/beat",
			old:    "nodes",
			new:    "plan",
		},
		{create: "package acme type=python name=skates website=a.test", object: "package acme/skates", old: "a.test", new: "b.test"},
		{
			create: "route acme/rocket incoming_path=/old outgoing_url=https://a.test/ redirect_status=307",
			object: "route acme/rocket /old",
			old:    "a.test",
			new:    "b.test",
		},
		{create: "pixel acme name=home package=rocket domains=a.test", object: "pixel acme/home", old: "a.test", new: "b.test"},
		{create: "collection acme pattern=tools/* backend_domain=ghcr.io", object: "collection acme/tools/*", old: "ghcr.io", new: "quay.io"},
		{
			create: "organization name=apex website=a.test variable_overrides:={\"build\":\"version\"}",
			object: "organization apex",
			old:    "build",
			new:    "tag",
		},
		{create: "member acme username=ann role=member", object: "member acme/ann", old: "role: member", new: "role: admin"},
	} {
		expect(t, "create "+tt.create, exitDone, "")
		_, read, _ := runCLI(t, strings.Fields("get -o yaml "+tt.object)...)
		expect(t, "update "+tt.object+" -f "+tempFile(t, "same.yaml", read), exitDone, "")
		expect(t, "update "+tt.object+" -f "+tempFile(t, "edited.yaml", strings.ReplaceAll(read, tt.old, tt.new)), exitDone, "")
		expect(t, "get -o yaml "+tt.object, exitDone, tt.new)
	}

	_, read, _ := runCLI(t, "get", "package", "acme/beat", "-o", "json")
	expect(t, "delete package acme/beat", exitDone, "")
	expect(t, "create package -f "+tempFile(t, "beat.json", read), exitDone, "beat")
	p := store.View().PackageByName("acme", catalog.Event, "beat")
	require.NotNil(t, p, "package created from the output of get")
	assert.Len(t, p.Events.TokenHashes, 1, "tokens of the new package")
}

func TestUpdateOpensAPackageOnlyIfItSaysSo(t *testing.T) {
	store := withAcme(t)
	beat := func() *catalog.Package { return store.View().PackageByName("acme", catalog.Event, "beat") }
	expect(t, "create package acme type=event name=beat incoming_path=/beat restricted=false domains=a.test", exitDone, "")

	for _, opens := range []string{"restricted=false", "access_tokens:=null", "token_hashes:=null"} {
		expect(t, `update package acme/beat access_tokens:=["hush"]`, exitDone, "")
		expect(t, "update package acme/beat redirect_status=307", exitDone, "")
		expect(t, `update package acme/beat restricted=false access_tokens:=["other"]`, exitRefused, "can't have tokens")
		require.NotNil(t, beat().Events, "tokens before %s", opens)

		expect(t, "update package acme/beat "+opens, exitDone, "")
		assert.Nil(t, beat().Events, "tokens after %s", opens)
	}

	expect(t, "update package acme/beat domains:=null", exitDone, "")
	assert.Empty(t, beat().Domains, "domains after null")
}

func TestNewCollectionLeavesOneWithItsPatternAlone(t *testing.T) {
	store := withAcme(t)
	expect(t, "create collection acme pattern=tools/* backend_domain=ghcr.io public_domain=a.test", exitDone, "")
	expect(t, "create collection acme pattern=tools/* backend_domain=ghcr.io type=docker", exitDone, "")

	assert.Equal(t, 2, store.View().Count(catalog.KindCollection), "collections")
}

func TestDefaultHostBesideADomain(t *testing.T) {
	_, node := publicAPI(t)
	t.Setenv("TALLYGATE_ADDR", node)
	t.Setenv("TALLYGATE_TOKEN", "t")
	const host = "ann.gateway.base.test"
	expect(t, "create package ann type=file name=p incoming_path=/a outgoing_url=https://o.test/a", exitDone, host)

	expect(t, "update package ann/p domains=a.test", exitDone, "add default_host to its domains")
	expect(t, "update package ann/p domains=a.test,"+host+" -o yaml", exitDone, "domains: - a.test - default_host")
	expect(t, "update package ann/p redirect_status=307 -o yaml", exitDone, "default_host: "+host)
	expect(t, "update package ann/p domains=a.test,root.gateway.base.test", exitRefused, "host of the gateway itself")

	expect(t, "delete domain ann/p "+host, exitDone, host+"/a no longer serves")
	expect(t, "create domain ann/p name=default_host", exitDone, host)
	expect(t, "delete domain ann/p a.test", exitDone, "a.test/a no longer serves")
	expect(t, "delete domain ann/p "+host, exitRefused, "only domain")
}
