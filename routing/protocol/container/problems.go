package container

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// Problem is a problem with a registry that the owner of its images has to fix.
type Problem struct {
	Registry string    `json:"registry"`        // host[:port] of its API
	Owner    string    `json:"owner,omitempty"` // owner of the images or the credential; empty if unknown, or for an operator's credential
	Detail   string    `json:"detail"`          // a sentence about the registry, without its name
	At       time.Time `json:"at"`              // last seen
}

// RefusesPassword reports whether the registry rejects a password that is stored in the catalog.
func (p Problem) RefusesPassword() bool { return p.Detail == passwordRefused }

// IsWebsite reports whether the host answers with web pages, so that it is no registry.
func (p Problem) IsWebsite() bool { return p.Detail == errWebPage.Error() }

// Limits for the reported problems.
const (
	maxProblems = 64
	problemTTL  = time.Hour        // a problem that hasn't recurred for this long is no longer reported
	websiteTTL  = 10 * time.Minute // shorter, because a registry may send a page only during its maintenance
)

type problemKey struct {
	registry, owner, detail string
	repository              string // only for a website, because a static host may serve other repositories
}

// reportProblem adds a problem to those that [Handler.Problems] returns.
func (h *Handler) reportProblem(ep endpoint, owner, detail string) {
	h.problems.Put(problemKey{registry: ep.host, owner: owner, detail: detail}, struct{}{}, problemTTL)
}

// Problems returns the problems of the last hour that an owner has to fix, by registry: an unknown
// token server, a rejected credential, a website, or a limit that is nearly used up.
func (h *Handler) Problems() []Problem {
	var list []Problem
	for key, e := range h.problems.All {
		if time.Now().Before(e.Until) {
			list = append(list, Problem{
				Registry: key.registry,
				Owner:    key.owner,
				Detail:   key.detail,
				At:       e.Checked.UTC(),
			})
		}
	}

	slices.SortFunc(list, func(a, b Problem) int {
		return cmp.Or(cmp.Compare(a.Registry, b.Registry), cmp.Compare(a.Owner, b.Owner), cmp.Compare(a.Detail, b.Detail))
	})
	return slices.CompactFunc(list, func(a, b Problem) bool { return a.Registry == b.Registry && a.Owner == b.Owner && a.Detail == b.Detail })
}

// checkForWebsite reports or ends the problem that a registry is a website, after a request for a manifest has ended with err.
func (p *pull) checkForWebsite(ep endpoint, err error) {
	key := problemKey{ep.host, p.upstream.owner, errWebPage.Error(), ep.repository}
	if err == nil {
		p.handler.problems.Remove(key)
		return
	}

	root, _ := p.handler.anonymous.registries.Get(ep.registry())
	if errors.Is(err, errWebPage) || isMissing(err) && root.lacksAPI {
		p.handler.problems.Put(key, struct{}{}, websiteTTL)
	}
}
