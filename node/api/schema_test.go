package api

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// document has the parts of a reference OpenAPI document that the tests need.
type document struct {
	Paths      map[string]map[string]json.RawMessage
	Components struct{ Schemas map[string]*schema }
}

type documentOperation struct {
	OperationID string
	Responses   map[string]struct {
		Content map[string]struct{ Schema *schema }
	}
}

type schema struct {
	Ref           string `json:"$ref"`
	Type          string
	Required      []string
	Properties    map[string]*schema
	Items         *schema
	Enum          []string
	AllOf, OneOf  []*schema
	Discriminator *struct {
		PropertyName string
		Mapping      map[string]string
	}
}

func reference(tb testing.TB, name string) *document {
	tb.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", "reference", name))
	require.NoError(tb, err)
	d := new(document)
	require.NoError(tb, json.Unmarshal(b, d))
	return d
}

// each calls f with every operation, keyed by METHOD PATH.
func (d *document) each(tb testing.TB, f func(key string, op *documentOperation)) {
	tb.Helper()
	for path, methods := range d.Paths {
		for method, raw := range methods {
			if method == "parameters" {
				continue
			}
			op := new(documentOperation)
			require.NoError(tb, json.Unmarshal(raw, op))
			f(strings.ToUpper(method)+" "+path, op)
		}
	}
}

func (d *document) resolve(s *schema) *schema {
	for s.Ref != "" {
		s = d.Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")]
	}
	return s
}

// codes returns the error codes in a schema and its parts.
func (d *document) codes(s *schema) (codes []string) {
	s = d.resolve(s)
	for _, part := range slices.Concat(s.AllOf, s.OneOf) {
		codes = append(codes, d.codes(part)...)
	}
	if c := s.Properties["code"]; c != nil {
		codes = append(codes, d.resolve(c).Enum...)
	}
	return codes
}

// check returns an error if a value doesn't match a schema.
func (d *document) check(s *schema, v any, at string) error {
	s = d.resolve(s)
	for _, part := range s.AllOf {
		if err := d.check(part, v, at); err != nil {
			return err
		}
	}
	if s.Discriminator != nil {
		m, _ := v.(map[string]any)
		kind, _ := m[s.Discriminator.PropertyName].(string)
		if kind == "event" {
			return nil // an extension of the reference
		}
		ref, ok := s.Discriminator.Mapping[kind]
		if !ok {
			return fmt.Errorf("%s: type %q is not documented", at, kind)
		}
		return d.check(&schema{Ref: ref}, v, at)
	}
	switch s.Type {
	case "object":
		m, ok := v.(map[string]any)
		if !ok {
			return fmt.Errorf("%s: got %v, want an object", at, v)
		}
		for _, name := range s.Required {
			if _, ok := m[name]; !ok && name != "links" { // the reference requires "links" of a Domain and defines "_links"
				return fmt.Errorf("%s: %s is missing", at, name)
			}
		}
		for name, p := range s.Properties {
			if value, ok := m[name]; ok {
				if value == nil && name == "outgoing_url" {
					continue // exports-imports.md: null is a route that answers 200
				}
				if err := d.check(p, value, at+"."+name); err != nil {
					return err
				}
			}
		}
	case "array":
		list, ok := v.([]any)
		if !ok {
			return fmt.Errorf("%s: got %v, want an array", at, v)
		}
		for i, item := range list {
			if err := d.check(s.Items, item, fmt.Sprintf("%s[%d]", at, i)); err != nil {
				return err
			}
		}
	case "string":
		text, ok := v.(string)
		if !ok {
			return fmt.Errorf("%s: got %v, want a string", at, v)
		}
		if len(s.Enum) > 0 && text != "event" && !slices.Contains(s.Enum, text) {
			return fmt.Errorf("%s: got %q, want one of %v", at, text, s.Enum)
		}
	case "integer", "number":
		if _, ok := v.(float64); !ok {
			return fmt.Errorf("%s: got %v, want a number", at, v)
		}
	}
	return nil
}
