package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/node/api"
)

// shares returns the downloads of the package's releases, or nil if there are none to show. The list of releases is useful without
// them, so an error only causes a warning.
func (c *ofPackage) shares(ctx context.Context, env *environment) *api.ReleasesReport {
	var shares api.ReleasesReport
	id, err := c.packageID(ctx, string(c.Owner), c.Package)
	if err == nil {
		err = c.ask(ctx, http.MethodGet, "/v1/reports/"+url.PathEscape(string(c.Owner))+"/releases", url.Values{"package": {id}}, nil, &shares)
	}

	if err != nil {
		fmt.Fprintln(env.stderr, "warning: cannot read the shares of the releases:", err)
	}

	if err != nil || shares.Total == 0 {
		return nil
	}
	return &shares
}

// writeReleasesWithShares writes the table of releases with each one's share of the downloads.
func writeReleasesWithShares(w io.Writer, all []api.PackageRelease, shares *api.ReleasesReport) error {
	err := list(output{Output: "table"}, w, all, "VERSION,SHARE,DATE,FILES OR TAGS,STATE", func(r api.PackageRelease) []any {
		share := fmt.Sprintf("%5s", display.Percent(shares.Downloads[r.Version], shares.Total))
		return slices.Insert(releaseCells(r), 1, any(share))
	})
	if err != nil {
		return err
	}

	_, err = fmt.Fprintf(w, "\nShares are of %s, %s (UTC).\n", display.Plural(shares.Total, "download", "downloads"), display.Dates(shares.From, shares.To))
	return err
}
