package node

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/internal/reference"
)

const apiIntro = "Paths are below the URL of the admin pages, such as `https://get.acme.org/admin`. Create a token under **Your account** or with\n" +
	"[`tallygate token create`](commands.md#tallygate-token-create), and send it with each request:\n\n" +
	"```http\nGET /v1/whoami\nAuthorization: Bearer TOKEN\n```\n\n" +
	"Bodies are JSON, unless an operation names other formats. [Errors, paging and compatibility](api-compatibility.md) have a page of their own.\n" +
	"This page lists the operations of the OpenAPI document, which each node serves at `/openapi.json` for generators of clients.\n" +
	"To manage nodes, use the [commands](commands.md)."

// apiOperation is an operation of the OpenAPI document.
type apiOperation struct {
	method, path string

	Summary, Description string
	Tags                 []string
	Parameters           []apiParameter
	RequestBody          *apiBody
	Responses            map[string]apiBody
}

type apiParameter struct {
	Name, In, Description string
	Required              bool
	Schema                apiSchema
}

type apiBody struct {
	Description string
	Content     map[string]struct{ Schema apiSchema }
}

type apiSchema struct {
	Ref                  string `json:"$ref"`
	Type                 any    // a name, or a list of names
	Format, Description  string
	Enum                 []any
	Default              any
	Minimum, Maximum     json.Number
	Required             []string
	Properties           map[string]apiSchema
	Items                *apiSchema
	AdditionalProperties json.RawMessage // a schema or a boolean
	AnyOf, OneOf         []apiSchema
}

var apiMethods = []string{"get", "post", "put", "patch", "delete"}

func apiPage(t *testing.T, openAPI string) *reference.Page {
	t.Helper()
	var document struct {
		Paths      map[string]map[string]apiOperation
		Components struct{ Schemas map[string]apiSchema }
	}
	require.NoError(t, json.Unmarshal([]byte(openAPI), &document))

	byTag := map[string][]apiOperation{}
	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		for _, method := range apiMethods {
			if op, ok := document.Paths[path][method]; ok {
				op.method, op.path = strings.ToUpper(method), path
				byTag[op.Tags[0]] = append(byTag[op.Tags[0]], op)
			}
		}
	}

	p := reference.New("API", "the operations and types in node/api")
	p.Paragraph(apiIntro)

	general := generalParameters(byTag)
	p.Heading(2, "General parameters")
	p.Paragraph("These parameters mean the same in each operation that names them.")
	p.Table(parameterHead, general)

	for _, tag := range slices.Sorted(maps.Keys(byTag)) {
		p.Heading(2, tag)
		common := slices.DeleteFunc(commonParameters(byTag[tag]), func(row []string) bool { return hasRow(general, row) })
		if len(common) > 0 {
			p.Paragraph("Several of these operations have the following parameters.")
			p.Table(parameterHead, common)
		}
		for _, op := range byTag[tag] {
			op.describe(p, general, common)
		}
	}

	p.Heading(2, "Objects")
	for _, name := range slices.Sorted(maps.Keys(document.Components.Schemas)) {
		object := document.Components.Schemas[name]
		p.Heading(3, name+" object")
		p.Paragraph(object.meaning(""))
		p.Table([]string{"field", "type", "meaning"}, object.fieldRows(""))
	}
	return p
}

var parameterHead = []string{"parameter", "type", "meaning"}

// generalParameters returns the rows for paging and for conditional writes, which most sections would repeat.
func generalParameters(byTag map[string][]apiOperation) [][]string {
	var all []apiOperation
	for _, tag := range slices.Sorted(maps.Keys(byTag)) {
		all = append(all, byTag[tag]...)
	}

	names := []string{"`after`", "`per_page`", "`If-Match` (header)"}
	return slices.DeleteFunc(commonParameters(all), func(row []string) bool { return !slices.Contains(names, row[0]) })
}

func hasRow(rows [][]string, row []string) bool {
	return slices.ContainsFunc(rows, func(other []string) bool { return slices.Equal(row, other) })
}

