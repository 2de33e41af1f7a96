package figures

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// maxHeld is the maximum number of networks that one correction changes. A URL must have room for their numbers.
const maxHeld = 500

// holder is a company, or the owner of networks as the network database names it.
type holder struct {
	By   report.Dimension // company or network_owner
	Name string

	Networks []heldNetwork // those that a correction changes
	Foreign  []heldNetwork // networks of others from which the company's events came
	More     bool          // there are more than maxHeld
}

// heldNetwork is a network with the label that the catalog gives it, or else with its latest event's label.
type heldNetwork struct {
	report.Network
	Entry *catalog.Network // may be nil
}

// holderIn returns the holder that URL parameters name, without its networks.
func holderIn(v url.Values) (holder, error) {
	for _, by := range networks {
		if name := v.Get(string(by)); name != "" && page.Readable(name) {
			return holder{By: by, Name: name}, nil
		}
	}
	return holder{}, page.ErrNotFound
}

// IsCompany reports whether the holder was chosen as a company, and not as a network.
func (h holder) IsCompany() bool { return h.By == report.ByCompany }

// Company returns the holder's name if it is a company. Otherwise, it returns the company that all its networks are labeled with,
// or "" if they disagree.
func (h holder) Company() string {
	if h.IsCompany() {
		return h.Name
	}
	if len(h.Networks) == 0 {
		return ""
	}

	name := h.Networks[0].Company
	if slices.ContainsFunc(h.Networks, func(n heldNetwork) bool { return !sameCompany(n.Company, name) }) {
		return ""
	}
	return name
}

// Count returns the number of networks that a correction changes.
func (h holder) Count() int64 { return int64(len(h.Networks)) }

// Fixed returns the number of stored requests that keep their label after a correction.
func (h holder) Fixed() (requests int64) {
	for _, n := range h.Networks {
		requests += n.Fixed
	}
	return requests
}

// IsCorrectable reports whether a correction would change the label of any of the holder's requests.
func (h holder) IsCorrectable() bool {
	return slices.ContainsFunc(h.Networks, func(n heldNetwork) bool { return n.Entry != nil || n.Requests > n.Fixed })
}

// query selects the holder's events of all owners and all time.
func (h holder) query() report.Query {
	return report.Query{Bots: true, Filters: []report.Filter{{Dimension: h.By, Values: []string{h.Name}}}}
}

func sameCompany(a, b string) bool { return a != "" && b != "" && company.Key(a) == company.Key(b) }

// loadNetworks fills in the networks that the holder's events came from. For a company, it also includes the networks that the
// catalog assigns to that company.
func (s *handler) loadNetworks(ctx context.Context, h *holder) error {
	found, err := s.opts.Reports.Networks(ctx, h.query(), maxHeld+1)
	if err != nil {
		return err
	}

	cat := s.Catalog()
	if h.IsCompany() {
		for _, entry := range entriesOf(cat, h.Name) {
			if !slices.ContainsFunc(found, func(n report.Network) bool { return n.ASN == entry.Number }) {
				found = append(found, report.Network{ASN: entry.Number})
			}
		}
	}
	h.More = len(found) > maxHeld

	for _, n := range found[:min(len(found), maxHeld)] {
		wanted := catalog.Network{Number: n.ASN}
		held := withEntry(n, cat.NetworkByName(wanted.Name()))

		// An address range, an import or a database can attribute events from a provider's network to the company. Such a network
		// must not be corrected: a catalog entry for its ASN would relabel all of the provider's customers.
		isOwn := !h.IsCompany() || sameCompany(n.Owner, h.Name) || held.Entry != nil && sameCompany(held.Entry.Company, h.Name)
		if isOwn {
			h.Networks = append(h.Networks, held)
		} else {
			h.Foreign = append(h.Foreign, held)
		}
	}
	return nil
}

// withEntry returns n with the label from its catalog entry, if entry isn't nil. The label in n comes from stored events, and may
// be outdated because events are relabeled with a delay.
func withEntry(n report.Network, entry *catalog.Network) heldNetwork {
	if entry != nil {
		n.Type, n.Company = string(entry.Type), ""
		if entry.Type.Tells() {
			n.Company = company.Name(cmp.Or(entry.Company, n.Owner))
		}
	}
	return heldNetwork{Network: n, Entry: entry}
}

// entriesOf returns the catalog's entries that give an ASN to a company.
func entriesOf(cat *catalog.View, name string) (entries []*catalog.Network) {
	for entry := range cat.Networks() {
		if entry.Number != 0 && sameCompany(entry.Company, name) {
			entries = append(entries, entry)
		}
	}
	return entries
}

// knownCompany looks up a company by any spelling of its name, and returns its known name and domain. The name is empty if the
// company is neither in the catalog nor in the statistics.
func (s *handler) knownCompany(ctx context.Context, spelling string) (name, domain string, err error) {
	for _, entry := range entriesOf(s.Catalog(), spelling) {
		name, domain = entry.Company, cmp.Or(domain, entry.Domain)
	}

	parts, err := s.opts.Reports.Breakdown(ctx, holder{By: report.ByCompany, Name: spelling}.query(), report.ByCompany, 1)
	if err != nil || len(parts) == 0 {
		return name, domain, err
	}

	// Databases and imports may have domains that the catalog refuses.
	if recorded, err := catalog.CanonicalDomain(strings.ToLower(parts[0].Domain)); err == nil {
		domain = cmp.Or(domain, recorded)
	}
	return cmp.Or(name, parts[0].Key), domain, nil
}

// successor returns the company to which a correction has reassigned the named company's networks, or "".
func (s *handler) successor(ctx context.Context, st state, name string) string {
	if s.Catalog().Count(catalog.KindNetwork) == 0 {
		return ""
	}

	q := report.Query{Owner: st.owner, Reach: st.query().Reach, PackageID: st.query().PackageID, Bots: st.bots, Filters: []report.Filter{{Dimension: report.ByNetworkOwner, Contains: name}}}
	found, _ := s.opts.Reports.Networks(ctx, q, maxHeld) // on an error, report no successor
	for _, n := range found {
		if sameCompany(n.Owner, name) && n.Company != "" && !sameCompany(n.Company, name) {
			return n.Company
		}
	}
	return ""
}

// otherCompanies returns companies to merge a holder with: first those whose name begins with the same word, then those
// with the most downloads.
func (s *handler) otherCompanies(ctx context.Context, h holder) ([]string, error) {
	const searched = 5000
	q := report.Query{Measure: report.Downloads, Filters: []report.Filter{{Dimension: report.ByCompany, Values: []string{""}, Exclude: true}}}
	rows, err := s.opts.Reports.Top(ctx, q, report.ByCompany, searched)

	var similar, rest []string
	word, own := firstWord(company.Name(h.Name)), h.Company()
	for _, row := range rows {
		switch {
		case row.Key == own, row.Key == report.Others:
		case firstWord(row.Key) == word:
			similar = append(similar, row.Key)
		default:
			rest = append(rest, row.Key)
		}
	}

	all := slices.Concat(similar, rest)
	return all[:min(len(all), page.MaxListed)], err
}

func firstWord(name string) string {
	word, _, _ := strings.Cut(strings.ToLower(name), " ")
	return word
}
