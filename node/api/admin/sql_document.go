package admin

import (
	"net/http"
	"reflect"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// documentSQL adds both methods of /v1/sql to the OpenAPI document.
func documentSQL(doc *huma.OpenAPI) {
	rows := api.DescribeFiles(sql.Table.ContentType(), sql.NDJSON.ContentType(), sql.CSV.ContentType(), sql.Parquet.ContentType())
	rows[sql.JSON.ContentType()] = &huma.MediaType{Schema: &huma.Schema{Type: huma.TypeArray, Items: &huma.Schema{Type: huma.TypeObject, AdditionalProperties: true}}}

	add := func(method, id, summary string) *huma.Operation {
		op := &huma.Operation{
			Method: method, Path: "/v1/sql", OperationID: id, Summary: summary, Tags: []string{"SQL"}, Security: api.NeedsToken(),
			Responses: map[string]*huma.Response{
				"200": {Description: "The rows. If there are too many, the trailer " + wire.TruncatedTrailer + " has the number that was sent", Content: rows},
			},
		}
		doc.AddOperation(op)
		return op
	}

	request := doc.Components.Schemas.Schema(reflect.TypeFor[sqlRequest](), true, "")
	post := add(http.MethodPost, "runSQL", "Run a read-only query")
	post.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/json": {Schema: request}}}

	get := add(http.MethodGet, "getSQL", "Run a read-only query from a URL")
	fields := doc.Components.Schemas.SchemaFromRef(request.Ref).Properties
	for _, name := range []string{"query", "format", "owner"} {
		get.Parameters = append(get.Parameters, &huma.Param{Name: name, In: "query", Required: name == "query", Description: fields[name].Description, Schema: fields[name]})
	}
}
