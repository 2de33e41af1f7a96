package importexport

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api/wire"
)

func TestResponseNamesWhatIsMissing(t *testing.T) {
	const at = "2026-11-02T09:30:00Z"
	want := wire.Missing{Packages: []string{"Glider", "skates"}, Pixels: []string{"blog"}}
	for name, body := range map[string]string{
		"table": "id,time,package,pixel\n1,AT,rocket,\n2,AT,Glider,\n3,AT,skates,\n4,AT,skates,\n5,AT,rocket,blog\n6,AT,,\n",
		"export with IDs and names": "id,time,package,package_name,pixel,pixel_name,counted\n" +
			"1,AT,p1,rocket,,,true\n2,AT,p2,Glider,,,true\n3,AT,p3,skates,,,true\n4,AT,,,x1,blog,true\n",
		"lines of JSON": `{"$time":"AT","$package":"rocket"}
{"$time":"AT","$package":"Glider"}
{"$time":"AT","$package":"skates"}
{"$time":"AT","$tracking_pixel":"blog"}
{"$time":"AT"}
`,
	} {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			body, key := strings.ReplaceAll(body, "AT", at), map[string]string{wire.KeyHeader: "k"}
			assert.Equal(t, want, env.importBody("/v2/acme/import?dry_run=true", body, nil).Missing, "dry run")
			assert.Equal(t, want, env.importBody("/v2/acme/import", body, key).Missing, "import")
			again := env.importBody("/v2/acme/import", body, key)
			assert.Equal(t, want, again.Missing, "repeated import")

			for _, path := range []string{"", "/" + again.ID, "/" + again.ID + "/log"} {
				status, _, stored := env.ask("GET", "/v2/imports/acme"+path, "ada", nil, nil)
				require.Equal(t, http.StatusOK, status, "status of %q", path)
				assert.NotContains(t, stored, "skates", "text from the file in %q", path)
			}
		})
	}
}

const ambiguousName = "several packages have this name; use one of file/rocket, npm/rocket"

func TestNameOfSeveralPackagesIsNotCalledMissing(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{ID: "p-twin", Owner: "acme", Name: "rocket", Type: catalog.NPM}})

	for name, body := range map[string]string{
		"table":         "id,time,package\n1,2026-11-02T09:30:00Z,rocket\n",
		"export":        "id,time,package,package_name,counted\n1,2026-11-02T09:30:00Z,p1,rocket,true\n",
		"lines of JSON": `{"$time":"2026-11-02T09:30:00Z","$package":"rocket"}` + "\n",
	} {
		i := env.importBody("/v2/acme/import?dry_run=true", body, nil)
		require.Len(t, i.Errors, 1, name)
		assert.Contains(t, i.Errors[0].Message, ambiguousName, name)
		assert.Empty(t, i.Missing.Packages, name)
	}
}

func TestNameOfSeveralPackagesInAPath(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{ID: "p-twin", Owner: "acme", Name: "rocket", Type: catalog.NPM}})

	for method, suffix := range map[string]string{"POST": "/import", "GET": "/events?start_date=2026-11-02&end_date=2026-11-03"} {
		status, _, body := env.ask(method, "/v2/packages/acme/rocket"+suffix, "ada", nil, nil)
		assert.Equal(t, http.StatusNotFound, status, "status of %s", suffix)
		assert.Contains(t, body, ambiguousName, "message of %s", suffix)

		status, _, body = env.ask(method, "/v2/packages/acme/npm%2Frocket"+suffix, "ada", nil, nil)
		assert.Equal(t, http.StatusOK, status, "%s with the remedy: %s", suffix, body)
	}
}

func TestListOfMissingPackagesIsLimited(t *testing.T) {
	body := "id,time,package\n"
	for i := range maxMissing + 1 {
		body += fmt.Sprintf("%d,2026-11-02T09:30:00Z,p%[1]d\n", i)
	}

	missing := newTestEnv(t).importBody("/v2/acme/import", body, nil).Missing
	assert.Len(t, missing.Packages, maxMissing, "packages")
	assert.True(t, missing.More, "the list must be marked as incomplete")
}

