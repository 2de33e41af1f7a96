package collect

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

var now = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// flat returns the variables of objects in the form that the test cases use.
func flat(objects []Object) string {
	var b strings.Builder
	for i, o := range objects {
		if i > 0 {
			b.WriteString(" | ")
		}
		for j, v := range o.Variables {
			if j > 0 {
				b.WriteString(" ")
			}
			fmt.Fprintf(&b, "%s=%s", v.Name, v.Value)
		}
	}
	return b.String()
}

func TestParse(t *testing.T) {
	tests := map[string]struct {
		body string
		want string
		at   int64  // of the fault
		bad  string // reason of the fault; empty: none
	}{
		"one object":                                       {body: `{"a":"x","b":1}`, want: "a=x b=1"},
		"no object":                                        {body: " \r\n\t", want: ""},
		"an empty object":                                  {body: `{}`, want: ""},
		"concatenated objects":                             {body: `{"a":1}{"a":2}{"a":3}`, want: "a=1 | a=2 | a=3"},
		"objects on lines":                                 {body: "{\"a\":1}\n{\"a\":2}\r\n\n", want: "a=1 | a=2"},
		"objects in an array":                              {body: `[ {"a":1} , {"a":2} ]`, want: "a=1 | a=2"},
		"an empty array":                                   {body: `[]`, want: ""},
		"arrays and objects together":                      {body: `[{"a":1}]{"a":2}[{"a":3}]`, want: "a=1 | a=2 | a=3"},
		"a byte order mark":                                {body: "\uFEFF{\"a\":1}", want: "a=1"},
		"nested objects are flattened":                     {body: `{"a":{"b":{"c":1},"d":2},"e":3}`, want: "a.b.c=1 a.d=2 e=3"},
		"arrays are flattened by index":                    {body: `{"a":[1,{"b":2},[3,4]]}`, want: "a.0=1 a.1.b=2 a.2.0=3 a.2.1=4"},
		"empty containers are kept":                        {body: `{"a":{},"b":[]}`, want: "a={} b=[]"},
		"numbers keep their text":                          {body: `{"a":1.10,"b":-0,"c":12345678901234567890,"d":1E+2,"e":0.0}`, want: "a=1.10 b=-0 c=12345678901234567890 d=1E+2 e=0.0"},
		"booleans and null":                                {body: `{"a":true,"b":false,"c":null}`, want: "a=true b=false"},
		"a negative exponent":                              {body: `{"a":9e-9}`, want: "a=9e-9"},
		"a value without a name":                           {body: `{"":1,"a":2}`, want: "a=2"},
		"the longest name":                                 {body: `{"n":{"` + strings.Repeat("n", 126) + `":1}}`, want: "n." + strings.Repeat("n", 126) + "=1"},
		"the longest type, the oldest and the latest time": {body: `{"$type":"` + strings.Repeat("t", 64) + `","$time":"2026-11-17T12:00:00Z"}{"$time":"2026-11-24T12:10:00Z"}`, want: " | "},
		"the size limit is for each object":                {body: strings.Repeat(`{"a":"`+strings.Repeat("x", 2000)+`"}`, 9), want: strings.Repeat(" | a="+strings.Repeat("x", 2000), 9)[3:]},
		"truncated number":                                 {body: `{"a":1`, at: 6, bad: "expected a comma or the end of the object"},
		"truncated exponent":                               {body: `{"a":1e`, at: 7, bad: "expected a digit in the exponent"},
		"truncated literal":                                {body: `{"a":tr`, at: 7, bad: "expected true"},
		"truncated name":                                   {body: `{"a`, at: 3, bad: "the body ends inside a string"},
		"a list of headers with a string":                  {body: `{"$headers":["a"]}`, at: 13, bad: "expected an object with name and value in $headers"},
		"time is an object":                                {body: `{"$time":{}}`, at: 9, bad: "expected a value"},
		"escapes":                                          {body: `{"a":"\"\\\/\b\f\n\r\t\u00e9\ud83d\ude00"}`, want: "a=\"\\/\b\f\n\r\té😀"},
		"lone surrogates are replaced":                     {body: `{"a":"\ud83dx","b":"\ude00","c":"\ud83d\u0041"}`, want: "a=\uFFFDx b=\uFFFD c=\uFFFDA"},
		"an unknown $ name is a value":                     {body: `{"$plan":"pro"}`, want: "$plan=pro"},
		"special names inside are plain":                   {body: `{"a":{"$version":"1"}}`, want: "a.$version=1"},

		"truncated object":                   {body: `{"a":1}{"a":`, want: "a=1", at: 12, bad: "expected a value"},
		"objects after a fault are not read": {body: `{"a":1} x {"a":2}`, want: "a=1", at: 8, bad: "expected a JSON object, or an array of objects"},
		"fault in an array":                  {body: `[{"a":1},{"a":2},3]`, want: "a=1 | a=2", at: 17, bad: "expected an object in the array"},
		"unclosed array":                     {body: `[{"a":1}`, want: "a=1", at: 8, bad: "expected a comma or the end of the array"},
		"a trailing comma in an array":       {body: `[{"a":1},]`, want: "a=1", at: 9, bad: "expected an object in the array"},
		"a trailing comma in an object":      {body: `{"a":1,}`, at: 7, bad: "expected a property's name in quotes"},
		"a scalar":                           {body: `"a"`, at: 0, bad: "expected a JSON object, or an array of objects"},
		"form fields":                        {body: `a=1&b=2`, at: 0, bad: "expected a JSON object, or an array of objects"},
		"a name without quotes":              {body: `{a:1}`, at: 1, bad: "expected a property's name in quotes"},
		"no colon":                           {body: `{"a" 1}`, at: 5, bad: "expected a colon after a property's name"},
		"no comma":                           {body: `{"a":1 "b":2}`, at: 7, bad: "expected a comma or the end of the object"},
		"a leading zero":                     {body: `{"a":01}`, at: 6, bad: "expected a comma or the end of the object"},
		"a lone minus":                       {body: `{"a":-}`, at: 6, bad: "expected a digit"},
		"a bare decimal point":               {body: `{"a":1.}`, at: 7, bad: "expected a digit after the decimal point"},
		"an empty exponent":                  {body: `{"a":1e}`, at: 7, bad: "expected a digit in the exponent"},
		"NaN":                                {body: `{"a":NaN}`, at: 5, bad: "expected a value"},
		"misspelled literal":                 {body: `{"a":trux}`, at: 8, bad: "expected true"},
		"an unknown escape":                  {body: `{"a":"\x"}`, at: 6, bad: "invalid escape sequence in a string"},
		"a short unicode escape":             {body: `{"a":"\u12"}`, at: 6, bad: "expected four hexadecimal digits in an escape"},
		"unclosed string":                    {body: `{"a":"x`, at: 7, bad: "the body ends inside a string"},
		"a string that ends in a backslash":  {body: `{"a":"\`, at: 7, bad: "the body ends inside a string"},
		"not UTF-8":                          {body: "{\"a\":\"x\xff\"}", at: 7, bad: "this character can't be decoded; send UTF-8"},
		"truncated character":                {body: "{\"a\":\"x\xe6\xbc", at: 9, bad: "the body ends inside a string"},
		"a control character":                {body: "{\"a\":\"\n\"}", at: 6, bad: "control characters in a string must be escaped"},
		"a nested object without a name":     {body: `{"":{"a":1}}`, at: 1, bad: "a nested object must have a name"},

		"deep nesting":                   {body: strings.Repeat(`{"a":`, 17) + "1", at: 80, bad: "objects are nested deeper than 16 levels"},
		"deep arrays":                    {body: `{"a":` + strings.Repeat(`[`, 50), at: 20, bad: "objects are nested deeper than 16 levels"},
		"a long name":                    {body: `{"` + strings.Repeat("n", 129) + `":1}`, at: 1, bad: "a name is longer than 128 bytes, including the names of its parent objects"},
		"a long path":                    {body: `{"` + strings.Repeat("n", 100) + `":{"` + strings.Repeat("n", 28) + `":1}}`, at: 105, bad: "a name is longer than 128 bytes, including the names of its parent objects"},
		"too many values":                {body: `{` + strings.Repeat(`"a":1,`, 128) + `"b":2}`, at: 769, bad: "more than 128 values in one object"},
		"values too large in total":      {body: `{` + strings.Repeat(`"a":"`+strings.Repeat("x", 2000)+`",`, 9) + `"b":2}`, at: 1 + 8*2007, bad: "more than 16384 bytes of names and values in one object"},
		"too many objects":               {body: strings.Repeat(`{}`, 1001), want: strings.Repeat(" | ", 999), at: 2000, bad: "more than 1000 objects in one body"},
		"a type too long":                {body: `{"$type":"` + strings.Repeat("t", 65) + `"}`, at: 9, bad: "the value of this property is longer than 64 bytes"},
		"an id too long":                 {body: `{"$unique_id":"` + strings.Repeat("t", 257) + `"}`, at: 14, bad: "the value of this property is longer than 256 bytes"},
		"type is an object":              {body: `{"$type":{}}`, at: 9, bad: "expected a value"},
		"invalid address":                {body: `{"$remote_address":"152.241.796.177"}`, at: 19, bad: "$remote_address is not an IP address"},
		"a header with a third property": {body: `{"$headers":[{"name":"a","x":1}]}`, at: 25, bad: "a header can only have the properties name and value"},
		"headers are a string":           {body: `{"$headers":"a"}`, at: 12, bad: "$headers must be an object or an array"},
		"time in words":                  {body: `{"$time":"yesterday"}`, at: 9, bad: "$time is neither an ISO 8601 time nor Unix time"},
		"time too old":                   {body: `{"$time":"2026-11-17T11:59:59Z"}`, at: 9, bad: "$time is more than 168h0m0s ago; older events can be imported"},
		"implausible year":               {body: `{"$time":"0026-11-17T11:59:59Z"}`, at: 9, bad: "$time is in the year 26; correct it"},
		"time in the future":             {body: `{"$time": 1795522201}`, at: 10, bad: "$time is more than 10m0s in the future"},
		"too many headers":               {body: `{"$headers":{` + strings.Repeat(`"A":"1",`, 65) + `"B":"2"}}`, at: 525, bad: "more than 64 headers"},
		"too many in lists":              {body: `{"$headers":{"A":[` + strings.Repeat(`"1",`, 65) + `"2"]}}`, at: 13, bad: "more than 64 headers"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			objects, fault := Parse([]byte(tt.body), nil, DefaultLimits(), now)
			if got := flat(objects); got != tt.want {
				t.Errorf("got %s\nwant %s", got, tt.want)
			}
			switch {
			case fault == nil && tt.bad != "":
				t.Errorf("got no fault, want %q", tt.bad)
			case fault == nil:
			case fault.Reason != tt.bad || fault.At != tt.at:
				t.Errorf("got fault %q at %d, want %q at %d", fault.Reason, fault.At, tt.bad, tt.at)
			case (fault.Status == http.StatusRequestEntityTooLarge) != (strings.HasPrefix(tt.bad, "more than") || strings.HasPrefix(tt.bad, "a name is") || strings.Contains(tt.bad, "deeper")):
				t.Errorf("got status %d for %q", fault.Status, tt.bad)
			case fault.Object != len(objects):
				t.Errorf("got fault in object %d, want %d", fault.Object, len(objects))
			}
		})
	}
}

func TestInvalidObjectsDontAffectOthers(t *testing.T) {
	for _, body := range []string{
		`[{"a":1},{"$time":"yesterday","b":{"c":"}"}},{"a":3},{"$type":{}}]`,
		`{"a":1} {"$time":"yesterday","b":{"c":"}"}} {"a":3} {"$type":{}}`,
	} {
		objects, fault := Parse([]byte(body), nil, DefaultLimits(), now)
		if got := flat(objects); got != "a=1 | a=3" {
			t.Errorf("%s: got %s", body, got)
		}
		if fault == nil || fault.Object != 1 || !strings.HasPrefix(fault.Reason, "$time") {
			t.Errorf("%s: got fault %+v, want that of the second object", body, fault)
		}
	}
	limits := DefaultLimits()
	limits.Objects = 2
	if objects, _ := Parse([]byte(`{"$type":{}}{"a":1}{"a":2}`), nil, limits, now); flat(objects) != "a=1" {
		t.Errorf("got %s, want that invalid objects count towards the limit", flat(objects))
	}
}

func TestParseSpecialProperties(t *testing.T) {
	objects, fault := Parse([]byte(`{"$version":1.10,"$type":"install","$remote_address":"[::ffff:203.0.113.9]:80",
		"$user_agent":"curl/8.5","$domain":"dl.acme.com","$referrer":"https://acme.com/","$time":"2026-11-24T11:00:00+01:00",
		"$unique_id":"u-1","$headers":{"dnt":"0","X-A":["1","2"],"x-b":3},"plan":"pro"}
		{"$version":null,"$remote_address":null,"$headers":null,"$time":null,"$headers":{}}`), nil, DefaultLimits(), now)
	if fault != nil {
		t.Fatal(fault)
	}
	o := objects[0]
	if o.Version != "1.10" || o.Type != "install" || o.RemoteAddress.String() != "203.0.113.9" || o.UserAgent != "curl/8.5" ||
		o.Domain != "dl.acme.com" || o.Referrer != "https://acme.com/" || o.UniqueID != "u-1" {
		t.Errorf("got %+v", o)
	}
	if want := time.Date(2026, 11, 24, 10, 0, 0, 0, time.UTC); !o.Time.Equal(want) || o.Time.Location() != time.UTC {
		t.Errorf("got time %v, want %v", o.Time, want)
	}
	if got := o.Headers["X-A"]; len(got) != 2 || o.Headers.Get("Dnt") != "0" || o.Headers.Get("X-B") != "3" {
		t.Errorf("got headers %v", o.Headers)
	}
	if len(o.Variables) != 1 || o.Variables[0] != (event.Variable{Name: "plan", Value: "pro"}) {
		t.Errorf("got variables %v, want only plan", o.Variables)
	}
	if e := objects[1]; e.Version != "" || e.RemoteAddress.IsValid() || !e.Time.IsZero() {
		t.Errorf("null properties: got %+v, want none set", e)
	}
}

func TestTruncatedBodyKeepsCompleteObjects(t *testing.T) {
	cut := &Fault{Status: http.StatusRequestEntityTooLarge, Reason: "the body is larger than 20 bytes"}
	for body, want := range map[string]int{
		`{"a":1}{"a":2}{"a":`: 2, // inside a value
		`{"a":1}{"a":2}`:      2, // between objects
		`[{"a":1},{"a":"xy`:   1, // inside a string of an array
		``:                    0,
	} {
		objects, fault := Parse([]byte(body), cut, DefaultLimits(), now)
		if len(objects) != want || fault == nil || fault.Reason != cut.Reason || fault.Status != 413 || fault.At != int64(len(body)) {
			t.Errorf("%s: got %d objects and fault %+v", body, len(objects), fault)
		}
	}
	// A fault before the truncation is reported instead.
	if _, fault := Parse([]byte(`{"a":x} {"a":1}`), cut, DefaultLimits(), now); fault == nil || fault.Status != 400 || fault.At != 5 {
		t.Errorf("got fault %+v, want status 400 at 5", fault)
	}
}

func TestLongValuesAreTruncated(t *testing.T) {
	objects, fault := Parse([]byte(`{"a":"`+strings.Repeat("é", variables.MaxValue)+`"}`), nil, DefaultLimits(), now)
	if fault != nil || len(objects[0].Variables[0].Value) != variables.MaxValue {
		t.Errorf("got fault %v and a value of %d bytes, want %d", fault, len(objects[0].Variables[0].Value), variables.MaxValue)
	}
}

func TestHeadersAsListOfNamesAndValues(t *testing.T) {
	objects, fault := Parse([]byte(`{"$headers":[{"name":"Accept-Language","value":"de"},{"value":"1","name":"dnt"},{"name":"","value":"x"},{}]}`), nil, DefaultLimits(), now)
	if fault != nil {
		t.Fatal(fault)
	}
	if h := objects[0].Headers; len(h) != 2 || h.Get("Accept-Language") != "de" || h.Get("Dnt") != "1" {
		t.Errorf("got headers %v", h)
	}
	limits, two := DefaultLimits(), []byte(`{"$headers":[{"name":"a","value":"1"},{"name":"b","value":"2"}]}`)
	for limits.Headers = range 3 {
		if _, fault := Parse(two, nil, limits, now); (fault == nil) != (limits.Headers == 2) {
			t.Errorf("two headers at a limit of %d: got fault %v", limits.Headers, fault)
		}
	}
}

func TestPropertiesWithTheNamesOfServers(t *testing.T) {
	objects, fault := Parse([]byte(`{"$remote_addr":"203.0.113.9","$http_user_agent":"curl/8.5","$http_referer":"https://acme.org/","ip":"x"}
		{"$remoteAddress":"203.0.113.9","$userAgent":"curl/8.5","$referer":"https://acme.org/","$ip":"none","$channel":"beta"}`), nil, DefaultLimits(), now)
	if fault != nil || len(objects) != 2 {
		t.Fatalf("got %d objects, fault %v", len(objects), fault)
	}
	for i, want := range []string{"ip=x", "$channel=beta"} {
		o := objects[i]
		if o.RemoteAddress.String() != "203.0.113.9" || o.UserAgent != "curl/8.5" || o.Referrer != "https://acme.org/" || flat(objects[i:i+1]) != want {
			t.Errorf("object %d: got %+v", i, o)
		}
	}
	for name := range strings.FieldsSeq("$client_ip $Client-Address $IP") { // as variables, they would be stored
		objects, _ := Parse([]byte(`{"`+name+`":"203.0.113.9","$uniqueId":"u"}`), nil, DefaultLimits(), now)
		if o := objects[0]; o.RemoteAddress.String() != "203.0.113.9" || o.UniqueID != "u" || o.Variables != nil {
			t.Errorf("%s: got %+v", name, o)
		}
	}
}
