package draft

import (
	"net/http"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// whereAsked returns the repository or the project's page at which the gateway looks for an explained pull or pip line, and
// sentences that say so, after a space. Both are empty for other requests, and for a withdrawn version.
func whereAsked(e table.Explanation) (place, sentences string) {
	p, reference := requested(e)
	switch {
	case p == nil, versioning.Withdrawal(p, reference) != nil:
		return "", ""
	case p.Image != nil:
		place = p.Image.Registry + "/" + p.Image.Repository
		sentences = " The gateway asks " + p.Image.Registry + " for the repository " + p.Image.Repository + "."
	case p.Index != nil && p.Index.RepositoryURL != "":
		_, place, _ = strings.Cut(p.Index.RepositoryURL+p.Index.Project+"/", "://")
		sentences = " The gateway asks the index " + p.Index.RepositoryURL + " for the project " + p.Index.Project + "."
	default:
		return "", ""
	}

	if e.Collection == nil {
		sentences += " If that is wrong, the package’s History shows who changed it, and can undo that."
	}
	return place, sentences
}

// addWhereAsked names the origin of a pull or a pip line that the gateway has answered with an error.
func addWhereAsked(e *table.Explanation) {
	if e.Fails && e.Status >= http.StatusBadRequest {
		if _, sentences := whereAsked(*e); sentences != "" {
			sentences = "." + sentences // a registry's message may lack the full stop
			e.Summary, e.Failure = strings.TrimSuffix(e.Summary, ".")+sentences, strings.TrimSuffix(e.Failure, ".")+sentences
		}
	}
}

// isOwnHost reports whether a host is below the base domain, or whether an owner has added it, verified or not.
func isOwnHost(view *catalog.View, t *table.Table, host string) bool {
	for d := range view.Domains() {
		if d.Name == host {
			return true
		}
	}
	return host == t.BaseDomain() || strings.HasSuffix(host, "."+t.BaseDomain()) || t.IsAddress(host)
}

// Elsewhere returns the verdict on a download that doesn't go through the gateway.
func Elsewhere(e table.Explanation) Verdict {
	v := Verdict{Outcome: Unsure, Title: "This download doesn’t go through the gateway.", Detail: "It isn’t counted, and wasn’t checked."}
	if len(e.NearestHosts) > 0 {
		v.Detail += " Did you mean the host " + strings.Join(e.NearestHosts, " or ") + "?"
	}
	return v
}
