package releases

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
)

// channelColumn is a column of the list of releases, with one service's downloads of all time.
type channelColumn struct {
	publiccounts.Counter
	downloads map[string]int64 // by versionKey
}

// Downloads returns the count of a release as text, or "" if the service has none.
func (c channelColumn) Downloads(version string) string {
	n, ok := c.downloads[versionKey(version)]
	if !ok {
		return ""
	}
	return display.Number(n)
}

func versionKey(version string) string { return strings.ToLower(catalog.BareVersion(version)) }

// channelColumns returns a column for each of a package's counters that counts versions.
func channelColumns(p *catalog.Package, counters []publiccounts.Counter) (columns []channelColumn) {
	for _, c := range counters {
		products := slices.DeleteFunc(slices.Clone(releases.Products(p)), func(product releases.Product) bool {
			return !strings.EqualFold(string(product.Project), c.Page())
		})

		column := channelColumn{Counter: c, downloads: map[string]int64{}}
		for tag, n := range c.Versions {
			if version := versionOfTag(products, tag); version != "" {
				column.downloads[versionKey(version)] += n
			}
		}
		if len(column.downloads) > 0 {
			columns = append(columns, column)
		}
	}
	return columns
}

// versionOfTag returns the version in a tag, or "" if the tag belongs to another product of the repository. Without products, the
// tag is the version.
func versionOfTag(products []releases.Product, tag string) string {
	if len(products) == 0 {
		return tag
	}
	for _, product := range products {
		if version := product.Version(tag); version != "" {
			return version
		}
	}
	return ""
}
