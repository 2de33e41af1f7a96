package document_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/catalog/document/schema"
)

// places are files with a gap for one more key. There is at least one for each definition of the schema. The key that
// follows the name of a definition is a mapping inside it.
var places = map[string][]string{
	"":                       {"{%s}"},
	"organization":           {"organizations: [{name: a, %s}]"},
	"user":                   {"users: [{name: a, %s}]"},
	"domain":                 {"domains: [{name: a.example, %s}]"},
	"pixel":                  {"pixels: [{name: a, %s}]"},
	"collection":             {"collections: [{pattern: a, backend_domain: a.example, %s}]"},
	"network":                {"networks: [{network_type: isp, %s}]"},
	"exclusion":              {"exclusions: [{%s}]"},
	"member":                 {"organizations: [{name: a, members: [{username: a, role: admin, %s}]}]"},
	"note":                   {"organizations: [{name: a, notes: [{date: 2026-11-30, text: a, %s}]}]"},
	"advisory":               {"packages: [{name: a, type: npm, advisories: [{id: a, affected: a, %s}]}]"},
	"withdrawal":             {"packages: [{name: a, type: npm, withdrawn: [{version: a, reason: a, %s}]}]"},
	"route":                  {"packages: [{name: a, type: file, routes: [{incoming_path: /a, kind: check, %s}]}]"},
	"mirror":                 {"packages: [{name: a, type: python, mirrors: [{for: [CN], origin: a, %s}]}]"},
	"python-file":            {"packages: [{name: a, type: python, files: [{file_name: a, version: a, url: a, hash_type: a, %s}]}]"},
	"file-package installer": {"packages: [{name: a, type: file, routes: [], installer: {%s}}]"},
	"file-package":           {"packages: [{name: a, type: file, incoming_path: /a, %s}]"},
	"event-package":          {"packages: [{name: a, type: event, incoming_path: /a, %s}]"},
	"python-package":         {"packages: [{name: a, type: python, %s}]"},
	"npm-package":            {"packages: [{name: a, type: npm, %s}]"},
	"hackage-package":        {"packages: [{name: a, type: hackage, %s}]"},
	"docker-package": {
		"packages: [{name: a, type: docker, backend_registry: a.example, %s}]",
		"packages: [{name: a, type: docker, image: alpine, %s}]",
	},
}

func TestSchemaHasTheKeysOfTheParser(t *testing.T) {
	root := readSchema(t)
	for place, files := range places {
		t.Run(place, func(t *testing.T) {
			assert.Equal(t, keysOfParser(t, files), slices.Sorted(maps.Keys(schemaAt(root, place).Properties)))
		})
	}
}

func TestEachDefinitionIsComparedWithTheParser(t *testing.T) {
	for name := range readSchema(t).Definitions {
		if name != "package" { // only selects the definition of a type
			assert.Contains(t, places, name)
		}
	}
}

func TestSchemaDescribesEachKey(t *testing.T) {
	root := readSchema(t)
	for place := range places {
		for name, key := range schemaAt(root, place).Properties {
			assert.NotEmpty(t, key.Description, "%s: %s", place, name)
		}
	}
}

// Gives each key values of all types. The schema may only reject a value that apply rejects too, and must reject a value if
// the parser expects another type.
func TestSchemaAndApplyAgreeOnTypes(t *testing.T) {
	values := []string{
		"null", `""`, "a", "0", "1.5", "307", `"307"`, "as7", "true", `"False"`, "tRUE", "yes", "2026-11-30",
		"[]", "[a]", "[1]", "[true]", "[[a]]", "[npm: a]", "{}", "{a: version}", "{linux: a}",
	}
	root := readSchema(t)
	validate := validator(t)

	for place, files := range places {
		for name := range schemaAt(root, place).Properties {
			for _, value := range values {
				// The parser reads a top-level list element by element, so it takes the last one for the owner. That is no feature.
				isListOfOwners := place == "" && name == "owner" && value[0] == '['
				file := withKey(files[0], name, value)
				_, problems := document.Parse("catalog.yaml", []byte(file))

				switch {
				case isListOfOwners:
				case slices.ContainsFunc(problems, isWrongType):
					assert.Error(t, validate(file), "apply rejects %s", file)
				case len(problems) == 0 && validate(file) != nil:
					assert.NotEmpty(t, document.ProblemsOf(t, file), "the schema rejects %s", file)
				}
			}
		}
	}
}

