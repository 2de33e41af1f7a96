package figures

import (
	"cmp"
	"context"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// correctedPath is the page that lists the corrected networks.
const correctedPath = "/networks/corrected"

// correctedURL returns the URL of the list of corrected networks, or "" if the user may not see it.
func (st state) correctedURL() string {
	if !st.user.Operator {
		return ""
	}
	return display.URL(correctedPath, st.ownerAndPeriod())
}

// correctedPage lists the catalog's entries for ASNs, the latest first.
type correctedPage struct {
	page.Layout
	Back string
	Rows []correctedRow
}

type correctedRow struct {
	*catalog.Network
	Owner    string // as the network database names it; may be empty
	TypeName string
	Undo     undoForm
}

func (s *handler) correctedNetworks(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	if !user.Operator {
		return page.ErrOperatorsOnly
	}

	st := s.relabelState(r, user)
	st.list = "/companies"
	data := correctedPage{Layout: s.Layout(r, user, "Corrected networks", "companies"), Back: st.href()}

	names := s.namer(st)
	for entry := range s.Catalog().Networks() {
		if entry.Number != 0 {
			data.Rows = append(data.Rows, correctedRow{
				Network: entry, TypeName: names.label(report.ByNetworkType, string(entry.Type)), Undo: st.undoForm([]*catalog.Network{entry}),
			})
		}
	}
	slices.SortFunc(data.Rows, func(a, b correctedRow) int {
		return cmp.Or(b.UpdatedAt.Compare(a.UpdatedAt), cmp.Compare(a.Number, b.Number))
	})

	s.addOwners(r.Context(), data.Rows)
	return s.Render(w, r, http.StatusOK, "corrected.gohtml", data)
}

// addOwners fills in the owner's name for each network that has stored events. If statistics are unavailable, the
// rows show only ASNs.
func (s *handler) addOwners(ctx context.Context, rows []correctedRow) {
	const searched = 10_000
	if len(rows) == 0 {
		return
	}

	owners := map[uint32]string{}
	s.loadPanels(ctx, func(ctx context.Context) {
		found, _ := s.opts.Reports.Networks(ctx, report.Query{Bots: true}, searched)
		for _, n := range found {
			owners[n.ASN] = n.Owner
		}
	})
	for i := range rows {
		rows[i].Owner = owners[rows[i].Number]
	}
}