func TestAdviceForJSONThatIsNotInLines(t *testing.T) {
	const (
		object  = "{\n  \"$time\": 1795521600\n}"
		request = `{"time":"2026-11-02T09:30:00Z","method":"GET","path":"/a","status":200}`
	)
	env := newTestEnv(t)
	for name, c := range map[string]struct{ query, body, want string }{
		"indented array":               {"", "\n[\n" + object + ",\n" + object + "\n]", splitArray},
		"brackets next to braces":      {"", "[" + object + ", " + object + "]", splitArray},
		"first key next to a brace":    {"", "[{\"$time\": 1795521600,\n\"a\": 1}]", splitArray},
		"indented objects":             {"", object + "\n" + object, "`jq -c .`"},
		"wrong value in an array":      {"", "[\n" + `{"$time":1795521600,"$version":{}}` + "\n]", "at byte 32"},
		"log as an array":              {"", "[" + request + "," + request + "]", splitArray},
		"log as an indented array":     {"&fields=time=time", "[\n" + strings.ReplaceAll(request, ",", ",\n") + "\n]", splitArray},
		"comment on its own line":      {"", "// May\n" + `{"$time":1795521600}`, "each line must be one JSON object"},
		"comment after an object":      {"", `{"$time":1795521600} // May`, "at byte 22"},
		"comma after the last field":   {"", `{"$time":1795521600,}`, "name in quotes, at byte 21"},
		"cut line in an array":         {"", "[\n" + `{"$time":1795521600},` + "\n" + `{"$time":1795521600` + "\n]", "at byte"},
		"comment in a log":             {"", request + "\n" + request + " // May", "invalid character '/'"},
		"UTF-16 without a mark":        {"", strings.Join(strings.Split(`{"$time":1795521600}`, ""), "\x00"), "save the file as UTF-8"},
		"log in UTF-16 without a mark": {"&fields=time=time", strings.Join(strings.Split(request, ""), "\x00"), "save the file as UTF-8"},
		"single quotes":                {"", `{'$time':1795521600}`, "name in quotes, at byte 2"},
	} {
		i := env.importBody("/v2/packages/acme/p-file/import?dry_run=true"+c.query, c.body+"\n", nil)
		require.NotEmpty(t, i.Errors, name)
		assert.Contains(t, i.Errors[0].Message, c.want, name)
	}
}

func TestNameOfSeveralPackagesInInsights(t *testing.T) {
	env, _ := newInsightsEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{ID: "p-twin", Owner: "acme", Name: "rocket", Type: catalog.NPM}})

	for _, parameter := range []string{packageParam, attachedParam} {
		path := acmeInsights + "rollup=daily&breakdown=by-total&" + parameter

		status, _, body := env.ask("GET", path+"=rocket", "ada", nil, nil)
		assert.Equal(t, http.StatusNotFound, status, "status of %s", parameter)
		assert.Contains(t, body, ambiguousName, "message of %s", parameter)

		status, _, body = env.ask("GET", path+"=npm/rocket", "ada", nil, nil)
		assert.Equal(t, http.StatusOK, status, "%s with the remedy: %s", parameter, body)

		_, _, body = env.ask("GET", path+"=rocket", "eve", nil, nil)
		assert.Contains(t, body, "nothing with the ID", "%s for a guest of another package", parameter)
	}
}

func TestNameOfSeveralPackagesIsNotTakenForAPixel(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{ID: "p-twin", Owner: "acme", Name: "rocket", Type: catalog.NPM}})
	env.apply(catalog.Op{Pixel: &catalog.Pixel{ID: "22222222-2222-4222-8222-222222222222", Owner: "acme", Name: "rocket", PackageID: "p-twin"}})

	_, _, body := env.ask("GET", "/v2/packages/acme/rocket/events?start_date=2026-11-02&end_date=2026-11-03", "ada", nil, nil)

	assert.Contains(t, body, ambiguousName)
}

func TestHiddenPackageMakesNoNameAmbiguous(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Package: &catalog.Package{ID: "p-twin", Owner: "acme", Name: "rocket", Type: catalog.NPM}})
	env.apply(catalog.Op{Permission: &catalog.Permission{ID: "shared", OrganizationID: "o1", PackageID: "p-twin", UserID: "u-stranger", Level: catalog.RoleAdmin}})

	status, _, body := env.ask("POST", "/v2/packages/acme/rocket/import", "eve", nil, nil)
	assert.Equal(t, http.StatusOK, status, "import")
	assert.Contains(t, body, "package p-twin", "target of the import")

	status, _, body = env.ask("GET", "/v2/packages/acme/rocket/events?start_date=2026-11-02&end_date=2026-11-03", "eve", nil, nil)
	assert.Equal(t, http.StatusOK, status, "export: %s", body)
}
