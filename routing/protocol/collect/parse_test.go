package collect

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
		"time in words":                  {body: `{"$time":"yesterday"}`, at: 9, bad: "$time is neither an ISO 8601 time nor Unix time: write it as 2026-11-30 09:05:00+01:00"},
		"time too old":                   {body: `{"$time":"2026-11-17T11:59:59Z"}`, at: 9, bad: "$time is more than 168h0m0s ago; older events can be imported"},
		"implausible year":               {body: `{"$time":"0026-11-17T11:59:59Z"}`, at: 9, bad: "$time is in the year 26; correct it"},
		"time in the future":             {body: `{"$time": 1795522201}`, at: 10, bad: "$time is more than 10m0s in the future"},
		"too many headers":               {body: `{"$headers":{` + strings.Repeat(`"A":"1",`, 65) + `"B":"2"}}`, at: 525, bad: "more than 64 headers"},
		"too many in lists":              {body: `{"$headers":{"A":[` + strings.Repeat(`"1",`, 65) + `"2"]}}`, at: 13, bad: "more than 64 headers"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			objects, fault := Parse([]byte(tt.body), nil, DefaultLimits(), now)
			assert.Equal(t, tt.want, flat(objects), "parsed objects")
			if tt.bad == "" {
				assert.Nil(t, fault, "fault")
				return
			}

			require.NotNil(t, fault, "want the fault %q", tt.bad)
			assert.Equal(t, tt.bad, fault.Reason, "reason of the fault")
			assert.Equal(t, tt.at, fault.At, "offset of the fault")
			assert.Equal(t, len(objects), fault.Object, "index of the faulty object")

			overLimit := strings.HasPrefix(tt.bad, "more than") || strings.HasPrefix(tt.bad, "a name is") || strings.Contains(tt.bad, "deeper")
			assert.Equal(t, overLimit, fault.Status == http.StatusRequestEntityTooLarge, "whether the status is 413; got %d", fault.Status)
		})
	}
}

func TestInvalidObjectsDontAffectOthers(t *testing.T) {
	for _, body := range []string{
		`[{"a":1},{"$time":"yesterday","b":{"c":"}"}},{"a":3},{"$type":{}}]`,
		`{"a":1} {"$time":"yesterday","b":{"c":"}"}} {"a":3} {"$type":{}}`,
	} {
		objects, fault := Parse([]byte(body), nil, DefaultLimits(), now)
		assert.Equal(t, "a=1 | a=3", flat(objects), "%s: valid objects", body)
		require.NotNil(t, fault, "%s: fault", body)
		assert.Equal(t, 1, fault.Object, "%s: index of the first faulty object", body)
		assert.Regexp(t, `^\$time`, fault.Reason, "%s: reason of the fault", body)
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
	require.Nil(t, fault, "fault")
	o := objects[0]
	assert.Equal(t, "1.10", o.Version, "Version")
	assert.Equal(t, "install", o.Type, "Type")
	assert.Equal(t, "203.0.113.9", o.RemoteAddress.String(), "RemoteAddress")
	assert.Equal(t, "curl/8.5", o.UserAgent, "UserAgent")
	assert.Equal(t, "dl.acme.com", o.Domain, "Domain")
	assert.Equal(t, "https://acme.com/", o.Referrer, "Referrer")
	assert.Equal(t, "u-1", o.UniqueID, "UniqueID")

	want := time.Date(2026, 11, 24, 10, 0, 0, 0, time.UTC)
	assert.WithinDuration(t, want, o.Time, 0, "Time")
	assert.Same(t, time.UTC, o.Time.Location(), "time zone")

	assert.Len(t, o.Headers["X-A"], 2, "values of the header X-A")
	assert.Equal(t, "0", o.Headers.Get("Dnt"), "Dnt")
	assert.Equal(t, "3", o.Headers.Get("X-B"), "X-B")

	assert.Equal(t, []event.Variable{{Name: "plan", Value: "pro"}}, o.Variables, "Variables")

	nulls := objects[1]
	assert.Empty(t, nulls.Version, "null $version")
	assert.Zero(t, nulls.RemoteAddress, "null $remote_address")
	assert.True(t, nulls.Time.IsZero(), "null $time became %v", nulls.Time)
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
		assert.Len(t, objects, want, "%s: objects", body)
		require.NotNil(t, fault, "%s: fault", body)
		assert.Equal(t, cut.Reason, fault.Reason, "%s: reason of the fault", body)
		assert.Equal(t, 413, fault.Status, "%s: status of the fault", body)
		assert.Equal(t, int64(len(body)), fault.At, "%s: offset of the fault", body)
	}

	// A fault before the truncation is reported instead.
	_, fault := Parse([]byte(`{"a":x} {"a":1}`), cut, DefaultLimits(), now)
	require.NotNil(t, fault, "fault before the truncation")
	assert.Equal(t, 400, fault.Status, "status of a fault before the truncation")
	assert.EqualValues(t, 5, fault.At, "offset of a fault before the truncation")
}

func TestLongValuesAreTruncated(t *testing.T) {
	objects, fault := Parse([]byte(`{"a":"`+strings.Repeat("é", variables.MaxValue)+`"}`), nil, DefaultLimits(), now)
	require.Nil(t, fault, "fault")
	assert.Len(t, objects[0].Variables[0].Value, variables.MaxValue, "truncated value")
}

func TestHeadersAsListOfNamesAndValues(t *testing.T) {
	objects, fault := Parse([]byte(`{"$headers":[{"name":"Accept-Language","value":"de"},{"value":"1","name":"dnt"},{"name":"","value":"x"},{}]}`), nil, DefaultLimits(), now)
	require.Nil(t, fault, "fault")
	h := objects[0].Headers
	require.Len(t, h, 2, "headers")
	assert.Equal(t, "de", h.Get("Accept-Language"), "Accept-Language")
	assert.Equal(t, "1", h.Get("Dnt"), "Dnt")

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
	require.Nil(t, fault, "fault")
	require.Len(t, objects, 2, "objects")

	for i, want := range []string{"ip=x", "$channel=beta"} {
		o := objects[i]
		assert.Equal(t, "203.0.113.9", o.RemoteAddress.String(), "object %d: RemoteAddress", i)
		assert.Equal(t, "curl/8.5", o.UserAgent, "object %d: UserAgent", i)
		assert.Equal(t, "https://acme.org/", o.Referrer, "object %d: Referrer", i)
		assert.Equal(t, want, flat(objects[i:i+1]), "object %d: variables", i)
	}
	for name := range strings.FieldsSeq("$client_ip $Client-Address $IP") { // as variables, they would be stored
		objects, _ := Parse([]byte(`{"`+name+`":"203.0.113.9","$uniqueId":"u"}`), nil, DefaultLimits(), now)
		o := objects[0]
		assert.Equal(t, "203.0.113.9", o.RemoteAddress.String(), "%s: RemoteAddress", name)
		assert.Equal(t, "u", o.UniqueID, "%s: UniqueID", name)
		assert.Nil(t, o.Variables, "%s: Variables", name)
	}
}
