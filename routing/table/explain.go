package table

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// This package only ranks and describes rules. What a request gets is decided by the gateway, which also explains it.

// Explanation is the answer to "which rule serves this URL, and why?"
type Explanation struct {
	Method string `json:"method"`
	URL    string `json:"url"`
	Host   string `json:"host"`
	Owner  string `json:"owner,omitempty"`
	// Summary is the answer in a sentence or two.
	Summary    string      `json:"summary"`
	Candidates []Candidate `json:"candidates"` // in the order in which they are tried; the first that matches wins
	// Location is the URL to which the request is redirected. It is empty if no rule matches or
	// the gateway answers itself.
	Location string `json:"location,omitempty"`
	// Counting describes whether the request counts as a download. It is set only for file packages; see [Rule.Counting].
	Counting string `json:"counting,omitempty"`

	// Status is that of the gateway's response. It is zero if the request wasn't served, as for a POST.
	Status int `json:"status,omitempty"`
	// NearestHosts are other hosts that the person may have meant.
	NearestHosts []string `json:"nearest_hosts,omitempty"`

	Handler   string   `json:"-"` // the name of the gateway's handler
	Locations []string `json:"-"` // the file's URL at each of the route's origins
	Hidden    bool     `json:"-"` // the person may not see what serves the request, so nothing else is set

	IsElsewhere bool   `json:"-"` // the host isn't the gateway's, and no owner has added it
	Caveat      string `json:"-"` // what the outcome depends on besides the request, in sentences

	MayWorkOnce  bool `json:"-"` // a request for the location may use up the client's link
	MayBePrivate bool `json:"-"` // the route has counts: true, so its host may hide the file from anonymous clients

	Unanswered bool   `json:"-"` // an origin didn't answer in time, so the response is unknown
	OnlyCounts bool   `json:"-"` // the route has no outgoing URL, and answers with a receipt
	Pinned     string `json:"-"` // the version that a command for a Python project asks for
	HasRange   bool   `json:"-"` // it asks for a range of versions instead

	// What serves the request, if it belongs to a package or a collection.
	Package    *catalog.Package    `json:"-"`
	Collection *catalog.Collection `json:"-"`
	Fails      bool                `json:"-"` // the response is an error, whatever the origins say
	Failure    string              `json:"-"` // why it fails; unlike Summary, this names no route of another package
}

// Candidate is a rule that matches a request, or nearly does.
type Candidate struct {
	RuleRef
	Matches   bool   `json:"matches"`
	Wins      bool   `json:"wins"`
	Why       string `json:"why"` // a sentence
	Variables []Var  `json:"variables,omitempty"`

	rule *Rule
}

// Viewer reports whether a person may see a package, or everything of an owner if p is nil. A nil Viewer sees everything.
type Viewer func(owner string, p *catalog.Package) bool

// Sees calls the Viewer.
func (v Viewer) Sees(owner string, p *catalog.Package) bool { return v == nil || v(owner, p) }

// ASCIIHost returns a URL with its host as clients send it: bücher.example becomes xn--bcher-kva.example.
// The scheme is optional. A host that isn't a valid domain stays as it is.
func ASCIIHost(rawURL string) string {
	parts := urlParts.FindStringSubmatch(strings.TrimSpace(rawURL))
	host, err := catalog.CanonicalDomain(strings.ToLower(parts[2]))
	if err != nil {
		return rawURL
	}
	return strings.ToLower(parts[1]) + host + parts[3]
}

// urlParts splits any text into an optional scheme, a host and the rest.
var urlParts = regexp.MustCompile(`(?s)^([a-zA-Z]+://)?([^:/?#]*)(.*)$`)

// UnservedReason returns the reason why a host is not served.
func (t *Table) UnservedReason(name string, viewer Viewer) string {
	var owners []string
	for _, h := range t.Claims(name) {
		if viewer.Sees(h.owner, nil) {
			owners = append(owners, h.owner)
		}
	}
	if len(owners) > 0 {
		return fmt.Sprintf("%s is not served: %s has packages there, but the domain is neither verified nor added by an operator.", name, strings.Join(owners, " and "))
	}

	if owner, kind, ok := t.ownHost(name); ok && owner != "" {
		return fmt.Sprintf("%s is not served: %s has nothing to serve on its %s.", name, owner, kind)
	}
	return fmt.Sprintf("%s is not served: it is neither a host of the gateway nor a domain that an owner has added.", name)
}

// OwnerOf returns the owner of a host that is served, or of a default host even if it has nothing to serve. Otherwise it returns "".
func (t *Table) OwnerOf(name string) string {
	if h := t.Host(name); h != nil {
		return h.owner
	}
	owner, _, _ := t.ownHost(name)
	return owner
}

// Claims returns each owner's [Host] for a host name, whether it is served or not. The served Host comes first.
func (t *Table) Claims(name string) []*Host {
	var claims []*Host
	served := t.Host(name)
	if served != nil {
		claims = append(claims, served)
	}

	for h := t.hosts.get(nonZero(hashOf(name))).host; h != nil; h = h.other {
		if h.name == name && h != served {
			claims = append(claims, h)
		}
	}
	return claims
}
