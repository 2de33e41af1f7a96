package container

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

// readActions is a set of actions that a token needs in addition to "pull". Bit i stands for readActionNames[i].
type readActions uint8

// readActionNames are the only actions that a registry or a client can add to a scope. All of them only read.
// Azure's registries require metadata_read for lists of tags.
var readActionNames = []string{"content_read", "metadata.read", "metadata_read"}

// scope returns the token scope that allows "pull" and the actions in the set on a repository.
func (set readActions) scope(repository string) string {
	text := "repository:" + repository + ":pull"
	for i, name := range readActionNames {
		if set&(1<<i) != 0 {
			text += "," + name
		}
	}
	return text
}

// parseScope returns the repository and the read actions of a scope. Actions that aren't known to be read-only are dropped.
// ok is false if the scope asks for no read access to a repository. The token specification defines the grammar:
//
//	type [ "(" class ")" ] ":" name ":" actions
func parseScope(scope string) (name string, actions readActions, ok bool) {
	kind, rest, _ := strings.Cut(scope, ":")
	name, asked, found := strings.CutLast(rest, ":")
	isRepository := kind == "repository" || strings.HasPrefix(kind, "repository(")
	if !found || !isRepository || !validName(name) {
		return "", 0, false
	}

	pulls := false
	for action := range strings.SplitSeq(asked, ",") {
		pulls = pulls || action == "pull" || action == "*"
		if bit := slices.Index(readActionNames, action); bit >= 0 {
			actions |= 1 << bit
		}
	}
	return name, actions, pulls || actions != 0
}

// challengedActions returns the actions that the challenge in a 401 or 403 response requires for a repository. It ignores the
// scopes of other repositories.
func challengedActions(resp *http.Response, repository string) (all readActions) {
	if resp.StatusCode != http.StatusUnauthorized && resp.StatusCode != http.StatusForbidden {
		return 0
	}

	for _, c := range parseChallenges(resp.Header["Www-Authenticate"]) {
		for scope := range strings.FieldsSeq(c.params["scope"]) {
			if name, actions, _ := parseScope(scope); c.scheme == "bearer" && name == repository {
				all |= actions
			}
		}
	}
	return all
}

// requiredActions remembers the actions that registries have required in their challenges. They are kept for each
// kind of request, so that an account without the right to list tags can still pull.
type requiredActions struct {
	transport http.RoundTripper
	known     *origin.Cache[actionsKey, readActions] // expired entries are still used, but make [requiredActions.discover] ask again
}

type actionsKey struct {
	endpoint
	kind kind
}

// discoverWait is how long a client waits for [requiredActions.discover].
const discoverWait = 3 * time.Second

func newRequiredActions(transport http.RoundTripper) *requiredActions {
	return &requiredActions{transport, newCache[actionsKey, readActions](maxRepositories, probeTimeout)}
}

// of returns the actions that a kind of request is known to need.
func (r *requiredActions) of(ep endpoint, k kind) readActions {
	return r.known.Entry(actionsKey{ep, k}).Value
}

// learn adds the actions that a response requires.
func (r *requiredActions) learn(ep endpoint, k kind, resp *http.Response) {
	if actions := challengedActions(resp, ep.repository); actions != 0 {
		r.known.Update(actionsKey{ep, k}, func(e *origin.Entry[readActions]) { e.Value |= actions })
	}
}

// discover asks a registry without credentials which actions a target needs. Clients such as Helm answer only one challenge, so
// the gateway's first challenge must name all actions.
func (r *requiredActions) discover(ctx context.Context, ep endpoint, t target) {
	key := actionsKey{ep, t.kind}
	known := r.known.Entry(key)
	if time.Now().Before(known.Until) {
		return
	}

	// Ignore errors. If the registry is failing, the client's actual request will report that.
	_, _ = r.known.Refresh(ctx, key, known, 0, discoverWait, func(ctx context.Context) (readActions, time.Duration, error) {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, ep.url(t.rest()), nil)
		if err != nil {
			return 0, 0, err
		}
		req.Header = http.Header{"User-Agent": {userAgent}, "Via": {origin.Via(nil)}}

		resp, err := r.transport.RoundTrip(req)
		if err != nil {
			return r.of(ep, t.kind), unknownRequirementTTL, nil
		}
		defer discard(resp)
		return r.of(ep, t.kind) | challengedActions(resp, ep.repository), requirementTTL, nil
	})
}
