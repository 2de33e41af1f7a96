package report

import (
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Dimension is a property by which reports group and filter events.
type Dimension string

// The dimensions. A variable is "variable:NAME".
const (
	ByPackage  Dimension = "package"
	ByVersion  Dimension = "version"
	ByPlatform Dimension = "platform"
	ByArch     Dimension = "arch"
	ByClient   Dimension = "client"
	ByCountry  Dimension = "country"
	ByCompany  Dimension = "company"
	ByRegion   Dimension = "region"
	ByDomain   Dimension = "domain"
	ByPage     Dimension = "page"
	ByType     Dimension = "type"
	ByState    Dimension = "state"
	ByCity     Dimension = "city"

	// ByPath is the requested path, escaped and without its query. It has no rollups, because erasures rewrite paths.
	ByPath Dimension = "path"

	// ByNetworkOwner is the organization behind the network, and ByNetworkType is the kind of network: hosting, isp, education,
	// government, business.
	ByNetworkOwner Dimension = "network_owner"
	ByNetworkType  Dimension = "network_type"

	// ByMajorVersion and ByMinorVersion combine versions: 1.4.2 counts as 1 and as 1.4.
	ByMajorVersion Dimension = "major_version"
	ByMinorVersion Dimension = "minor_version"

	// ByResolvedVersion is like ByVersion, except that a pull by a moving tag or a digest counts under the tag of the release
	// that it delivered, once that release is known. The value isn't stored with events, so a [Selection] can't filter by it.
	ByResolvedVersion Dimension = "resolved_version"

	// BySender is who made the request: event.Person, event.Automation, or unknown.
	BySender Dimension = "sender"
)

// LabeledDimension is a dimension with its singular and plural labels for pages.
type LabeledDimension struct {
	Key  Dimension
	One  string // "Country"
	Many string // "Countries"
}

// LabeledDimensions lists all dimensions except variables, in the order of menus and URLs. Adding an entry named after a text
// column makes the column available as a filter and as a list. Add the dimension to [catalog.FilterNames] too.
var LabeledDimensions = []LabeledDimension{
	{ByPackage, "Package", "Packages"},
	{ByVersion, "Version", "Versions"},
	{ByResolvedVersion, "Release", "Releases"},
	{ByMinorVersion, "Minor version", "Minor versions"},
	{ByMajorVersion, "Major version", "Major versions"},
	{ByPlatform, "Platform", "Platforms"},
	{ByClient, "Client", "Clients"},
	{BySender, "Requests by", "People and automation"},
	{ByCountry, "Country", "Countries"},
	{ByDomain, "Domain", "Domains"},
	{ByArch, "Architecture", "Architectures"},
	{ByCompany, "Company", "Companies"},
	{ByNetworkOwner, "Network", "Networks"},
	{ByNetworkType, "Network type", "Network types"},
	{ByState, "State", "States"},
	{ByCity, "City", "Cities"},
	{ByRegion, "Region", "Regions"},
	{ByPage, "Page", "Pages"},
	{ByPath, "Path", "Paths"},
	{ByType, "Type", "Types"},
}

// columns maps each dimension to the SQL expression that is used to group and filter by it.
var columns = dimensionColumns()

func dimensionColumns() map[Dimension]string {
	all := map[Dimension]string{}
	for _, d := range LabeledDimensions {
		switch {
		case d.Key == ByPackage:
			all[d.Key] = "package_id"
		case d.Key == ByResolvedVersion:
			all[d.Key] = resolvedVersion("version")
		case d.Key.combinesVersions():
			all[d.Key] = shortVersion(d.Key, "version")
		default:
			all[d.Key] = string(d.Key)
		}
	}
	return all
}

// shortVersion returns the expression for the major or minor version of a column. Versions without
// numbers, such as latest, stay as they are.
func shortVersion(d Dimension, column string) string {
	short := versioning.MinorSQL(column)
	if d == ByMajorVersion {
		short = versioning.MajorSQL(column)
	}
	return "coalesce(nullif(" + short + ", ''), " + column + ")"
}

// combinesVersions reports whether a dimension combines the values of ByVersion.
func (d Dimension) combinesVersions() bool { return d == ByMajorVersion || d == ByMinorVersion }

// Known reports whether reports can group and filter by a dimension.
func (d Dimension) Known() bool {
	if name, ok := strings.CutPrefix(string(d), variablePrefix); ok {
		return name != ""
	}
	return columns[d] != ""
}

// IsVariable reports whether the dimension is that of one variable.
func (d Dimension) IsVariable() bool { return strings.HasPrefix(string(d), variablePrefix) }

// IgnoresCase reports whether filters by a dimension ignore upper and lower case. Case matters in package IDs, versions
// (including image tags), pages, paths and variables.
func (d Dimension) IgnoresCase() bool {
	switch d {
	case ByPackage, ByVersion, ByResolvedVersion, ByMinorVersion, ByMajorVersion, ByPage, ByPath:
		return false
	}
	return columns[d] != ""
}

// Dimensions returns all known dimensions except variables, sorted by name.
func Dimensions() []Dimension { return slices.Sorted(maps.Keys(columns)) }
