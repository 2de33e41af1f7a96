package collect

import (
	"bytes"
	"encoding/json"
	"mime"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/items"
	"github.com/tallygate/tallygate/routing/table/template"
)

// firstField matches the beginning of a URL-encoded form. Content-Type alone isn't enough to recognize a form, because curl and
// many libraries send JSON with a form's content type.
var firstField = regexp.MustCompile(`^[^\s"'{\[<=&\x{FEFF}][^\s"{=&]*=`)

// Objects is like [Parse], but also accepts a body that is a URL-encoded form. A form becomes one object.
func (b *Body) Objects(h http.Header, limits Limits, now time.Time) ([]Object, *Fault) {
	if !firstField.Match(b.Bytes) || !declaresForm(h) {
		return Parse(b.Bytes, b.Partial, limits, now)
	}
	if b.Partial != nil { // the form's last value may be truncated
		return nil, b.Partial
	}

	objects, fault := Parse(formAsJSON(b.Bytes), nil, limits, now)
	if fault != nil {
		fault.At = 0 // the offset refers to the generated JSON, not to the client's form
	}
	return objects, fault
}

func declaresForm(h http.Header) bool {
	mediaType, _, _ := mime.ParseMediaType(h.Get("Content-Type"))
	return mediaType == "application/x-www-form-urlencoded"
}

// formAsJSON returns an object with the fields of a form, which are decoded like a query.
func formAsJSON(form []byte) []byte {
	var fields template.Subject
	fields.Reset("", string(bytes.TrimRight(form, "\r\n")))

	var members [][]byte
	repeats := items.Repeats{}
	fields.Params(func(name, value string) {
		hasRoom := true
		if isProperty := strings.HasPrefix(name, "$"); !isProperty {
			name, hasRoom = repeats.Name(name)
		}

		if hasRoom {
			member, _ := json.Marshal(map[string]string{name: value}) // strings can't fail
			members = append(members, member[1:len(member)-1])
		}
	})
	return []byte("{" + string(bytes.Join(members, []byte(","))) + "}")
}
