package container

import (
	"context"
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/routing/origin"
)

// registryRequest is a request to registries.
type registryRequest struct {
	handler *Handler
	target  target

	method string      // GET or HEAD
	query  string      // the raw query; only set for lists
	out    http.Header // the headers to send

	// token is the client's token, or the zero value if it sent none.
	token  clientToken
	client uint64 // by [clientOf], if the token is a username and password

	at endpoint // the endpoint of the latest request

	owner      string     // the image's owner, whose stored credentials may be used
	credential Credential // for clients with a gateway token
}

// authenticated reports whether the request has a client's credentials or token.
func (a *registryRequest) authenticated() bool {
	return a.token.kind == tokenBearer || a.token.kind == tokenBasic || a.token.kind == tokenGateway
}

// outgoing returns the header for a request to a registry. It only forwards known fields: no
// credentials, cookies or addresses of the client.
func outgoing(r *http.Request, t target) http.Header {
	out := make(http.Header, 8)
	forward := func(name string) {
		if value := joined(r.Header[name]); value != "" {
			out[name] = []string{value}
		}
	}

	switch t.kind {
	case manifest, referrers, tags:
		forward("Accept")
	case blob:
		// Servers may ignore Range. Requests for several ranges are always ignored, so that
		// clients can't make a registry assemble them through the gateway.
		ranges := r.Header["Range"]
		if len(ranges) == 1 && !strings.Contains(ranges[0], ",") {
			forward("Range")
			forward("If-Range")
		}
	}

	forward("If-None-Match")
	forward("If-Modified-Since")
	forward("User-Agent")
	if out["User-Agent"] == nil {
		out["User-Agent"] = []string{userAgent}
	}
	// Digests are for the uncompressed content.
	out["Accept-Encoding"] = []string{"identity"}
	out["Via"] = []string{origin.Via(r.Header)}
	return out
}

// maxRedirects is how many redirects within a registry are followed for one request.
const maxRedirects = 5

// fetchAt sends the request to one endpoint. If the registry requires more actions than the gateway's token had, fetchAt retries
// with a wider token. The loop ends because each retry adds an action, and there are only a few.
func (a *registryRequest) fetchAt(ctx context.Context, ep endpoint) (*http.Response, error) {
	fetch := a.fetchAnonymous
	switch {
	case a.token.kind == tokenGateway:
		fetch = a.fetchStored
	case a.authenticated():
		return a.fetchPrivate(ctx, ep) // the client gets the challenge, and requests another token
	}

	actions := a.handler.actions.of(ep, a.target.kind)
	for {
		resp, err := fetch(ctx, ep, actions)
		if err == nil && resp.StatusCode != http.StatusForbidden {
			return resp, nil
		}

		missing := a.handler.actions.of(ep, a.target.kind) &^ actions
		if missing == 0 {
			return resp, err
		}
		if err == nil {
			discard(resp)
		}
		actions |= missing
	}
}

// fetchAnonymous sends the request with an anonymous token if the endpoint requires one. A rejected token is
// replaced once.
func (a *registryRequest) fetchAnonymous(ctx context.Context, ep endpoint, actions readActions) (*http.Response, error) {
	required, err := a.handler.anonymous.of(ctx, ep)
	if err != nil {
		return nil, err
	}

	for try := 1; ; try++ {
		key := required.tokenKey(ep, actions)
		var token, authorization string
		if required.access == accessToken {
			token, err = a.handler.anonymous.token(ctx, key)
			if err != nil {
				return nil, err
			}
			authorization = "Bearer " + token
		}
		sentToken := token != ""

		resp, err := a.send(ctx, ep, 0, authorization)
		if err != nil {
			return nil, err
		}

		// Some registries, such as Amazon's, don't answer 401 to a token that they no longer accept.
		refused := resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusForbidden
		if refused && sentToken && try == 1 {
			renewed := a.handler.anonymous.renew(ctx, key, token)
			if renewed {
				discard(resp)
				continue
			}
		}
		if resp.StatusCode != http.StatusUnauthorized {
			return resp, nil
		}

		discard(resp)
		if try == 2 {
			return nil, errNotPublic
		}

		// The challenge of the 401 shows whether a second try can help.
		challenged := requirementOf(resp.Header["Www-Authenticate"])
		switch {
		case challenged.access != accessToken: // only credentials would do
			a.handler.anonymous.repositories.Put(ep, challenged, requirementTTL)
			return nil, errNotPublic
		case !sentToken: // the repository needs a token, which wasn't known
			a.handler.anonymous.repositories.Put(ep, challenged, requirementTTL)
		case challenged.insufficient: // the token is valid, and a new one would have no access either
			return nil, errNotPublic
		default:
			a.handler.anonymous.expire(key, token)
		}
		required = challenged
	}
}

