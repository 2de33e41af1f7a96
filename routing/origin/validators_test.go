package origin

import (
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestValidatorsMakeRequestsConditional(t *testing.T) {
	for etag, want := range map[string]http.Header{
		"a":                       {"Accept-Encoding": {"gzip"}, "If-None-Match": {"a"}, "If-Modified-Since": {"b"}},
		strings.Repeat("a", 1024): {"Accept-Encoding": {"gzip"}},
	} {
		if got := ValidatorsOf(&http.Response{Header: http.Header{"Etag": {etag}, "Last-Modified": {"b"}}}).Header(); !reflect.DeepEqual(got, want) {
			t.Errorf("request headers made from the response's validators: got %v, want %v", got, want)
		}
	}
}

func TestADateFromTheSecondOfTheResponseValidatesNothing(t *testing.T) {
	const modified = "Mon, 04 Jan 2027 10:00:00 GMT"
	for sent, want := range map[string]string{modified: "", "Mon, 04 Jan 2027 10:00:01 GMT": modified} {
		resp := &http.Response{Header: http.Header{"Last-Modified": {modified}, "Date": {sent}}}
		assert.Equal(t, want, ValidatorsOf(resp).Header().Get("If-Modified-Since"), "condition after a response of %s", sent)
	}
}