func isWrongType(p *document.Problem) bool { return strings.HasPrefix(p.Message, "expected ") }

// withKey fills the gap of a file. If the gap's mapping already has the key, the new value replaces it.
func withKey(file, name, value string) string {
	start := strings.LastIndex(file, "{")
	existing := regexp.MustCompile(`\b` + name + `: [^,]+, `)
	return fmt.Sprintf(file[:start]+existing.ReplaceAllString(file[start:], ""), name+": "+value)
}

func TestSchemaRejectsUnknownKeys(t *testing.T) {
	validate := validator(t)
	for _, files := range places {
		require.NoError(t, validate(fmt.Sprintf(files[0], "")), files[0])
		assert.Error(t, validate(fmt.Sprintf(files[0], "naem: a")), files[0])
	}
}

func TestSchemaAcceptsAFileWithAllKeys(t *testing.T) {
	assert.NoError(t, validator(t)(document.FullFile))
}

func TestSchemaAcceptsAnExport(t *testing.T) {
	assert.NoError(t, validator(t)(document.ExportAfter(t, document.FullFile)))
}

func TestSchemaAcceptsTheExamplesOfTheManual(t *testing.T) {
	validate := validator(t)
	for _, page := range []string{"README.md", "docs/reference/catalog.md", "docs/guides/move-a-domain.md"} {
		text, err := os.ReadFile(filepath.Join("../../..", page))
		require.NoError(t, err)
		examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(string(text), -1)
		require.NotEmpty(t, examples, page)

		for _, m := range examples {
			example := m[1]
			if strings.HasPrefix(example, "  - ") {
				example = "packages:\n" + example
			}
			assert.NoError(t, validate(example), "%s:\n%s", page, example)
		}
	}
}

// keysOfParser returns the sorted keys that the parser reads in the gaps of files. Its error for an unknown key lists them.
func keysOfParser(t *testing.T, files []string) (keys []string) {
	t.Helper()
	for _, file := range files {
		_, problems := document.Parse("catalog.yaml", fmt.Appendf(nil, file, "unlike_any_known_key: 1"))
		require.Len(t, problems, 1, file)

		list, found := strings.CutPrefix(problems[0].Fix, "valid ones are ")
		require.True(t, found, "%v doesn't list the keys", problems[0])
		keys = append(keys, strings.Split(list, ", ")...)
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}

func readSchema(t *testing.T) *jsonschema.Schema {
	t.Helper()
	root := new(jsonschema.Schema)
	require.NoError(t, json.Unmarshal([]byte(schema.JSON()), root))
	return root
}

// schemaAt returns the schema for a key of [places].
func schemaAt(root *jsonschema.Schema, place string) *jsonschema.Schema {
	definition, key, isInner := strings.Cut(place, " ")
	switch {
	case place == "":
		return root
	case isInner:
		return root.Definitions[definition].Properties[key]
	}
	return root.Definitions[definition]
}

// validator returns a function that checks a YAML document against the schema.
func validator(t *testing.T) func(file string) error {
	t.Helper()
	resolved, err := readSchema(t).Resolve(nil)
	require.NoError(t, err)

	return func(file string) error {
		var fromYAML, fromJSON any
		require.NoError(t, yaml.Unmarshal([]byte(file), &fromYAML), file)

		// JSON turns the dates of YAML into text.
		text, err := json.Marshal(fromYAML)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(text, &fromJSON))
		return resolved.Validate(fromJSON)
	}
}
