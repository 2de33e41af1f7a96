package exports

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"sync"
)

// InsightRollups returns the rollups of [Insights], in the order in which an export lists them.
func InsightRollups() []Rollup { return append(Rollups(), Total) }

// InsightBreakdowns returns the breakdowns of [Insights], in the order in which an export lists them.
func InsightBreakdowns() []Breakdown { return append(Breakdowns(), ByOrigin) }

// Insight is one row of an export of [Insights]. As at the hosted service, each row has the fields of all breakdowns. They are null
// if they don't apply or are unknown.
type Insight struct {
	Date       string      `json:"date"`
	Rollup     Rollup      `json:"rollup"`
	Breakdown  Breakdown   `json:"breakdown"` // the first of Breakdowns
	Breakdowns []Breakdown `json:"breakdowns"`

	// The ID and the name are empty if artifacts are merged.
	Artifact     string `json:"artifact"`
	ArtifactName string `json:"artifact_name"`
	ArtifactType string `json:"artifact_type" enum:"package,tracking-pixel"`

	CompanyName   *string `json:"company_name"`
	CompanyDomain *string `json:"company_domain"`
	CloudName     *string `json:"cloud_provider_name"`
	CloudDomain   *string `json:"cloud_provider_domain"`
	Country       *string `json:"country"`
	Platform      *string `json:"platform"`
	Version       *string `json:"version"`
	Client        *string `json:"client"`
	Variable      *string `json:"variable"`
	Value         *string `json:"value"`
	Domain        *string `json:"domain"`
	Referer       *string `json:"referer"`
	OriginID      *string `json:"origin_id"`

	// Unique counts follow the rules of [Aggregate.Unique].
	Total           int64 `json:"total"`
	UniqueOrigins   int64 `json:"unique_origins"`
	UniqueEndpoints int64 `json:"unique_endpoints"`
}

// insights writes the counts of packages and pixels, as JSON lines or as the array "data" of one object.
func (x *export) insights(ctx context.Context) error {
	var begin, separator, end string
	if x.q.Format == JSON {
		begin, separator, end = `{"data":[`, ",", "]}\n"
	}

	// The buffer holds back the beginning if the export is refused. Its errors persist, so Encode or Flush returns them.
	out := bufio.NewWriterSize(x.w, 64<<10)
	enc := json.NewEncoder(out)
	_, _ = out.WriteString(begin)

	nameOf, before := x.artifactNames(), ""
	err := x.count(ctx, func(c *count) error {
		_, _ = out.WriteString(before)
		before = separator

		row := c.insight()
		if !x.q.Merged {
			row.ArtifactName = cmp.Or(nameOf(c.Artifact), c.recordedName)
		}
		return enc.Encode(row)
	})
	if err != nil {
		return err
	}

	_, _ = out.WriteString(end)
	return out.Flush()
}

// artifactNames returns a function that finds the latest name of a package or pixel, or "" if the store's catalog lacks it.
func (x *export) artifactNames() func(id string) string {
	view := x.opts.Store.Catalog()
	if view == nil {
		return func(string) string { return "" }
	}

	ids := sync.OnceValue(view.IDs)
	return func(id string) string {
		if p := view.Package(id); p != nil {
			return p.Name
		}
		if p := view.Pixel(id); p != nil {
			return p.Name
		}
		_, name := ids().Deleted(id)
		return name
	}
}

// insight returns a line as a row of insights, without the artifact's name.
func (c *count) insight() Insight {
	artifactType := "package"
	if c.isPixel {
		artifactType = "tracking-pixel"
	}

	return Insight{
		Date: c.Date, Rollup: c.Rollup, Breakdown: c.Breakdown, Breakdowns: c.set,
		Artifact: c.Artifact, ArtifactType: artifactType,

		CompanyName: orNull(c.CompanyName), CompanyDomain: orNull(c.CompanyDomain),
		CloudName: orNull(c.CloudName), CloudDomain: orNull(c.CloudDomain),
		Country: orNull(c.Country), Platform: orNull(c.Platform), Version: orNull(c.Version), Client: orNull(c.Client),
		Variable: orNull(c.Variable), Value: orNull(c.Value),
		Domain: orNull(c.Domain), Referer: orNull(c.Referer), OriginID: orNull(c.OriginID),

		Total: c.Total, UniqueOrigins: c.Unique, UniqueEndpoints: c.endpoints,
	}
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}