// send makes one request, and follows the registry's redirects within its API. authorization is the Authorization header, or
// empty. account identifies the credentials for [pauses], and is 0 for anonymous requests.
func (a *registryRequest) send(ctx context.Context, ep endpoint, account uint64, authorization string) (*http.Response, error) {
	url := ep.url(a.target.rest())
	if a.query != "" {
		url += "?" + a.query
	}
	req, err := http.NewRequestWithContext(ctx, a.method, url, nil)
	if err != nil {
		// The path is valid, so it must be the query.
		return nil, refuse(http.StatusBadRequest, codeUnsupported, "invalid query").because(err)
	}

	req.Header = a.out
	if authorization != "" {
		req.Header = a.out.Clone()
		req.Header["Authorization"] = []string{authorization}
	}

	resp, err := follow(a.handler.pauses.as(account), req, maxRedirects, func(resp *http.Response) bool {
		target, _, err := origin.Location(resp)
		return err == nil && origin.SameServer(target, req.URL) && strings.HasPrefix(target.Path, "/v2/")
	})
	if err == nil {
		a.handler.actions.learn(ep, a.target.kind, resp)
		a.noteLimit(ep, resp.Header)
	}
	return resp, err
}

// maxRegistryRedirects is how many redirects to other registries are followed for one request.
const maxRegistryRedirects = 3

// fetchFrom sends the request to one endpoint, and follows its redirects to other registries, because some registries combine
// several under one name. Each is accessed anonymously, with the authentication that it requires. Afterwards, a.at is the
// endpoint that responded.
//
// Requests with credentials don't follow such redirects, because credentials may only be sent to the image's own registry. The
// client gets the redirect instead.
func (a *registryRequest) fetchFrom(ctx context.Context, ep endpoint) (*http.Response, error) {
	a.at = ep
	for hops := 0; ; hops++ {
		resp, err := a.fetchAt(ctx, a.at)
		if err != nil || a.authenticated() {
			return resp, err
		}
		if a.isLimitedHeadAtHub(resp) {
			return a.headWithAccount(ctx, a.at, resp)
		}

		next, ok := a.registryRedirect(ctx, resp)
		if !ok {
			return resp, nil
		}
		discard(resp)

		if hops == maxRegistryRedirects {
			return nil, badAnswer("it redirects without end")
		}
		a.at = next
	}
}

// registryRedirect returns the endpoint at another registry if the response is a redirect that the gateway has to follow. Other
// redirects are forwarded to the client: redirects to a storage service, recognized by the query of their signed URLs; redirects
// from HTTPS to HTTP; and redirects of blobs to places that need no token, from which the client can fetch the blobs itself.
func (a *registryRequest) registryRedirect(ctx context.Context, resp *http.Response) (endpoint, bool) {
	if !origin.IsRedirect(resp.StatusCode) {
		return endpoint{}, false
	}

	to, _, err := origin.Location(resp)
	if err != nil {
		return endpoint{}, false
	}
	losesHTTPS := to.Scheme != "https" && to.Scheme != a.at.scheme
	if losesHTTPS || origin.SameServer(to, resp.Request.URL) {
		return endpoint{}, false
	}

	t, err := parsePath(to.EscapedPath())
	if err != nil {
		return endpoint{}, false
	}
	sameContent := t.kind == a.target.kind && t.reference == a.target.reference
	hasOwnQuery := to.RawQuery != "" && to.RawQuery != a.query
	if !sameContent || hasOwnQuery {
		return endpoint{}, false
	}

	next := endpoint{scheme: to.Scheme, host: strings.ToLower(to.Host), repository: t.name}
	if a.target.kind == blob {
		required, err := a.handler.anonymous.of(ctx, next)
		if err != nil || required.access != accessToken {
			return endpoint{}, false
		}
	}
	return next, true
}

// joined combines the lines of a client's header into one list (RFC 9110 section 5.3), because some registries read only the
// first line. It returns "" if the result is too long to forward.
func joined(lines []string) string {
	if value := strings.Join(lines, ", "); len(value) <= maxForwarded {
		return value
	}
	return ""
}

// maxForwarded is the length of the longest header value, in bytes, that is forwarded. Real clients send less than 1 KiB.
const maxForwarded = 8 << 10