// commonParameters returns the rows that at least three operations have. They are listed only once.
func commonParameters(operations []apiOperation) (rows [][]string) {
	uses := map[string]int{}
	for _, op := range operations {
		for _, row := range op.parameterRows() {
			key := fmt.Sprint(row)
			uses[key]++
			isListed := slices.ContainsFunc(rows, func(other []string) bool { return other[0] == row[0] })
			if uses[key] == 3 && !isListed {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

func (op apiOperation) describe(p *reference.Page, general, common [][]string) {
	title, more, _ := strings.Cut(op.Summary, ". ")
	p.Heading(3, reference.Text(title))
	p.Paragraph(reference.Code(op.method + " " + op.path))
	p.Paragraph(reference.Sentences(reference.Text(more), reference.Text(op.Description)))

	var own [][]string
	var generalNames, commonNames []string
	for _, row := range op.parameterRows() {
		switch {
		case hasRow(general, row):
			generalNames = append(generalNames, row[0])
		case hasRow(common, row):
			commonNames = append(commonNames, row[0])
		default:
			own = append(own, row)
		}
	}
	p.Table(parameterHead, own)

	var facts []string
	if len(generalNames) > 0 {
		facts = append(facts, "- [General parameters](#general-parameters): "+strings.Join(generalNames, ", "))
	}
	if len(commonNames) > 0 {
		anchor := strings.ToLower(strings.ReplaceAll(op.Tags[0], " ", "-"))
		facts = append(facts, "- [Common parameters](#"+anchor+"): "+strings.Join(commonNames, ", "))
	}
	if body := op.RequestBody; body != nil {
		facts = append(facts, "- Request: "+reference.Sentences(body.formats(), reference.Text(body.Description)))
	}
	for _, status := range slices.Sorted(maps.Keys(op.Responses)) {
		if status < "400" {
			facts = append(facts, "- "+cmp.Or(reference.Labeled("Response "+status, op.Responses[status].formats()), "Response "+status))
		}
	}
	p.Paragraph(strings.Join(facts, "\n"))
}

// parameterRows leaves out the parts of the path that have only their name.
func (op apiOperation) parameterRows() (rows [][]string) {
	for _, parameter := range op.Parameters {
		name, meaning := reference.Code(parameter.Name), parameter.Schema.meaning(parameter.Description)
		switch {
		case parameter.In == "path" && meaning == "":
			continue
		case parameter.In == "path":
			name = reference.Code("{" + parameter.Name + "}")
		case parameter.In == "header":
			name += " (header)"
		}

		kind := parameter.Schema.typeName()
		if parameter.Required && parameter.In != "path" {
			kind += ", required"
		}
		rows = append(rows, []string{name, kind, meaning})
	}
	return rows
}

// formats returns the type of a body in JSON, and its other media types.
func (b apiBody) formats() string {
	var formats []string
	for _, media := range slices.Sorted(maps.Keys(b.Content)) {
		if media == "application/json" {
			formats = append(formats, b.Content[media].Schema.typeName())
		} else {
			formats = append(formats, reference.Code(media))
		}
	}
	return strings.Join(formats, ", ")
}

// fieldRows returns a table row for each field of an object, including the fields of unnamed objects inside it.
func (s apiSchema) fieldRows(prefix string) (rows [][]string) {
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		field := s.Properties[name]
		kind := field.typeName()
		if slices.Contains(s.Required, name) {
			kind += ", required"
		}
		rows = append(rows, []string{reference.Code(prefix + name), kind, field.meaning("")})
		rows = append(rows, field.fieldRows(prefix+name+".")...)
	}
	return rows
}

func (s apiSchema) typeName() string {
	var values apiSchema
	isMap := json.Unmarshal(s.AdditionalProperties, &values) == nil

	switch {
	case s.Ref != "":
		name := path.Base(s.Ref)
		return "[" + name + "](#" + strings.ToLower(name) + "-object)"
	case s.Items != nil:
		return "list of " + s.Items.typeName()
	case isMap:
		return "map of " + values.typeName()
	case s.Format == "date-time":
		return "time"
	}

	names := jsonTexts(s.Type)
	for _, choice := range slices.Concat(s.AnyOf, s.OneOf) {
		names = append(names, choice.typeName())
	}
	return cmp.Or(strings.Join(names, " or "), "any")
}

// meaning returns a description, by default the schema's, with the allowed values.
func (s apiSchema) meaning(description string) string {
	values := s.Enum
	if s.Items != nil {
		values = s.Items.Enum
	}
	return reference.Sentences(
		reference.Text(cmp.Or(description, s.Description)),
		reference.Labeled("Values", reference.Code(jsonTexts(values)...)),
		reference.Labeled("Minimum", s.Minimum.String()),
		reference.Labeled("Maximum", s.Maximum.String()),
		reference.Labeled("Default", reference.Code(jsonTexts(s.Default)...)),
	)
}

// jsonTexts returns a JSON value, or the values of a list, as text. For null, it returns no texts.
func jsonTexts(value any) (list []string) {
	switch value := value.(type) {
	case nil:
	case []any:
		for _, element := range value {
			list = append(list, jsonTexts(element)...)
		}
	default:
		list = append(list, fmt.Sprint(value))
	}
	return list
}
