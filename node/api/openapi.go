package api

import (
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/routing/address"
)

// mountDocument serves the OpenAPI document in JSON and YAML.
func (a *API) mountDocument() {
	a.mux.Handle("GET /openapi.json", a.documentHandler("application/openapi+json", (*huma.OpenAPI).MarshalJSON))
	a.mux.Handle("GET /openapi.yaml", a.documentHandler("application/openapi+yaml", (*huma.OpenAPI).YAML))
}

// documentHandler serves the OpenAPI document in one format. The server URL in the document is the path prefix under which the
// request reached the API.
func (a *API) documentHandler(mediaType string, encode func(*huma.OpenAPI) ([]byte, error)) http.HandlerFunc {
	below := func(path string) func() ([]byte, error) {
		return sync.OnceValues(func() ([]byte, error) {
			doc := *a.huma.OpenAPI()
			if path != "" { // without a server, clients use the root
				doc.Servers = []*huma.Server{{URL: path}}
			}
			return encode(&doc)
		})
	}

	atAddress, onListener := below(address.AdminPath), below("")
	if u, err := url.Parse(a.opts.AdminURL); err == nil {
		onListener = below(u.Path)
	}

	return func(w http.ResponseWriter, r *http.Request) {
		encoded := onListener
		if address.Arrived(r) {
			encoded = atAddress
		}

		body, err := encoded()
		if err != nil {
			(&Error{Status: http.StatusInternalServerError, Message: "cannot encode the OpenAPI document: " + err.Error()}).ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", mediaType)
		_, _ = w.Write(body) // fails only if the client has disconnected
	}
}

// Document returns the OpenAPI document, so that the operations of [API.Handle] can be added before the first request.
func (a *API) Document() *huma.OpenAPI { return a.huma.OpenAPI() }

// NeedsToken returns the security requirement of an operation.
func NeedsToken() []map[string][]string { return []map[string][]string{{securityScheme: {}}} }

// describeProblems documents an operation's error responses as application/problem+json. It skips operations under /v2/.
func describeProblems(doc *huma.OpenAPI, op *huma.Operation) {
	if !isProblem(op.Path) {
		return
	}
	content := map[string]*huma.MediaType{
		"application/problem+json": {Schema: doc.Components.Schemas.Schema(reflect.TypeFor[problemDetails](), true, "")},
	}

	for status, response := range op.Responses {
		if status >= "400" {
			response.Content = content
		}
	}
	op.Responses["default"] = &huma.Response{Description: "Error", Content: content}
}

// DescribeFiles returns the OpenAPI content for a response that is a file with one of the given media types.
func DescribeFiles(mediaTypes ...string) map[string]*huma.MediaType {
	content := map[string]*huma.MediaType{}
	for _, mediaType := range mediaTypes {
		schema := &huma.Schema{Type: huma.TypeString}
		if strings.HasSuffix(mediaType, "parquet") {
			schema.Format = "binary"
		}

		withoutParameters, _, _ := strings.Cut(mediaType, ";")
		content[withoutParameters] = &huma.MediaType{Schema: schema}
	}
	return content
}
