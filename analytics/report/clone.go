package report

import "reflect"

// Clone returns a deep copy of a report's result. A cache gives each caller such a copy, because callers sort and change results.
func Clone(result any) any {
	if result == nil {
		return nil
	}
	return cloneValue(reflect.ValueOf(result)).Interface()
}

// cloneValue returns an addressable deep copy of v.
func cloneValue(v reflect.Value) reflect.Value {
	out := reflect.New(v.Type()).Elem()
	out.Set(v)
	unshare(out)
	return out
}

// unshare replaces all that v refers to with copies. It leaves unexported fields alone, such as the zone of a time.
func unshare(v reflect.Value) {
	if !v.CanSet() || v.IsZero() {
		return
	}

	switch v.Kind() {
	case reflect.Pointer:
		v.Set(cloneValue(v.Elem()).Addr())
	case reflect.Slice:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			unshare(v.Index(i))
		}
	case reflect.Map:
		copied := reflect.MakeMapWithSize(v.Type(), v.Len())
		for key, value := range v.Seq2() {
			copied.SetMapIndex(key, cloneValue(value))
		}
		v.Set(copied)
	case reflect.Struct:
		for i := range v.NumField() {
			unshare(v.Field(i))
		}
	default: // refers to nothing
	}
}
