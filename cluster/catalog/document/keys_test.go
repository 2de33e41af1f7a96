package document

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// A field without a key would be missing in exports, and apply wouldn't notice that it differs.
func TestEveryFieldHasAKey(t *testing.T) {
	notInFiles := []string{
		"Organization.ID", "User.ID", "Network.ID", "Note.ID",
		"PackageDomain.ID", "PackageDomain.CreatedAt", "Route.ID", "Route.CreatedAt",
		"Package.Confirmed", "Withdrawal.At", "Withdrawal.By", "Withdrawal.UndoneAt", "Withdrawal.UndoneBy", // only people and the catalog set them
	}
	for _, object := range []any{
		new(catalog.Organization), new(catalog.User), new(catalog.Package), new(catalog.Collection), new(catalog.Pixel), new(catalog.Network),
	} {
		// fill sets each field of v, and checks that this changes the keys.
		var fill func(name string, v reflect.Value)
		fill = func(name string, v reflect.Value) {
			if v.Type() == reflect.TypeFor[catalog.Meta]() || slices.Contains(notInFiles, name) {
				return
			}
			before := keysOf(object)
			switch v.Kind() {
			case reflect.Struct:
				if v.Type() == reflect.TypeFor[time.Time]() {
					v.Set(reflect.ValueOf(now))
					break
				}
				for field, value := range v.Fields() {
					fill(v.Type().Name()+"."+field.Name, value)
				}
			case reflect.Pointer:
				v.Set(reflect.New(v.Type().Elem()))
				fill(name, v.Elem())
			case reflect.Slice:
				v.Set(reflect.MakeSlice(v.Type(), 1, 1))
				if v.Type().Elem().Kind() == reflect.Struct {
					fill(name, v.Index(0))
				}
			case reflect.Map:
				v.Set(reflect.ValueOf(map[string]string{"a": "b"}))
			case reflect.String:
				v.SetString(name)
			case reflect.Bool:
				v.SetBool(true)
			default:
				v.Set(reflect.ValueOf(1).Convert(v.Type()))
			}
			if reflect.DeepEqual(before, keysOf(object)) {
				t.Errorf("%s has no key in keysOf", name)
			}
		}
		fill("", reflect.ValueOf(object).Elem())
	}
}
