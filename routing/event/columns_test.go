package event

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTextFieldsHaveOneColumnAndAreEncoded(t *testing.T) {
	e := &Event{}
	encoded := e.texts()
	columns := map[*string][]string{}
	for _, c := range Columns {
		if c.Text != nil {
			columns[c.Text(e)] = append(columns[c.Text(e)], c.Name)
		}
	}

	for field, value := range reflect.ValueOf(e).Elem().Fields() {
		text, ok := value.Addr().Interface().(*string)
		if !ok {
			continue
		}

		if !slices.Contains(encoded[:], text) {
			t.Errorf("the spool would lose %s: append it to Event.texts in encoding.go, and raise textFields", field.Name)
		}
		if len(columns[text]) != 1 && text != &e.ImportRecord {
			t.Errorf("%s has the columns %q: it needs exactly one entry in Columns whose Text returns it", field.Name, columns[text])
		}
	}
}

func TestColumnsAreWellFormed(t *testing.T) {
	exported := map[string]bool{}
	for i, c := range Columns {
		assert.Same(t, c, ColumnNamed(c.Name), "column %s: another column has its name", c.Name)
		assert.False(t, exported[c.ExportName()], "column %s: another column has its name in exports", c.Name)
		exported[c.ExportName()] = true

		assert.NotEmpty(t, c.Type, "column %s: Type", c.Name)
		assert.NotEmpty(t, c.Doc, "column %s: Doc", c.Name)

		if c.NotNull && c.Since > 0 {
			t.Errorf("column %s can't be NotNull: earlier rows have no value", c.Name)
		}
		if i > 0 && c.Since < Columns[i-1].Since {
			t.Errorf("column %s follows the newer %s: a new column goes at the end, with a new schemaVersion as Since", c.Name, Columns[i-1].Name)
		}
	}
}

// Spools and members of earlier releases have the texts in this order.
func TestEncodedColumnsKeepTheirOrder(t *testing.T) {
	released := []string{
		"type", "owner", "package_id", "package", "package_type", "pixel_id", "pixel", "domain", "path", "reference", "version", "digest",
		"platform", "arch", "client", "client_version", "client_class", "user_agent", "referer", "page",
		"country", "state", "city", "network_type", "company", "company_domain", "confidence", "origin_host", "node", "region",
		"unique_id", "network_owner", "sender", "uncounted", "network_source", "exclusion", "import_id", "imported",
	}
	e := &Event{}
	var want []*string
	for _, name := range released {
		want = append(want, ColumnNamed(name).Text(e))
	}
	want = append(want, &e.ImportRecord)

	got := e.texts()
	if !slices.Equal(got[:len(want)], want) {
		t.Error("the order of Event.texts in encoding.go has changed: a new field goes at the end")
	}
}
