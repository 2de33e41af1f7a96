package draft

import (
	"context"

	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/tools/paste"
)

// ExplainPasted is like [routing.Previewer.Explain], but the question's URL may be an install command, such as a docker pull line.
// Of its URLs, it explains the first that a package or collection serves, or else the first.
func ExplainPasted(ctx context.Context, gateway *routing.Previewer, t *table.Table, q routing.Question) (first table.Explanation) {
	urls, _ := paste.Requests(q.URL)
	if len(urls) == 0 {
		return gateway.Explain(ctx, t, q)
	}

	for i, url := range urls {
		q.URL = url
		e := gateway.Explain(ctx, t, q)
		if e.Package != nil || e.Collection != nil || e.Hidden {
			return e
		}

		// A command may name other URLs too, so prefer one whose host is served.
		if i == 0 || first.Owner == "" && e.Owner != "" {
			first = e
		}
	}
	return first
}
