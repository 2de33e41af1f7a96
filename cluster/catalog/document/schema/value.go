package schema

import "slices"

// value is the schema of a value. It has only the keywords that the catalog file needs.
type value struct {
	Schema      string `json:"$schema,omitempty"`
	Ref         string `json:"$ref,omitempty"`
	Title       string `json:"title,omitempty"`
	Description string `json:"description,omitempty"`

	Type      []string `json:"type,omitempty"`
	Enum      []any    `json:"enum,omitempty"`
	Pattern   string   `json:"pattern,omitempty"` // applies only to strings
	MinLength int      `json:"minLength,omitempty"`
	Items     *value   `json:"items,omitempty"`

	Required             []string            `json:"required,omitempty"`
	Properties           map[string]value    `json:"properties,omitempty"`
	PatternProperties    map[string]value    `json:"patternProperties,omitempty"`
	AdditionalProperties any                 `json:"additionalProperties,omitempty"` // false or a value
	MaxProperties        int                 `json:"maxProperties,omitempty"`
	Dependencies         map[string][]string `json:"dependencies,omitempty"`

	AnyOf []value `json:"anyOf,omitempty"`
	AllOf []value `json:"allOf,omitempty"`
	If    *value  `json:"if,omitempty"`
	Then  *value  `json:"then,omitempty"`

	Definitions map[string]value `json:"definitions,omitempty"`
}

// key is a key of a mapping in the file.
type key struct {
	name        string
	value       value
	description string
	isRequired  bool
}

func optional(name string, v value, description string) key { return key{name, v, description, false} }

func required(name string, v value, description string) key { return key{name, v, description, true} }

// These values are as loose as the getters of syntax.Mapping: any scalar is text, booleans and numbers may have quotes, and
// null is the same as a missing key.
var (
	scalar       = value{Type: []string{"string", "number", "boolean"}}
	text         = scalar.orNull()
	nonEmptyText = value{Type: scalar.Type, MinLength: 1}
	texts        = list(nonEmptyText).orNull()
	boolean      = value{Type: []string{"boolean", "string", "null"}, Pattern: "^([Tt][Rr][Uu][Ee]|[Ff][Aa][Ll][Ss][Ee])$"}
)

func (v value) orNull() value {
	v.Type = append(slices.Clone(v.Type), "null")
	return v
}

func reference(definition string) value { return value{Ref: "#/definitions/" + definition} }

func list(element value) value { return value{Type: []string{"array"}, Items: &element} }

// entries returns an optional list of mappings that have a definition.
func entries(definition string) value { return list(reference(definition)).orNull() }

// mapping returns a mapping that has only the given keys.
func mapping(groups ...[]key) value {
	v := value{Type: []string{"object"}, Properties: map[string]value{}, AdditionalProperties: false}
	for _, k := range slices.Concat(groups...) {
		k.value.Description = k.description
		v.Properties[k.name] = k.value
		if k.isRequired {
			v.Required = append(v.Required, k.name)
		}
	}
	return v
}

// mappingOf returns an optional mapping whose keys the user chooses.
func mappingOf(element value) value {
	return value{Type: []string{"object", "null"}, AdditionalProperties: element}
}

// choice returns a value that is one of some words.
func choice[T ~string](words ...T) (v value) {
	for _, word := range words {
		v.Enum = append(v.Enum, word)
	}
	return v
}

// optionalChoice is like [choice], but also accepts null and "". They aren't among the words, so that editors don't offer them.
func optionalChoice[T ~string](words ...T) value {
	empty := value{Type: []string{"string", "null"}, Pattern: "^$"}
	return value{AnyOf: []value{choice(words...), empty}}
}

// requireOneOf returns the alternatives of a mapping that needs at least one of some keys.
func requireOneOf(names ...string) (alternatives []value) {
	for _, name := range names {
		alternatives = append(alternatives, value{Required: []string{name}})
	}
	return alternatives
}
