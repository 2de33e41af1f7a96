package problems

import (
	"strings"

	"github.com/tallygate/tallygate/routing/tools/draft"
)

// Amend adds a package's known problems to the verdict about one of its downloads at a host, and returns what to do about them. A
// test request from one node can't reveal that other nodes don't reach the origin, or that the host's certificate or DNS records are wrong.
func (l List) Amend(v draft.Verdict, host string) (draft.Verdict, Action) {
	for _, p := range l {
		affectsOrigin := p.Check == Origins && strings.HasPrefix(v.LeadsTo, p.Host+"/") && (v.Outcome != draft.Works || len(p.Nodes) > 0)
		affectsHost := p.Host == host && (p.Check == Certificates || p.Check == Domains)
		if !affectsOrigin && !affectsHost {
			continue
		}

		if v.Outcome == draft.Works {
			v.Outcome = draft.Unsure
			v.Title = "The origin responds to this server, but there is a problem."
			v.Detail = p.Title + ". " + p.Cause
		}
		return v, p.Action
	}
	return v, Action{}
}
