package python

import (
	"cmp"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyAnUnchangedPageOfLinksIsReused(t *testing.T) {
	var folder, file, etag string
	h := newHandler(t, Options{Transport: origins{"files.example": func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			http.Redirect(w, r, folder, http.StatusFound)
			return
		}
		if etag != "" {
			w.Header().Set("Etag", etag)
		}
		http.ServeContent(w, r, "index.html", time.Time{}, strings.NewReader(`<a href="`+file+`">`))
	}}})

	for _, step := range []struct {
		name, folder, file, etag, key string
		isReused                      bool
	}{
		{name: "the first request", folder: "/a/", file: "1.whl", etag: `"1"`},
		{name: "the same tag", etag: `"1"`, isReused: true},
		{name: "an upload", file: "2.whl", etag: `"2"`},
		{name: "the same tag in another folder", folder: "/b/", etag: `"2"`},
		{name: "other rules", etag: `"2"`, key: "withdrawn"},
		{name: "the same page without a tag", isReused: true},
		{name: "an upload without a tag", file: "3.whl"},
	} {
		folder, file, etag = cmp.Or(step.folder, folder), cmp.Or(step.file, file), step.etag
		isReused := true
		change := func(link string) string {
			isReused = false
			return link
		}

		page, err := h.Links(httptest.NewRequest("GET", "/", nil), "https://files.example/", LinkRules{Change: change, Yank: yankNothing, Key: step.key})
		require.NoError(t, err, step.name)
		assert.Equal(t, `<a href="https://files.example`+folder+file+`">`, string(page), step.name)
		assert.Equal(t, step.isReused, isReused, step.name)
	}
}
