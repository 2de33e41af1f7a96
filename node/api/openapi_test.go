package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/stretchr/testify/require"
)

// checkErrorIsDocumented compares an error of /v1/ with our own document. It runs for every request of this package's tests.
func (env *testEnv) checkErrorIsDocumented(r *http.Request, got *httptest.ResponseRecorder) {
	env.tb.Helper()
	method, path, _ := strings.Cut(r.Pattern, " ")
	if got.Code < http.StatusBadRequest || !strings.HasPrefix(path, "/v1/") {
		return
	}

	doc := env.api.Document()
	item := doc.Paths[path]
	op := map[string]*huma.Operation{"GET": item.Get, "POST": item.Post, "PUT": item.Put, "PATCH": item.Patch, "DELETE": item.Delete}[method]
	mediaType := got.Header().Get("Content-Type")
	documented := cmp.Or(op.Responses[strconv.Itoa(got.Code)], op.Responses["default"]).Content[mediaType]
	if documented == nil {
		env.tb.Errorf("%s: the document has no %s for status %d", r.Pattern, mediaType, got.Code)
		return
	}

	var body any
	require.NoError(env.tb, json.Unmarshal(got.Body.Bytes(), &body))
	var result huma.ValidateResult
	huma.Validate(doc.Components.Schemas, documented.Schema, huma.NewPathBuffer(nil, 0), huma.ModeReadFromServer, body, &result)
	for _, err := range result.Errors {
		env.tb.Errorf("%s: the error with status %d differs from the document: %v", r.Pattern, got.Code, err)
	}
}
