package container

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// Registries limit the pulls of an address or an account. All clients of a node share these limits, so one scanner can use them
// up for everybody.

// SharesAnonymousLimit reports whether a package, which may be nil, is an image on Docker Hub without a stored credential.
func SharesAnonymousLimit(view *catalog.View, p *catalog.Package) bool {
	if p == nil || p.Image == nil || RegistryHost(p.Image.Registry) != dockerHub.host {
		return false
	}

	for _, owner := range []string{p.Owner, ""} {
		for cr := range view.CredentialsOf(owner) {
			if RegistryHost(cr.Registry) == dockerHub.host {
				return false
			}
		}
	}
	return true
}

// LimitWarnings returns a warning if a change to the package p makes [SharesAnonymousLimit] true. The parameter "was" is the
// package before the change, or nil for a new package.
func LimitWarnings(view *catalog.View, was, p *catalog.Package) []string {
	if !SharesAnonymousLimit(view, p) || SharesAnonymousLimit(view, was) {
		return nil
	}
	return []string{"all users of " + p.Owner + "/" + p.Name + " share one limit for anonymous pulls at Docker Hub; to raise it, " +
		"an operator can store a credential: tallygate credential set --registry docker.io --username NAME --password-stdin < FILE"}
}

// The values of [Problem.Detail] for rate limits that are nearly used up.
const (
	anonymousLimitIsNear = "its limit for anonymous pulls is nearly used up"
	accountLimitIsNear   = "its limit for the stored account is nearly used up"
)

// accountDoesNotHelp is the [Problem.Detail] for a limit that is used up although an account is stored.
const accountDoesNotHelp = "its limit for anonymous pulls is used up, and the stored account doesn't help"

// LimitIsReached reports whether the problem is a rate limit that is used up although an account is stored.
func (p Problem) LimitIsReached() bool { return p.Detail == accountDoesNotHelp }

// LimitIsNear reports whether the problem is a rate limit that is nearly used up.
func (p Problem) LimitIsNear() bool {
	return p.Detail == anonymousLimitIsNear || p.Detail == accountLimitIsNear
}

// noteLimit reads a registry's rate limit headers. It reports a problem while a fifth or less of the limit remains, and clears
// the problem otherwise. A stored credential takes over when the anonymous limit is used up, so if one exists, only the
// credential's limit matters.
func (a *registryRequest) noteLimit(ep endpoint, header http.Header) {
	limit, hasLimit := limitNumber(header.Get("Ratelimit-Limit"))
	remaining, hasRemaining := limitNumber(header.Get("Ratelimit-Remaining"))
	usesStored := a.token.kind == tokenGateway
	isClientsOwn := a.authenticated() && !usesStored
	if !hasLimit || !hasRemaining || isClientsOwn || a.owner == "" {
		return
	}

	detail, isLast := accountLimitIsNear, true
	if !usesStored {
		_, hasCredential := a.handler.credentialForLimits(a.owner, ep)
		detail, isLast = anonymousLimitIsNear, !hasCredential
	}

	if isLast && remaining <= limit/5 {
		a.handler.reportProblem(ep, a.owner, detail)
	} else {
		a.handler.problems.Remove(problemKey{registry: ep.host, owner: a.owner, detail: detail})
	}
}

// limitNumber returns the number in a header such as "100;w=21600".
func limitNumber(value string) (n int, ok bool) {
	if value == "" {
		return 0, false
	}

	number, _, _ := strings.Cut(value, ";")
	n, err := strconv.Atoi(number)
	return n, err == nil
}

// credentialForLimits returns an owner's credential for a registry, or else the operator's.
func (h *Handler) credentialForLimits(owner string, ep endpoint) (Credential, bool) {
	if h.vault == nil {
		return Credential{}, false
	}
	if cr, ok := h.vault.Credential(owner, ep.host); ok {
		return cr, true
	}
	return h.vault.Credential("", ep.host)
}

// withDirectAddress extends the message of a 429 with the address of a public image at its own registry, where the client has its
// own rate limit. rule may be nil.
func withDirectAddress(e *refusal, rule *table.Rule, name string) *refusal {
	registries, ok := upstreamOf(rule, name)
	if !ok || registries.mayNeedCredentials() {
		return e
	}

	own := registries.endpoints[0]
	if own.host == dockerHub.host {
		own.host = "docker.io"
	}

	extended := *e // copy e, because all requests that waited for the same fetch share it
	extended.message += " (all users of this domain share that limit; you can pull " + own.host + "/" + own.repository + " directly)"
	return &extended
}
