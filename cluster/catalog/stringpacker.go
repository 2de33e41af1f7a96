package catalog

import "reflect"

// stringPacker reduces the memory of a large catalog. Fields with the tag memory:"shared" have few
// different values, so all objects with the same value get the same string. The other strings of an
// object share one allocation.
type stringPacker struct {
	shared map[string]string
	fields map[reflect.Type][]packedField // cached, because reading tags is slow

	// The strings of the current object that are not shared, and their fields.
	text []byte
	own  []reflect.Value
}

// packedField is an exported field of a struct.
type packedField struct {
	index  int
	shared bool
}

func newStringPacker() *stringPacker {
	return &stringPacker{shared: make(map[string]string), fields: make(map[reflect.Type][]packedField)}
}

// pack replaces the strings of an object by equal ones.
func (p *stringPacker) pack(obj object) {
	p.text = p.text[:0]
	p.own = p.own[:0]
	p.visit(reflect.ValueOf(obj), false)

	text := string(p.text)
	for _, field := range p.own {
		n := field.Len()
		field.SetString(text[:n])
		text = text[n:]
	}
}

func (p *stringPacker) visit(v reflect.Value, shared bool) {
	switch v.Kind() {
	case reflect.String:
		p.visitString(v, shared)
	case reflect.Pointer:
		p.visit(v.Elem(), shared)
	case reflect.Slice:
		for i := range v.Len() {
			p.visit(v.Index(i), shared)
		}
	case reflect.Struct:
		for _, f := range p.fieldsOf(v.Type()) {
			p.visit(v.Field(f.index), f.shared)
		}
	}
}

func (p *stringPacker) visitString(v reflect.Value, shared bool) {
	s := v.String()
	if s == "" {
		return
	}

	if !shared {
		p.text = append(p.text, s...)
		p.own = append(p.own, v)
		return
	}

	if first, ok := p.shared[s]; ok {
		v.SetString(first)
	} else {
		p.shared[s] = s
	}
}

func (p *stringPacker) fieldsOf(t reflect.Type) []packedField {
	if fields, ok := p.fields[t]; ok {
		return fields
	}

	var fields []packedField
	for i := range t.NumField() {
		if f := t.Field(i); f.IsExported() {
			fields = append(fields, packedField{index: i, shared: f.Tag.Get("memory") == "shared"})
		}
	}
	p.fields[t] = fields
	return fields
}
