package compare

import (
	"errors"
	"net/http"
	"net/url"
	"strings"
)

// fallsBack reports whether the gateway sends an entry's request on to the old server's second name, with the same path
// and query. The client then gets whatever the old server answers.
func fallsBack(e *entry, secondName string) bool {
	to := parseURL(e.ours.Answer.Location)
	if !e.ours.Answer.isRedirect() || to == nil || !hasAuthority(to, secondName) {
		return false
	}

	unchanged := *parseURL(e.URL)
	unchanged.Scheme, unchanged.Host = to.Scheme, to.Host

	was, is := targetOf(unchanged.String()), targetOf(to.String())
	return isSameFile(was.file, is.file) && was.query == is.query
}

// hasAuthority reports whether a URL points to authority, a host with an optional port. If the URL uses its scheme's default port,
// only the host has to match.
func hasAuthority(u *url.URL, authority string) bool {
	return SameServer(&url.URL{Scheme: u.Scheme, Host: authority})(u)
}

// judgeFallback judges a request for which [fallsBack] is true. If the old server already answered with a redirect, clients won't
// notice one more.
func judgeFallback(was Answer) Verdict {
	switch {
	case was.Status == http.StatusLoopDetected: // such as when the second name leads back to the domain
		return IsError
	case was.isContent() && len(was.Via) == 0:
		return IsFallback
	}
	return ToOldServer
}

// judgeEntry compares the old server's answer with the gateway's answer to an entry.
func (c *Comparison) judgeEntry(e *entry, was Answer) Verdict {
	if fallsBack(e, c.secondName) {
		return judgeFallback(was)
	}
	return judge(was, e.ours.Answer)
}

// ParseSecondName returns the host, and the port if there is one, of a name or of a URL without a path. The error names the
// remedy.
func ParseSecondName(name string) (string, error) {
	if !strings.Contains(name, "://") {
		name = "https://" + name
	}

	server, err := NewOldServer(name)
	if err != nil {
		return "", errors.New("must be a name such as old.acme.org, without a path")
	}
	return server.url.Host, nil
}
