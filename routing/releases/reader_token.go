package releases

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// tokenPause is how long to wait before testing a rejected token again, unless a regular request has used it in the meantime.
const tokenPause = 15 * time.Minute

// tokenState is what GitHub last said about a token.
type tokenState struct {
	token     string
	tried     time.Time
	rejected  bool             // for all projects
	forbidden map[Project]bool // an organization can refuse kinds of tokens
}

// token returns the operator's token for a project's host, or "".
func (r *Reader) token(p Project) string {
	if !p.onGitHub() {
		return ""
	}
	return r.opts.Store.GitHubToken()
}

// observeToken makes a client tell the reader whether its token is accepted for a project.
func (r *Reader) observeToken(c *webapi.Client, p Project) {
	token := c.Token
	c.OnToken = func(refusal error) {
		r.mu.Lock()
		defer r.mu.Unlock()

		state := r.noteAttempt(token)
		state.rejected = errors.Is(refusal, webapi.ErrToken)
		delete(state.forbidden, p)
		if refusal != nil && !state.rejected && r.projects[p] != nil {
			state.forbidden[p] = true
		}
	}
}

// noteAttempt records that a token was sent, and returns its state. The caller holds mu.
func (r *Reader) noteAttempt(token string) *tokenState {
	if r.lastToken.token != token {
		r.lastToken = tokenState{token: token, forbidden: map[Project]bool{}}
	}
	r.lastToken.tried = r.opts.Now()
	return &r.lastToken
}

// tryToken tests a new or rejected token with one request, because the next regular request may be a day away.
func (r *Reader) tryToken(ctx context.Context, p Project) {
	c := r.client(p)
	if c.Token == "" || r.opts.OnRequest {
		return
	}

	r.mu.Lock()
	last := r.lastToken
	isDue := last.token != c.Token || last.rejected && r.opts.Now().Sub(last.tried).Abs() >= tokenPause
	if isDue {
		r.noteAttempt(c.Token)
	}
	r.mu.Unlock()

	if isDue {
		c.AnyToken = false
		_, _, _ = readReleasesBy(ctx, c, p, 1, afterOnePage) // see [Reader.observeToken]
	}
}

// TokenStatus describes the operator's current token for GitHub.
type TokenStatus struct {
	Exists    bool
	FromFile  bool      // --github-token-file, which overrides the credential
	Rejected  bool      // for all projects, for example because it has expired
	Forbidden []Project // the projects for which GitHub refuses the token, sorted
}

// TokenStatus returns the status of the token. Only the leader reports refusals.
func (r *Reader) TokenStatus() TokenStatus {
	token := r.opts.Store.GitHubToken()
	status := TokenStatus{Exists: token != "", FromFile: r.opts.Store.Token != ""}

	r.mu.Lock()
	defer r.mu.Unlock()

	if r.term != 0 && r.lastToken.token == token {
		status.Rejected = r.lastToken.rejected
		status.Forbidden = slices.Sorted(maps.Keys(r.lastToken.forbidden))
	}
	return status
}
