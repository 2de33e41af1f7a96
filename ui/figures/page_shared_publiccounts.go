package figures

import (
	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
)

// sharedCounts returns the public counts on a link's page, which has them only if its maker chose so.
func (s *handler) sharedCounts(st state) []publiccounts.Figure {
	if !st.showsPublicCounts() {
		return nil
	}
	return s.opts.Counters.Report(s.Catalog(), st.query(), report.Span{})
}

// hasPublicCounts reports whether a link with this query has any source to show.
func (s *handler) hasPublicCounts(q report.Query) bool {
	return len(s.opts.Counters.Report(s.Catalog(), q, report.Span{})) > 0
}
