package document

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

func TestScreenJudgesAFileInEveryEncoding(t *testing.T) {
	large := func(line string) string { return strings.Repeat(line, largeBytes/len(line)+1) }
	const empty, noEntries, noCatalog = "is empty", "no entries", "not a catalog file"

	for _, c := range []struct{ content, plain, pruning string }{
		{"", empty, empty},
		{" \r\n", empty, empty},
		{"# Generated\r\n--- # pixels\r\n", "", noEntries},
		{"{}", "", noEntries},
		{"owner: acme\nx-mirrors: []\n", "", noEntries},
		{large("# - name: old\n"), "", noEntries},
		{large("# - name: old\n") + "# end", "", noEntries},
		{"owner: acme\n" + large("# - name: old\n"), "", noEntries},
		{"packages: []", "", ""},
		{"pakages: []", "", ""}, // the parser reports it, with the file's other errors

		{"packages:\n" + large("- {name: p}\n"), "", ""},
		{"%YAML 1.1\n# a: b\n--- !!map\n'x-my anchors':\n" + large("- 1\n") + "packages: []", "", ""},
		{large("# a comment\n") + "{ # flow\n  \"owner\" : acme, packages: [{name: p,\ntype: npm}]}", "", ""},
		{large("# generated\n") + `{"packages":[{"name":"p"}]}`, "", ""},
		{"pakages:\n" + large("- {name: p}\n"), `did you mean "packages"`, `did you mean "packages"`},
		{"rules:\n" + large("- {type: x}\n"), "manifest", "manifest"},
		{"[" + large(`{"packages": 1},`) + "{}]", noCatalog, noCatalog},
		{"---\n" + large("- owner: acme\n"), noCatalog, noCatalog},
		{large(`{"time": 1, "owner": "acme"}` + "\n"), `unknown key "time"`, `unknown key "time"`},
		{large(`{"owner": "acme", "time": 1}` + "\n"), `unknown key "time"`, `unknown key "time"`},
		{`{"owner": "acme", "report": {"events": [` + large("1,") + "1]}}", `unknown key "report"`, `unknown key "report"`},
		{"owner: acme\nreport: [" + large("1,") + "]", `unknown key "report"`, `unknown key "report"`},
		{"packages: []\n---\n[" + large("1,") + "]", noCatalog, noCatalog},
		{large("owner,package,version\n"), noCatalog, noCatalog},
	} {
		for _, enc := range []encoding.Encoding{
			unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
		} {
			data, err := enc.NewEncoder().Bytes([]byte(c.content))
			require.NoError(t, err)

			for prune, want := range map[bool]string{false: c.plain, true: c.pruning} {
				problem := File{Name: "a.yaml", Data: data}.Screen(prune)
				if want == "" {
					assert.Nil(t, problem, "%.40q in %s, prune %t", c.content, enc, prune)
				} else if assert.NotNil(t, problem, "%.40q in %s, prune %t", c.content, enc, prune) {
					assert.Contains(t, problem.Error(), want, "%.40q in %s", c.content, enc)
				}
			}
		}
	}
}

func TestAFileOfErrorsDoesNotFillTheMemory(t *testing.T) {
	doc, _ := Parse("users.json", []byte(`{"users": [`+strings.Repeat(`{"login": "kim"},`, 3*syntax.MaxCounted)+"{}]}"))

	assert.LessOrEqual(t, len(doc.Users), syntax.MaxCounted)
}

func TestAnEmptyListOfNetworksPrunesThem(t *testing.T) {
	for _, c := range []struct {
		file       string
		isOperator bool
		want       int
	}{
		{"networks: []", true, 0},
		{"networks:\n", true, 0},
		{"pixels: []", true, 1},
		{"networks: []", false, 1},
	} {
		w := newTestCatalog(t)
		w.apply("networks: [{asn: 64500, network_type: isp}]")
		w.opts.Prune = true
		if !c.isOperator {
			w.opts.Owns = func(string) bool { return true }
		}

		w.apply(c.file)

		assert.Equal(t, c.want, w.store.View().Count(catalog.KindNetwork), "%+v", c)
	}
}

func TestAFolderNamesTheOrganizationsThatItLeavesOut(t *testing.T) {
	w := newTestCatalog(t)
	w.apply(`
organizations: [{name: listed}, {name: gone}, {name: idle}, {name: merged}]
packages: [{owner: gone, name: a, type: npm}, {owner: merged, name: b, id: b, type: npm}]`)
	warningsWith := func(change func(*PlanOptions)) []string {
		w := *w
		w.opts.Prune, w.opts.IsFolder = true, true
		change(&w.opts)

		plan, problems := w.plan("packages: [{owner: listed, name: b, id: b, type: npm}]")
		require.Empty(t, problems)
		assert.False(t, slices.ContainsFunc(plan.Changes, func(c Change) bool { return c.Action == Delete }))
		return plan.Warnings
	}

	warnings := warningsWith(func(*PlanOptions) {})
	require.Len(t, warnings, 1)
	assert.Contains(t, warnings[0], "their packages stay: gone;")

	assert.Empty(t, warningsWith(func(o *PlanOptions) { o.IsFolder = false }), "for one file")
	assert.Empty(t, warningsWith(func(o *PlanOptions) { o.Prune = false }), "without pruning")
	assert.Empty(t, warningsWith(func(o *PlanOptions) { o.Owns = func(string) bool { return true } }), "for somebody who is no operator")
}

func TestALargeManifestNeedsRules(t *testing.T) {
	list := "[" + strings.Repeat("1,", largeBytes) + "1]"

	assert.NotNil(t, File{Data: []byte(list)}.ScreenManifest())
	assert.Nil(t, File{Data: []byte(`{"version": 1, "rules": ` + list + "}")}.ScreenManifest())
}
