package table

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Hosts returns all hosts that are served, sorted by name.
func (t *Table) Hosts() []*Host {
	return t.hostsWhere(func(h *Host) bool { return h.serves })
}

// hostsWhere returns the hosts for which keep returns true, whether they are served or not, sorted by name and owner.
func (t *Table) hostsWhere(keep func(*Host) bool) []*Host {
	var hosts []*Host
	t.hosts.all(func(_ uint64, slot hostSlot) bool {
		for h := slot.host; h != nil; h = h.other {
			if keep(h) {
				hosts = append(hosts, h)
			}
		}
		return true
	})

	slices.SortFunc(hosts, func(a, b *Host) int {
		return cmp.Or(strings.Compare(a.name, b.name), strings.Compare(a.owner, b.owner))
	})
	return hosts
}

// Rules returns all rules of the host in the order in which they are tried.
func (h *Host) Rules() []*Rule {
	var rules []*Rule
	add := func(r *Rule) bool {
		rules = append(rules, r)
		return true
	}
	h.rules(add)
	for _, k := range []RuleKind{ImageRule, CollectionRule, PythonRule} {
		h.allNamed(k, add)
	}

	sortAsTried(rules, func(r *Rule) *Rule { return r })
	return rules
}

// ImageRegexp returns a regular expression, without anchors and groups, for the public names of a
// rule's images.
func (r *Rule) ImageRegexp() string {
	if r.Kind == ImageRule {
		return regexp.QuoteMeta(r.Package.Image.PublicName())
	}
	return strings.TrimSuffix(strings.TrimPrefix(r.rest.image.re.String(), "(?s)^"), "$")
}

// String names the rule as explanations do, such as "template /dl/{version}.tgz of acme/rocket".
func (r *Rule) String() string {
	what := fmt.Sprintf("%s %s of %s", r.Kind, r.ref().Pattern, r.Owner())
	if r.Package != nil {
		what += "/" + r.Package.Name
	}
	return what
}
