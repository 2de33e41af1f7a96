package display

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// vocabulary maps a column, and then a code in that column, to the code's display name. A column is a dimension of reports, a
// column of events or a field of the catalog. Countries aren't listed here; [Name] looks them up in the catalog.
var vocabulary = map[string]map[string]string{
	"type": {
		"manifest-fetch":  "pull",
		"blob-fetch":      "layer",
		"binary-download": "download",
		"index-fetch":     "package index",
		"package-install": "install",
		"pixel-fetch":     "view",
		"file-check":      "file check",
		"update-check":    "update check",
	},
	"sender": {report.Person: "People", report.Automation: "Automation", "": "Unclassified"},
	"network_type": {
		"hosting": "Cloud or data center", "isp": "Internet provider", "education": "Education", "government": "Government", "business": "Company",
		"other": "Shared or private network",
	},
	"package_type": {
		string(catalog.Docker): "Image", string(catalog.File): "File", string(catalog.Python): "Python",
		string(catalog.NPM): "npm", string(catalog.Hackage): "Hackage", string(catalog.Event): "Events",
	},
	"client_class": {"client": "Command-line tool", "browser": "Browser", "mirror": "Mirror", "automation": "Automation", "bot": "Bot"},
	"uncounted": {
		"head": "only checked that the file exists", "method": "not a download", "blob": "layer of an image", "index": "package index",
		"companion": "signature or metadata", "range": "part of a download", "prefetch": "prefetched by a browser", "bot": "bot",
		"inspection": "image inspected, not pulled", "withdrawn": "refused, withdrawn", "missing": "no such file",
		"conditional": "checked for a newer file", "route": "excluded by the route", "same-pull": "part of a counted pull",
		"excluded": "excluded by an admin", "check": "check by the gateway", "update-check": "active installation", "visit": "opened in a browser",
	},
	"bot":     YesOrNo,
	"counted": YesOrNo,

	"domain_state": {
		string(catalog.Asserted): "Added by operator", string(catalog.Pending): "Waiting for DNS records", string(catalog.Ready): "Ready to switch",
		string(catalog.Verified): "Verified", string(catalog.Failing): "DNS check failing", string(catalog.Lost): "No longer verified",
	},
	"dns_record": {
		string(catalog.RecordRight): "Correct", string(catalog.RecordMissing): "Missing",
		string(catalog.RecordWrong): "Wrong value", string(catalog.RecordUnknown): "Could not be checked",
	},
	"route": {
		"template": "Template", "regexp": "Regular expression", "catch-all": "Everything below", "check": "Update checks",
		"image": "Image", "collection": "Collection", "python": "Python", "event": "Events",
	},
	"scope": {
		string(catalog.ScopeRead): "view packages, members and statistics", string(catalog.ScopeWrite): "change them, import events",
		string(catalog.ScopeExport): "download events", string(catalog.ScopeSQL): "run SQL queries", string(catalog.ScopeCluster): "manage nodes and users",
	},
	"object": {
		string(catalog.KindLogin): "sign-in settings", string(catalog.KindSignInLink): "sign-in link", string(catalog.KindToken): "API token",
		string(catalog.KindCredential): "registry credential", string(catalog.KindDomainCheck): "domain check", string(catalog.KindDataKey): "data key",
		string(catalog.KindFormerName): "former name", string(catalog.KindShare): "shared link",
	},
}

// YesOrNo holds the display names for true and false.
var YesOrNo = map[string]string{"true": "yes", "false": "no"}

// Name returns the display name of a code in the given column. A code without a display name is returned unchanged.
func Name(column, code string) string {
	if column == "country" {
		return cmp.Or(catalog.CountryNames()[code], code)
	}
	return cmp.Or(vocabulary[column][code], code)
}

// CodeOf is the inverse of [Name]: it returns the code for a display name, ignoring case. It also accepts the code itself. Any
// other text is returned unchanged.
func CodeOf(column, text string) string {
	if column == "country" {
		code := strings.ToUpper(text)
		if catalog.CountryNames()[code] != "" {
			return code
		}
		return cmp.Or(catalog.CountryCode(text), text)
	}

	for code, name := range vocabulary[column] {
		if strings.EqualFold(name, text) {
			return code
		}
	}
	return text
}

// CodeColumns returns the indexes of the columns that hold codes with names. Booleans aren't codes.
func CodeColumns(columns []string) []int {
	var codes []int
	for i, column := range columns {
		hasNames := column == "country" || vocabulary[column] != nil
		isBoolean := vocabulary[column]["true"] != ""
		if hasNames && !isBoolean {
			codes = append(codes, i)
		}
	}
	return codes
}

// Unknown is shown where an event has no value.
const Unknown = "Unknown"

// PackageName returns the name of a package with its owner.
func PackageName(p *catalog.Package) string { return p.Owner + "/" + p.Name }

// HasReleases reports whether a package has a page of releases, which is true for the types whose downloads go through the gateway.
func HasReleases(p *catalog.Package) bool {
	return p.Type == catalog.File || p.Type == catalog.Python || p.Type == catalog.Docker
}

// ReleasesPath returns the path of the page with a package's releases.
func ReleasesPath(p *catalog.Package) string { return URL("/releases", [][2]string{{"package", p.ID}}) }

// TypeHints describe package types by their contents and clients.
var TypeHints = map[catalog.PackageType]string{
	catalog.Docker:  "Containers and charts: docker pull, podman, helm",
	catalog.File:    "Archives, installers, scripts: curl, browsers, apt",
	catalog.Python:  "Projects of a package index: pip, uv",
	catalog.NPM:     "Installs reported by the package itself",
	catalog.Hackage: "Haskell packages, with download counts that you import",
	catalog.Event:   "Events that your software sends, such as starts and upgrades",
}

// TypeName returns the name of a package type.
func TypeName(t catalog.PackageType) string { return Name("package_type", string(t)) }

// PackageTypes are in the order of menus.
var PackageTypes = []catalog.PackageType{
	catalog.Docker, catalog.File, catalog.Python, catalog.NPM, catalog.Event, catalog.Hackage,
}

// PackagePath returns the path of a package's page. Names may contain slashes.
func PackagePath(p *catalog.Package) string {
	prefix := "/packages/" + url.PathEscape(p.Owner) + "/" + url.PathEscape(string(p.Type)) + "/"

	parts := strings.Split(p.Name, "/")
	for i, part := range parts {
		if part == "." || part == ".." || part == "" {
			// Servers remove such segments from paths, so the slashes are escaped too.
			return prefix + url.PathEscape(p.Name)
		}
		parts[i] = url.PathEscape(part)
	}
	return prefix + strings.Join(parts, "/")
}

// EncodeQuery returns parameters as a query string. It keeps "!", which is allowed there (RFC 3986,
// section 3.4), so that "client!=pip" stays readable.
func EncodeQuery(pairs [][2]string) string {
	var b strings.Builder
	for i, p := range pairs {
		if i > 0 {
			b.WriteByte('&')
		}
		b.WriteString(strings.ReplaceAll(url.QueryEscape(p[0]), "%21", "!"))
		b.WriteByte('=')
		b.WriteString(url.QueryEscape(p[1]))
	}
	return b.String()
}

// URL returns a path with parameters.
func URL(path string, pairs [][2]string) string {
	if len(pairs) == 0 {
		return path
	}
	return path + "?" + EncodeQuery(pairs)
}
