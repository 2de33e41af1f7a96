package pagetest

import (
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// packageForm is a form that changes the package p-agent.
type packageForm struct {
	page, action, fields string // see [submission]
	keepsBoth            bool   // it adds something to the current package, so it needn't be refused
}

// packageForms has the forms of each function that saves a package.
var packageForms = map[string][]packageForm{
	"manage.savePackage": {{page: "/packages/edit?package=p-agent", action: "/packages/edit", fields: "description=Mine"}},
	"releases.saveInstaller": {
		{page: installerPath, action: "/releases/installer", fields: "program=mine"},
		{page: installerPath, action: "/releases/installer", fields: "switch=off"},
	},
	"releases.switchOnOrOff": {
		{page: aptPath, action: "/releases/apt", fields: "switch=on"},
		{page: aptPath, action: "/releases/rpm", fields: "switch=on"},
	},
	"releases.switchLatestRule": {{page: agentReleases, action: "/releases/latest", fields: "switch=off"}},
	"figures.saveTelemetry":     {{page: "/telemetry?in=p-agent", action: "/telemetry", fields: "record=declared"}},
	"figures.notePath": {
		{page: "/notes?in=p-agent&id=n", action: "/notes", fields: "text=Mine"},
		{page: "/notes?in=p-agent&id=n", action: "/notes/delete"},
		{page: "/notes?in=p-agent&date=2026-11-20", action: "/notes", fields: "text=Mine", keepsBoth: true},
	},
	"releases.withdraw": {{page: "/releases/withdraw?package=p-agent&version=4.2.1", action: "/releases/withdraw", fields: "reason=Broken", keepsBoth: true}},
}

// otherPackageWriters are the other functions that look as if they saved a package, each with the reason why it loses no change.
var otherPackageWriters = map[string]string{
	"manage.SaveForm":        "checks the version for its callers",
	"manage.SavePackage":     "is called by the listed functions",
	"manage.changeConfirmed": "is called by the listed functions",
	"manage.apiPath":         "names the API path for permissions, invitations and examples",
	"manage.previewPackage":  "saves nothing",
	"manage.try":             "saves nothing",
	"manage.saveUndo":        "refuses if a later change has touched the same fields",
	"manage.attachDomain":    "adds a domain to the current package",
	"figures.changeCounters": "adds one source to the current package, or removes one",
	"imagemoves.submit":      "moves the current packages, and refuses if one has left the old registry",
	"imagemoves.edit":        "is called for a move and for its undo, which skips images that have changed",
}

// withAllForms makes the pages of p-agent offer all of [packageForms].
var withAllForms = with(fake.Released, editing("p-agent", func(p *catalog.Package) {
	p.LatestOfHost, p.Notes = true, []catalog.Note{{ID: "n", Date: "2026-11-20", Text: "First"}}
}))

// changeByOther changes the installer and the note of p-agent.
func changeByOther(s *site) {
	p := *s.view().Package("p-agent")
	p.Installer, p.Notes = &catalog.Installer{Programs: []string{"theirs"}}, []catalog.Note{{ID: "n", Date: "2026-11-20", Text: "Theirs"}}
	s.opts.Store.Must(catalog.Op{Package: &p})
}

func TestNoFormOverwritesAChangeBySomeoneElse(t *testing.T) {
	for _, form := range slices.Concat(slices.Collect(maps.Values(packageForms))...) {
		t.Run(form.action+" "+form.fields, func(t *testing.T) {
			s := open(t, withAllForms).as(fake.Member)
			typed := submission{page: form.page, action: form.action, fields: form.fields}
			action, values := typed.fill(s.see(form.page))
			changeByOther(s)
			theirs := s.view().Package("p-agent")

			if form.keepsBoth {
				s.submit(action, values, http.StatusSeeOther)
				assert.Equal(t, theirs.Installer, s.view().Package("p-agent").Installer, "installer")
				assert.Subset(t, s.view().Package("p-agent").Notes, theirs.Notes, "notes")
				return
			}

			refusal := s.submit(action, values, http.StatusConflict).want("Someone else saved a change", "Saved version", "Your version")
			assert.Equal(t, theirs, s.view().Package("p-agent"), "package after the refusal")

			answer := s.post(typed.fill(refusal))
			if answer.StatusCode == http.StatusConflict { // an address ends
				s.send(parsed(t, answer).want("Confirm this change"), http.StatusSeeOther)
			}
			assert.NotEqual(t, theirs, s.view().Package("p-agent"), "package after the second attempt")
		})
	}
}

func TestCorrectingATypoOverwritesNoChangeBySomeoneElse(t *testing.T) {
	s := open(t, withAllForms).as(fake.Member)
	typo := submission{action: "/releases/installer", fields: "program=a/b"}
	action, values := typo.fill(s.see(installerPath))
	refusal := s.submit(action, values, http.StatusUnprocessableEntity)

	changeByOther(s)
	action, values = submission{action: typo.action, fields: "program=mine"}.fill(refusal)
	form := s.submit(action, values, http.StatusConflict).fields(".installer")
	assert.Equal(t, "mine", form.Get("program"), "what was typed")
}

func TestEveryFunctionThatSavesAPackageIsListed(t *testing.T) {
	function := regexp.MustCompile(`(?ms)^func (?:\([^)]*\) )?(\w+)(?:[^\n]*\}$|.*?^\}$)`)
	saves := regexp.MustCompile(`\bSave(Form|Package)\(|Op\{[^}]*\bPackage:|\.Edit\(|"/v2/packages/|"/v1/entries/`)

	var found []string
	ui := os.DirFS("..")
	sources, err := fs.Glob(ui, "*/*.go")
	require.NoError(t, err)
	for _, name := range sources {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}

		source, err := fs.ReadFile(ui, name)
		require.NoError(t, err)
		for _, m := range function.FindAllStringSubmatch(string(source), -1) {
			if saves.MatchString(m[0]) {
				found = append(found, path.Dir(name)+"."+m[1])
			}
		}
	}

	listed := slices.AppendSeq(slices.Collect(maps.Keys(packageForms)), maps.Keys(otherPackageWriters))
	assert.ElementsMatch(t, listed, found, "a form that saves a package needs manage.SaveForm, and a row in packageForms")
}
