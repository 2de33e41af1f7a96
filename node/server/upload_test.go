package server

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestRefusalReachesTheClient(t *testing.T) {
	const size = 16 << 20
	refuse := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength == size && r.Header.Get("Expect") == "" {
			r.Body.Close() // as the API does
		}
		http.Error(w, "the limit", http.StatusRequestEntityTooLarge)
	})

	for name, rest := range map[string]string{
		"that first sends everything": fmt.Sprintf("Content-Length: %d\r\n\r\n%s", size, strings.Repeat("x", size)),
		"that waits for permission":   fmt.Sprintf("Content-Length: %d\r\nExpect: 100-continue\r\n\r\n", size),
		"whose body is far too large": fmt.Sprintf("Content-Length: %d\r\n\r\n", maxDiscarded+1),
		"whose body has no end":       "Transfer-Encoding: chunked\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			conn := dial(t, start(t, Options{Name: "admin", Handler: AwaitUpload(refuse)}))
			write(t, conn, "POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"+rest)

			_, body := read(t, bufio.NewReader(conn))
			assert.Equal(t, "the limit\n", body)
		})
	}
}
