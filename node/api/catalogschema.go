package api

import (
	"io"
	"net/http"

	catalogschema "github.com/tallygate/tallygate/cluster/catalog/document/schema"
)

// serveCatalogSchema serves the JSON Schema of the catalog file. It needs no token, because editors send none.
func serveCatalogSchema(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/schema+json")
	_, _ = io.WriteString(w, catalogschema.JSON()) // fails only if the client has disconnected
}
