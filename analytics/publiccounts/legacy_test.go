package publiccounts

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// store010 stores the history of a source as 0.10.0 has written it.
func (tr *testReader) store010(id, history string) {
	require.NoError(tr.t, tr.opts.Store.Save(tr.t.Context(), 1, catalog.PublicCounts+id, json.RawMessage(history)))
}

const repositoryOf010 = `{"read":"2026-11-30T12:00:00Z","tried":"2026-11-30T12:00:00Z","total":1500,"first":"2026-11-26T00:00:00Z","days":[50,100,100,100,50],
	"spread":[{"From":"2026-11-28T00:00:00Z","To":"2026-11-29T00:00:00Z"}],"parts":{"1":1000,"2":999},"versions":{"v1":1000,"v0":500},"platforms":{"windows":1500}}`

func TestHistoriesOf010KeepTheirDaysAndTotals(t *testing.T) {
	tr := newTestReader(t, countedBy(rocket.ID(), "npm:cli", "homebrew:cli"))
	tr.store010(rocket.ID(), repositoryOf010)
	tr.store010("npm:cli", `{"read":"2026-11-30T00:00:00Z","first":"2026-11-26T00:00:00Z","days":[5,0,-1,7]}`)
	tr.store010("homebrew:cli", `{"read":"2026-11-30T00:00:00Z","first":"2026-11-28T00:00:00Z","days":[9,9],"spread":[{"From":"2026-11-28T00:00:00Z","To":"2026-11-30T00:00:00Z"}]}`)

	tr.expect(rocket, "1500 2026-11-27 [100 ~100 100]")
	tr.expect(Source{npm, "cli"}, "0 2026-11-26 [5 0 -1 7]")
	tr.expect(Source{homebrew, "cli"}, "0 2026-11-28 [~9 ~9]")

	// File 2 is a checksum. File 3 was missing from the last listing, but the total has it.
	tr.answer("/repos/acme/rocket", new(`{"id":7}`))
	tr.answer("/repos/acme/rocket/releases", new(`[{"tag_name":"v1","assets":[{"id":1,"name":"a.exe","download_count":1060},{"id":2,"name":"a.exe.sig","download_count":2000}]},
		{"tag_name":"v0","assets":[{"id":3,"name":"b.exe","download_count":500}]}]`))
	tr.answer("/downloads/", new(`{"downloads":[{"day":"2026-11-29","downloads":0},{"day":"2026-11-30","downloads":8}]}`))
	tr.answer("/api/formula/", new(`{"analytics":{"install":{"30d":{"cli":30}}}}`))
	tr.round()

	tr.expect(rocket, "1560 2026-11-27 [100 ~100 100 110]")
	tr.expect(Source{npm, "cli"}, "0 2026-11-26 [5 0 -1 7 8]")
	tr.expect(Source{homebrew, "cli"}, "0 2026-11-28 [~9 ~9 ~12]")
	assert.Equal(t, map[string]int64{"v1": 1060, "v0": 500}, tr.counter(rocket).Versions)
	assert.Empty(t, slices.Collect(tr.store.View().Secrets(catalog.PublicCounts)), "the old secrets")
}

func TestAHistoryOf010FollowsItsRepositoryToANewName(t *testing.T) {
	tr := newTestReader(t, countedBy("github:acme/skates"))
	tr.store010(rocket.ID(), repositoryOf010)
	tr.serve(map[string]*fakeRepository{"acme/skates": {7, map[int]int{1: 1060}}})

	tr.round()
	tr.expect(Source{gitHub, "acme/skates"}, "1560 2026-11-27 [100 ~100 100 110]")
}

func TestAHistoryOf010IsFoundAfterAFailedRequestForTheID(t *testing.T) {
	tr, repo := newTestReader(t, countedBy("github:acme/skates")), &fakeRepository{0, map[int]int{1: 1060}}
	tr.store010(rocket.ID(), repositoryOf010)
	tr.serve(map[string]*fakeRepository{"acme/skates": repo})
	tr.round()

	repo.id, repo.files[1] = 7, 1180
	tr.nextDay()
	tr.expect(Source{gitHub, "acme/skates"}, "1680 2026-11-27 [100 ~100 100 110 120]")
}

func TestOlderHistoriesGetVersionsAndPlatforms(t *testing.T) {
	tr := newTestReader(t, countedBy(rocket.ID()))
	tr.store010(rocket.ID(), `{"read":"2026-11-30T00:00:00Z","total":15,"parts":{"1":10}}`)
	tr.serve(map[string]*fakeRepository{"acme/rocket": {7, map[int]int{1: 12}}})

	tr.round()
	assert.Equal(t, []PlatformTotal{{"windows", "", 12}, {"", "", 5}}, tr.counter(rocket).ByPlatform(), "a file that was deleted earlier is unknown")
	assert.Equal(t, []VersionTotal{{"v1", 12}, {"", 5}}, tr.counter(rocket).ByVersion())
}
