package certificates

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Names determines to whom a host name belongs.
type Names struct {
	Base   string   // base domain, in canonical form, or empty
	Former []string // base domains whose hosts are still served
	Admin  string   // host of the admin listener over HTTPS, or empty
}

// The labels that come right before the base domain, in owners' hosts and in the host for pixels.
const (
	dockerLabel  = "docker"
	gatewayLabel = "gateway"
	staticLabel  = "static"
)

// Owner returns the owner that is currently served at a host name. The result "ours" is true if the host belongs to the gateway
// itself. The result "serves" is true if the host is served, so that a certificate may be used for it.
func (n Names) Owner(view *catalog.View, host string) (owner string, ours, serves bool) {
	if n.isAdmin(view, host) {
		return "", true, true
	}

	if under, ok := n.In(view).under(host); ok {
		label, rest, nested := strings.Cut(under, ".")
		isOwnerHost := nested && (rest == dockerLabel || rest == gatewayLabel) && label != "*"
		switch {
		case under == "", under == staticLabel:
			return "", true, true
		case isOwnerHost:
			label = currentName(view, label) // a renamed owner's former hosts are still served
			return label, false, view.HasOwner(label)
		}

		// An owner may have had a domain here before the base domain changed.
		if view.ServingDomain(host) == nil {
			return "", true, false // also *.docker.BASE and the like, which are for all owners
		}
	}

	if d := view.ServingDomain(host); d != nil {
		return d.Owner, false, true
	}
	return "", false, false
}

// ReadyDomain returns the claim that is served at a host although the name doesn't point here yet, or nil. No certificate is
// ordered for it: the validations would fail, and delay the order that follows once the name points here.
func (n Names) ReadyDomain(view *catalog.View, host string) *catalog.Domain {
	d := view.ServingDomain(host)
	if d == nil || d.State != catalog.Ready || n.isAdmin(view, host) {
		return nil
	}
	return d
}

// isAdmin reports whether the admin pages are served at a host.
func (n Names) isAdmin(view *catalog.View, host string) bool {
	return n.Admin != "" && host == n.Admin || view.Address().Has(host)
}

// currentName returns the name that an owner has after all renames.
func currentName(view *catalog.View, owner string) string {
	if renamed := view.CurrentName(owner); renamed != "" && !view.HasOwner(owner) {
		return renamed
	}
	return owner
}

// In returns the names that apply in a catalog. If the gateway's address in that catalog serves as the base domain, it replaces
// Base, and its former base domains are added to Former.
func (n Names) In(view *catalog.View) Names {
	if a := view.Address(); a.Base(n.Base) != n.Base {
		n.Base, n.Former = a.Name, append(a.FormerBases(n.Base), n.Former...)
	}
	return n
}

func (s *Store) names() Names { return s.opts.Names.In(s.opts.View()) }

// Parent reports whether owners' hosts are right below a name.
func (n Names) Parent(host string) bool {
	label, ok := n.under(host)
	return ok && (label == dockerLabel || label == gatewayLabel)
}

// under reports whether a host is under the base domain or a former base domain, and returns the labels before that domain. The
// labels are empty for the domain itself.
func (n Names) under(host string) (labels string, ok bool) {
	if n.Base == "" {
		return "", false
	}

	for _, base := range append([]string{n.Base}, n.Former...) {
		if host == base {
			return "", true
		}

		before, below := strings.CutSuffix(host, "."+base)
		isLongestBase := below && (!ok || len(before) < len(labels)) // one base domain may be below another
		if isLongestBase {
			labels, ok = before, true
		}
	}
	return labels, ok
}

// Canonical returns the canonical form of a certificate's name. It is like [catalog.CanonicalDomain],
// but allows a leading wildcard label (RFC 9525, section 6.3).
func Canonical(name string) (string, error) {
	if rest, ok := strings.CutPrefix(name, "*."); ok {
		rest, err := catalog.CanonicalDomain(rest)
		return "*." + rest, err
	}
	return catalog.CanonicalDomain(name)
}

// wildcard returns the wildcard name that covers a host, or "".
func wildcard(host string) string {
	_, rest, ok := strings.Cut(host, ".")
	if !ok || !strings.Contains(rest, ".") && rest != "localhost" {
		return "" // *.org belongs to no owner
	}
	return "*." + rest
}
