package figures

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/ui/page"
)

// showsShares reports whether the lists show shares. They do so only while the filter whose share they show is set. Shared links
// never show shares, because their readers must not learn the unfiltered counts.
func (st state) showsShares() bool {
	isShared := func(f report.Filter) bool { return f.Dimension == st.share || st.share == report.AllFilters }
	return st.link == nil && slices.ContainsFunc(st.filters, isShared)
}

// shareIn returns the dimension whose share a list shows, or "" if it shows counts.
func (st state) shareIn(list report.Dimension) report.Dimension {
	if !st.showsShares() || !st.query().HasShare(list, st.share) {
		return ""
	}
	return st.share
}

// shareLinks returns the links that choose between counts and the share of each filter, or none on a page without filters or lists.
func (st state) shareLinks() []page.Link {
	if len(st.filters) == 0 || st.list != "" && !isListPath(st.list) {
		return nil
	}

	link := func(label, name string, of report.Dimension) page.Link {
		other := st
		other.share = of
		return page.Link{Label: label, Name: name, Href: other.href(), Current: other.href() == st.href()}
	}

	links := []page.Link{link("Counts", "Show how many match the filters", "")}
	var offered []report.Dimension
	for _, f := range st.filters {
		if slices.Contains(offered, f.Dimension) {
			continue
		}
		offered = append(offered, f.Dimension)

		name, isVariable := strings.CutPrefix(string(f.Dimension), variablePrefix)
		if !isVariable {
			name = strings.ToLower(labeled(f.Dimension).One)
		}
		links = append(links, link("Percent: "+name, "Show what percentage of each row matches this filter", f.Dimension))
	}

	if len(offered) == 1 {
		links[1].Label, links[1].Current = "Percent that match", st.showsShares()
	}
	return links
}
