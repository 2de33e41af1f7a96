package document

import (
	"strings"
	"testing"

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
	if diff := w.apply(with); !strings.Contains(diff, "+   installer.files.linux/amd64: none") || !strings.Contains(diff, "+   advisories[A-1]: < 1.2") {
		t.Errorf("got\n%s", diff)
	}
	for _, file := range []string{with, rocketWith(""), rocketWith("installer: true"), w.export()} {
		w.applyUnchanged(file)
	}
	w.apply(rocketWith("installer: {program: rkt, main: true}, apt: true"))
	w.applyUnchanged(rocketWith("installer: {program: rkt}"))
	if diff := w.apply(rocketWith("apt: false")); !strings.Contains(diff, "-   apt: true") {
		t.Errorf("got\n%s", diff)
	}
	w.apply(rocketWith("installer: false, advisories: []"))
	if file := w.export(); strings.Contains(file, "installer") || strings.Contains(file, "advisories") {
		t.Errorf("they were not removed:\n%s", file)
	}
	for keys, want := range map[string]string{
		"installer: yes please": "expected true or false", "installer: [a]": "installer", "installer: {programm: x}": `did you mean "program"`,
		"advisories: [{id: A, affected: all, published: soon}]": "not a date", "withdrawn: [{version: latest, reason: x}]": "withdrawn[0].version",
	} {
		if _, problems := w.plan(rocketWith(keys)); len(problems) != 1 || !strings.Contains(problems[0], want) {
			t.Errorf("%s: got %q, want %s", keys, problems, want)
		}
	}
}

func TestOlderFilesChangeNoWithdrawal(t *testing.T) {
	w := newTestCatalog(t)
	first := rocketWith("withdrawn: [{version: v1.10, reason: Stolen token, previous: '1.9'}]")
	if diff := w.apply(first); !strings.Contains(diff, "+   withdrawn[v1.10]: Stolen token") {
		t.Errorf("got\n%s", diff)
	}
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
	if p := rocket(); p.Withdrawal("1.10") != nil || p.Withdrawal("1.1") == nil || strings.Contains(w.export(), "1.10") {
		t.Errorf("got %+v", p.Withdrawn)
	}
}

func TestExportsKeepTheDigestsOfAWithdrawal(t *testing.T) {
	from, to := newTestCatalog(t), newTestCatalog(t)
	from.apply(rocketWith("withdrawn: [{version: '1.10', reason: Broken, digests: {'1.10': 'sha256:abc'}}]"))
	to.apply(from.export())
	if w := to.store.View().PackageByName("acme", catalog.File, "rocket").Withdrawal("1.10"); w.Digests["1.10"] != "sha256:abc" {
		t.Errorf("got %+v", w)
	}
}

func TestLatestOfHostIsKeptIfTheFileDoesNotNameIt(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(rocketWith("latest_of_host: true"))
	w.applyUnchanged(rocketWith(""))
	w.applyUnchanged(w.export())

	if diff := w.apply(rocketWith("latest_of_host: false")); !strings.Contains(diff, "-   latest_of_host: true") {
		t.Errorf("got\n%s", diff)
	}
}
