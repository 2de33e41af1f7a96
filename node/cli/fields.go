package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/node/config"
)

// readFields reads fields from the file and from arguments of the form FIELD=VALUE. Values
// are text as it was typed, such as 1.10, until convertFields converts them. It returns the other
// arguments in rest.
func readFields(words []string, file string, stdin io.Reader) (rest []string, fields map[string]any, err error) {
	fields = map[string]any{}
	if file != "" {
		data, err := readInput(file, stdin)
		if err != nil {
			return nil, nil, err
		}
		var problem *syntax.Problem
		if fields, problem = parseFields(file, data); problem != nil {
			return nil, nil, problem
		}
	}
	given := map[string]bool{}
	for i, w := range words {
		name, value, ok := strings.Cut(w, "=")
		if !ok {
			if len(fields) > 0 && file == "" {
				return nil, nil, usage("%q must come before the fields", words[i])
			}
			rest = append(rest, w)
			continue
		}
		raw, isJSON := strings.CutSuffix(name, ":")
		if given[raw] {
			return nil, nil, usage("%s is given twice; remove one, or run the command for each", raw)
		}
		given[raw] = true
		if isJSON {
			var v any
			if err := json.Unmarshal([]byte(value), &v); err != nil {
				return nil, nil, usage("%s: %q is not valid JSON", raw, value)
			}
			if _, problem := parseFields("", fmt.Appendf(nil, `{"value": %s}`, value)); problem != nil { // Unmarshal drops repeated keys
				return nil, nil, usage("%s: %s", raw, problem.Message)
			}
			fields[raw] = v
			continue
		}
		fields[name] = value
	}
	return rest, fields, nil
}

// parseFields returns the fields in a text of YAML or JSON, or its first error.
func parseFields(file string, data []byte) (map[string]any, *syntax.Problem) {
	fields := map[string]any{}
	r := syntax.Reader{File: file}
	r.Read(data, func(e syntax.Entry) {
		value := valueOf(&r, e.Value, e.Path, 0)
		if e.Index <= 0 {
			refuseRepeated(&r, fields, e.Key, e.Key.Value)
		}
		if e.Index >= 0 {
			list, _ := fields[e.Key.Value].([]any)
			value = append(list, value)
		}
		fields[e.Key.Value] = value
	})

	if problems := r.Finish(); len(problems) > 0 {
		return nil, problems[0]
	}
	return fields, nil
}

func refuseRepeated(r *syntax.Reader, earlier map[string]any, key *syntax.Node, path string) {
	if _, isRepeated := earlier[key.Value]; isRepeated {
		r.At(key, path, fmt.Sprintf("the key %s is given twice", key.Value), "remove one of them")
	}
}

// maxNesting limits the depth of values, and is more than any field needs. It stops the recursion for a YAML alias that contains
// itself.
const maxNesting = 8

// valueOf returns a value of a file: text, nil for null, or a list or mapping of these.
func valueOf(r *syntax.Reader, n *syntax.Node, path string, depth int) any {
	switch n = syntax.Follow(n); {
	case syntax.IsNull(n):
		return nil
	case syntax.IsList(n) && depth < maxNesting:
		list := []any{}
		for _, element := range n.Content {
			list = append(list, valueOf(r, element, path, depth+1))
		}
		return list
	case n.Kind == yaml.MappingNode && depth < maxNesting:
		keys := map[string]any{}
		for pair := range slices.Chunk(n.Content, 2) {
			refuseRepeated(r, keys, pair[0], path)
			keys[pair[0].Value] = valueOf(r, pair[1], path+"."+pair[0].Value, depth+1)
		}
		return keys
	}
	return r.Text(n, path)
}

// schema describes a request body or one of its fields.
type schema struct {
	Ref        string            `json:"$ref"`
	Type       any               `json:"type"` // a word, or a list of words
	Properties map[string]schema `json:"properties"`
}

func (s schema) is(kind string) bool { return strings.Contains(fmt.Sprint(s.Type), kind) }

// bodyFields returns the fields that the API has for creating (POST) or updating (PUT) a target.
func (c *remote) bodyFields(ctx context.Context, method string, t target) (map[string]schema, error) {
	type operation struct {
		RequestBody struct {
			Content map[string]struct {
				Schema schema `json:"schema"`
			} `json:"content"`
		} `json:"requestBody"`
	}
	var api struct {
		Paths map[string]struct {
			Post, Put operation
		} `json:"paths"`
		Components struct {
			Schemas map[string]schema `json:"schemas"`
		} `json:"components"`
	}
	if err := c.ask(ctx, http.MethodGet, "/openapi.json", nil, nil, &api); err != nil {
		return nil, err
	}

	path := t.kind.path
	if t.one {
		path += "/%s"
	}
	for template, operations := range api.Paths {
		if parameter.ReplaceAllString(template, "%s") != path {
			continue
		}
		op := operations.Post
		if method == http.MethodPut {
			op = operations.Put
		}
		s := op.RequestBody.Content["application/json"].Schema
		if name, ok := strings.CutPrefix(s.Ref, "#/components/schemas/"); ok {
			s = api.Components.Schemas[name]
		}
		return s.Properties, nil
	}
	return nil, nil
}

var parameter = regexp.MustCompile(`\{[^}]+\}`)

// convertFields converts the text of fields to the types that the API expects, and rejects fields that the API doesn't know. If no
// fields are known, it does nothing, and the node checks the fields.
func convertFields(kind *objectKind, known map[string]schema, fields map[string]any) error {
	if len(known) == 0 {
		return nil
	}

	names := slices.Sorted(maps.Keys(known))
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		field, ok := known[name]
		if !ok {
			return usage("%s has no field %q%s; valid fields are %s", kind.names[0], name, config.Suggest(name, names), strings.Join(names, ", "))
		}
		if _, ok := fields[name].(map[string]any); ok && field.is("string") {
			return usage("%s: expected text, found a mapping; put the value in quotes", name)
		}

		text, isText := fields[name].(string)
		needsParsing := field.is("integer") || field.is("boolean")
		if !isText || !needsParsing {
			continue
		}
		if name == "asn" {
			text = strings.TrimPrefix(strings.ToUpper(text), "AS")
		}
		var value any
		if err := json.Unmarshal([]byte(strings.ToLower(text)), &value); err == nil { // otherwise, the node reports what it expects
			fields[name] = value
		}
	}
	return nil
}

// needsEntry reports whether fields must be sent as keys of the catalog file. That is the case if the API doesn't know one of the
// fields, or if the installer is written in the file's form instead of the API's.
func needsEntry(kind *objectKind, known map[string]schema, fields map[string]any) bool {
	if kind.section == "" || len(known) == 0 {
		return false
	}

	for name, value := range fields {
		_, isKnown := known[name]
		isInstallerOfFile := name == "installer" && !isInstallerOfAPI(value)
		if !isKnown || isInstallerOfFile {
			return true
		}
	}
	return false
}

func isInstallerOfAPI(value any) bool {
	settings, isMapping := value.(map[string]any)
	_, enabledIsText := settings["enabled"].(string)
	return value == nil || isMapping && !enabledIsText
}
