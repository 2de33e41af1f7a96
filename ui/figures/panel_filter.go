package figures

import (
	"context"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// fields are the variables that the filter form offers.
type fields struct {
	frame
	Variables []dimension
}

// add offers a dimension if it is a variable that isn't offered yet.
func (p *fields) add(d report.Dimension) {
	if v := labeled(d); d.IsVariable() && d.Known() && !slices.Contains(p.Variables, v) {
		p.Variables = append(p.Variables, v)
	}
}

// addShown offers the variables that have a panel on a package's page. shown may be nil.
func (p *fields) addShown(shown *variables) {
	if shown == nil {
		return
	}

	for _, g := range shown.Groups {
		for _, v := range g.Panels {
			p.add(v.Dimension.Key)
		}
	}
}

// filteredVariables returns the variables that are known without a report: those in the filters.
func (st state) filteredVariables() fields {
	p := fields{ID: "fields", URL: st.at("/panel/fields")}
	for _, f := range st.filters {
		p.add(f.Dimension)
	}
	return p
}

// fields adds the most frequent variables of the period and of today. Finding them reads single events, so the browser asks only
// when the Filter menu is opened.
func (s *handler) fields(ctx context.Context, st state) *fields {
	p := st.filteredVariables()
	q := st.additive().untilNow().query().OfPackages()
	rows, _, err := report.TopWithinRetention(ctx, s.opts.Reports, q, report.ByVariable, longList)
	s.settle(ctx, &p.frame, err)

	for _, row := range rows {
		p.add(report.OfVariable(row.Key))
	}
	return &p
}

// values are suggestions for the filter form.
type values struct {
	frame
	Labels []string
}

// valuesPanel returns the most frequent values of a dimension for the filter form. It applies
// the other filters of the page.
func (s *handler) valuesPanel(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	d, ok := dimensionOf(v.Get("add"))
	if !ok {
		return page.ErrNotFound
	}
	v.Del("add") // it isn't a filter here
	st, err := s.panelState(r.Context(), v, user)
	if err != nil {
		return err
	}
	st.filters = slices.DeleteFunc(st.filters, func(f report.Filter) bool { return f.Dimension == d.Key })
	return s.servePanel(w, r, st.viewer(), "values", func(ctx context.Context) panel {
		p, names := &values{ID: "values"}, s.namer(st)
		rows, err := s.opts.Reports.Top(ctx, st.query(), d.Key, longList)
		s.settle(ctx, &p.frame, err)
		for _, row := range rows {
			switch pkg := names.pkg(row.Key); {
			case d.Key == report.ByPackage && pkg != nil: // an image and its files often have the same name
				p.Labels = append(p.Labels, string(pkg.Type)+"/"+pkg.Name)
			case row.Key != "":
				p.Labels = append(p.Labels, names.label(d.Key, row.Key))
			}
		}
		return p
	})
}
