package figures

import (
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// networkPath is the page that excludes a range of addresses.
const networkPath = "/exclusions/network"

// networkPage is the form for an exclusion of the user's own network.
type networkPage struct {
	page.Layout
	Owner  string
	Owners []page.Link // to choose from first; none: the owner is known
	Action string
	Back   string // URL of the list
	Past   string // URL of the page that excludes stored events
	Own    string // the user's network; empty: unknown
	Notes  []string
	No     *page.Refused

	CIDR, Last, Reason string
}

// networkOf returns the range that a client's other requests probably come from, or "". IPv6 clients change the
// last 64 bits of their address (RFC 8981).
func networkOf(addr netip.Addr) string {
	addr = addr.Unmap().WithZone("")
	switch {
	case addr.Is4():
		return netip.PrefixFrom(addr, 32).String()
	case addr.Is6():
		return netip.PrefixFrom(addr, 64).Masked().String()
	}
	return ""
}

func (s *handler) networkForm(w http.ResponseWriter, r *http.Request, user *catalog.User, no *page.Refused) error {
	st := s.ownerState(r, user)
	st.list = networkPath
	st, owners := s.withOneOwner(st)
	if !s.MayEdit(user, st.owner) {
		return page.ErrReadOnly
	}

	own := networkOf(s.opts.Address(r))
	data := networkPage{
		Layout: s.Layout(r, user, "Don’t count my network", "overview"), Owner: st.owner, Owners: owners, No: no,
		Action: st.href(), Back: display.URL(exclusionsPath, st.ownerAndZone()), Past: st.excludeURL(),
		Own: own, CIDR: own, Reason: "Network of " + user.Name,
	}
	if no != nil {
		data.CIDR, data.Last, data.Reason = strings.TrimSpace(no.Form.Get("cidr")), no.Form.Get("to"), no.Form.Get("reason")
	}
	data.Notes = display.RangeNotes(data.CIDR)
	return s.Render(w, r, page.StatusOf(no), "exclude-network.gohtml", data)
}

func (s *handler) excludeNetwork(_ http.ResponseWriter, r *http.Request, _ *catalog.User) (string, error) {
	refuse := func(field, message string) (string, error) {
		return "", &page.Refused{Part: "exclusion", Wrong: field, Message: message}
	}

	cidr := strings.TrimSpace(r.PostFormValue("cidr"))
	if _, err := catalog.CanonicalCIDR(cidr); err != nil {
		return refuse("cidr", "The address is not valid. Use a format like 192.0.2.7, 192.0.2.0/24 or 2001:db8::/64.")
	}

	in := map[string]string{"cidr": cidr}
	if last := r.PostFormValue("to"); last != "" {
		day, err := time.Parse(time.DateOnly, last)
		if err != nil || !day.AddDate(0, 0, 1).After(s.Now()) {
			return refuse("to", "The last day must be today or later, because only new events are excluded.")
		}
		in["to"] = last
	}

	// Excluded events can't be restored, so the user must see all warnings for this range first.
	seen := display.RangeNotes(r.PostFormValue("shown"))
	if slices.ContainsFunc(display.RangeNotes(cidr), func(note string) bool { return !slices.Contains(seen, note) }) {
		return refuse("", "Nothing is excluded yet. This address has new notes: read them, then submit the form again.")
	}
	return s.createExclusion(r, in, "network")
}
