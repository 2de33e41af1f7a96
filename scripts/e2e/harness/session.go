package harness

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"

	"github.com/stretchr/testify/require"
)

// Session reads the admin pages of a node as its operator, without a browser.
type Session struct {
	node   *Node
	client *http.Client
}

// SignIn opens a session with a sign-in link.
func (n *Node) SignIn() *Session {
	n.t.Helper()
	_, secret, _ := strings.Cut(strings.TrimSpace(n.Run("user", "sign-in-link")), "secret=")

	jar, _ := cookiejar.New(nil) // never fails
	s := &Session{node: n, client: &http.Client{Jar: jar, Timeout: Patience}}
	s.read(s.client.PostForm("http://"+n.Admin+"/sign-in/link", url.Values{"secret": {secret}}))
	return s
}

// Page returns the HTML of a page that must exist.
func (s *Session) Page(path string) string {
	s.node.t.Helper()
	return s.read(s.client.Get("http://" + s.node.Admin + path))
}

func (s *Session) read(resp *http.Response, err error) string {
	t := s.node.t
	t.Helper()
	require.NoError(t, err)
	defer resp.Body.Close()

	page, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "status of %s, with the body %s", resp.Request.URL, page)
	return string(page)
}
