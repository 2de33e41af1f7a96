package api

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"reflect"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// keepBody keeps a copy of the body while the operation reads it.
func (c *Call) keepBody(schema *huma.Schema) {
	c.schema = schema
	c.Body = struct {
		io.Reader
		io.Closer
	}{io.TeeReader(text.SkipMark(c.Body), &c.sent), c.Body}
}

// checkFields finds the fields in the request body that the operation's schema doesn't define. An update may contain such fields,
// because clients send back the object that they have read. [Call.checkExtraFields] compares them with the current object.
func (c *Call) checkFields() error {
	if c.schema == nil || json.Unmarshal(c.sent.Bytes(), &c.repeated) != nil {
		return nil
	}
	c.fields = slices.Sorted(maps.Keys(c.api.resolve(c.schema).Properties))
	for _, name := range c.fields {
		delete(c.repeated, name)
	}
	if c.op.method == http.MethodPost {
		return c.checkExtraFields(nil)
	}
	return nil
}

// volatile are fields that may differ between two answers about the same object. Most are the results
// of a domain's checks.
var volatile = []string{"_links", "updated_at", "checked_at", "next_check_at", "records", "certificate", "summary", "todo"}

// resolve returns the schema that s refers to, or s itself if it isn't a reference.
func (a *API) resolve(s *huma.Schema) *huma.Schema {
	if s.Ref != "" {
		return a.huma.OpenAPI().Components.Schemas.SchemaFromRef(s.Ref)
	}
	return s
}

// checkExtraFields rejects fields that the operation can't change, unless they have the object's current value. The parameter
// "shown" is the object as responses show it.
//
// Unknown fields are ignored and named in the header Warning, because programs also send fields of other
// services and versions. They are rejected if they may be misspelled, or if the caller asks for that with
// Prefer: handling=strict (RFC 7240, section 4.4).
func (c *Call) checkExtraFields(shown any) error {
	if len(c.repeated) == 0 {
		return nil
	}
	encoded, err := json.Marshal(shown)
	if err != nil {
		return err
	}
	var object map[string]any
	if err := json.Unmarshal(encoded, &object); err != nil {
		return err
	}
	var ignored []string
	for _, name := range slices.Sorted(maps.Keys(c.repeated)) {
		value, known := object[name]
		switch {
		case !known && !IsStrict(c.Request) && syntax.Nearest(name, c.fields) == "":
			ignored = append(ignored, name)
		case !known:
			return invalid("unknown-field", name, name+" is not a field of this request; "+syntax.DidYouMean(name, c.fields))
		case !slices.Contains(volatile, name) && !reflect.DeepEqual(value, c.repeated[name]):
			return invalid(catalog.CodeFieldNotForType, name, name+" can't be changed by this request; leave it out")
		}
	}
	WarnIgnored(c.response, "fields", ignored)
	return nil
}
