package document

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func rocketWith(keys string) string {
	return "organizations: [{name: acme}]\npackages: [{owner: acme, name: rocket, type: file, routes: [], " + keys + "}]\n"
}

func TestInstallerAndAdvisoriesAreKeptIfTheFileHasNone(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(rocketWith("installer: true"))
	w.applyUnchanged(rocketWith("installer: true"))
	with := rocketWith(`installer: {program: rkt, files: {linux/amd64: none}}, advisories: [{id: A-1, affected: "< 1.2"}, {id: A-2, affected: all, published: 2026-01-02}]`)
	diff := w.apply(with)
	assert.Contains(t, diff, "+   installer.files.linux/amd64: none")
	assert.Contains(t, diff, "+   advisories[A-1]: < 1.2")

	for _, file := range []string{with, rocketWith(""), rocketWith("installer: true"), w.export()} {
		w.applyUnchanged(file)
	}
	w.apply(rocketWith("installer: {program: rkt, main: true}, apt: true"))
	w.applyUnchanged(rocketWith("installer: {program: rkt}"))
	assert.Contains(t, w.apply(rocketWith("apt: false")), "-   apt: true")

	w.apply(rocketWith("installer: false, advisories: []"))
	file := w.export()
	assert.Contains(t, file, "installer: false", "export after removing the installer")
	assert.Contains(t, file, "advisories: []", "export after removing the advisories")

	for keys, want := range map[string]string{
		"installer: yes please": "expected true or false", "installer: [a]": "installer", "installer: {programm: x}": `did you mean "program"`,
		"advisories: [{id: A, affected: all, published: soon}]": "not a date", "withdrawn: [{version: latest, reason: x}]": "withdrawn[0].version",
	} {
		_, problems := w.plan(rocketWith(keys))
		assertOneProblem(t, problems, want, keys)
	}
}

func TestOlderFilesChangeNoWithdrawal(t *testing.T) {
	w := newTestCatalog(t)
	first := rocketWith("withdrawn: [{version: v1.10, reason: Stolen token, previous: '1.9'}]")
	assert.Contains(t, w.apply(first), "+   withdrawn[v1.10]: Stolen token")
	w.apply(rocketWith("withdrawn: [{version: '1.1', reason: Broken}]"))
	older := []string{first, rocketWith(""), rocketWith("withdrawn: []"), rocketWith("withdrawn: [{version: '1.10', reason: Other}]"), w.export()}
	for _, file := range older {
		w.applyUnchanged(file)
	}
	rocket := func() *catalog.Package { return w.store.View().PackageByName("acme", catalog.File, "rocket") }
	undo := catalog.NewCommand(now, catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Approve: &catalog.Approval{PackageID: rocket().ID, Version: "1.10"}})
	result, _ := w.store.Apply(undo)
	require.NoError(t, result.Err())
	for _, file := range older {
		w.applyUnchanged(file)
	}
	w.apply(strings.Replace(first, "routes: []", "routes: [], website: 'https://acme.org'", 1))
	p := rocket()
	assert.Nil(t, p.Withdrawal("1.10"), "withdrawal of 1.10, which was undone")
	assert.NotNil(t, p.Withdrawal("1.1"), "withdrawal of 1.1, which the file omits")
	assert.NotContains(t, w.export(), "1.10", "export after the withdrawal of 1.10 was undone")
}

func TestExportsKeepTheDigestsOfAWithdrawal(t *testing.T) {
	from, to := newTestCatalog(t), newTestCatalog(t)
	from.apply(rocketWith("withdrawn: [{version: '1.10', reason: Broken, digests: {'1.10': 'sha256:abc'}}]"))
	to.apply(from.export())
	w := to.store.View().PackageByName("acme", catalog.File, "rocket").Withdrawal("1.10")
	assert.Equal(t, "sha256:abc", w.Digests["1.10"], "digest in the withdrawal %+v", w)
}

func TestLatestOfHostIsKeptIfTheFileDoesNotNameIt(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(rocketWith("latest_of_host: true"))
	w.applyUnchanged(rocketWith(""))
	w.applyUnchanged(w.export())

	assert.Contains(t, w.apply(rocketWith("latest_of_host: false")), "-   latest_of_host: true")
}
