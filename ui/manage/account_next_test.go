package manage

import (
	"crypto/rand"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLinksToQueriesFitInASignIn(t *testing.T) {
	var values strings.Builder
	for values.Len() < 2048 {
		values.WriteString("'" + rand.Text() + "', ")
	}
	link := "/sql?query=" + url.QueryEscape(values.String())

	for path, want := range map[string]string{"/packages": "/packages", link: link, "//other.test" + link: "/"} {
		packed, ok := packNext(path)
		got := unpackNext(packed)
		assert.True(t, ok, "%.30s doesn't fit: packed to %d bytes", path, len(packed))
		assert.Equal(t, want, got, "%.30s after packing and unpacking", path)
	}
}
