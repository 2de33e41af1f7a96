package importexport

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func (env *testEnv) addNPM(id, name string) {
	env.apply(catalog.Op{Package: &catalog.Package{ID: id, Owner: "acme", Name: name, Type: catalog.NPM}})
}

func TestImportsIgnoreLetterCaseAndSurroundingSpaces(t *testing.T) {
	env := newTestEnv(t)
	env.addNPM("p-upper", "Kite")
	env.addNPM("p-lower", "kite")

	for word, want := range map[string]string{
		"Rocket": "p-file", " rocket\t": "p-file", " FILE/Rocket ": "p-file", "P-FILE": "p-file", "Kite": "p-upper", "kite ": "p-lower",
	} {
		line := fmt.Sprintf(`{"$time":"2026-11-02T09:30:00Z","$package":%q}`, word)
		l := env.handler.newLines("acme", artifact{}, env.handler.newClosedDays(t.Context()))
		e, problem := l.Decode([]byte(line))
		require.Nil(t, problem, "line with %q", word)
		assert.Equal(t, want, e.PackageID, "line with %q", word)

		i := env.importBody("/v2/packages/acme/"+url.PathEscape(word)+"/import?dry_run=true", "", nil)
		assert.Equal(t, "package "+want, i.Target, "path with %q", word)
	}

	i := env.importBody("/v2/acme/import?dry_run=true", "id,time,package,pixel\n1,2026-11-02,ROCKET,\n2,2026-11-02,, Docs\n3,2026-11-02,KITE,\n", nil)
	assert.EqualValues(t, 2, i.Imported, "rows of a table")
	require.Len(t, i.Errors, 1, "errors")
	assert.Contains(t, i.Errors[0].Message, "several packages have this name")
}

func TestNameThatIsAlsoTypeAndName(t *testing.T) {
	const want = "npm/npm/left-pad"
	env := newTestEnv(t)
	env.addNPM("p-long", "npm/left-pad")

	i := env.importBody("/v2/acme/import?dry_run=true", "id,time,package\n1,2026-11-02,npm/left-pad\n", nil)
	require.Len(t, i.Errors, 1, "errors")
	assert.Contains(t, i.Errors[0].Message, want, "row of a table")

	for method, suffix := range map[string]string{"POST": "/import", "GET": "/events?start_date=2026-11-02&end_date=2026-11-03"} {
		status, _, body := env.ask(method, "/v2/packages/acme/npm%2Fleft-pad"+suffix, "ada", nil, nil)
		assert.Equal(t, http.StatusNotFound, status, "status of %s", suffix)
		assert.Contains(t, body, want, "message of %s", suffix)
	}
}

func TestOtherLetterCaseFindsNoHiddenPackage(t *testing.T) {
	env := newTestEnv(t)
	env.addNPM("p-twin", "rocket")
	env.apply(catalog.Op{Permission: &catalog.Permission{ID: "shared", OrganizationID: "o1", PackageID: "p-twin", UserID: "u-stranger", Level: catalog.RoleAdmin}})

	_, _, body := env.ask("POST", "/v2/packages/acme/ROCKET/import", "eve", nil, nil)

	assert.Contains(t, body, "package p-twin", "target of the import")
}
