package schema

import "github.com/tallygate/tallygate/cluster/catalog"

// packageKeys are the keys of all packages.
var packageKeys = []key{
	ownerKey,
	idKey,
	required("name", nonEmptyText, "A name that is unique for its owner and type."),
	required("type", choice(catalog.PackageTypes()...), "What the package serves or counts. Use docker for images. The type decides its other keys."),
	optional("short_description", text, "One line for its page."),
	optional("long_description", text, "A longer text for its page."),
	optional("website", text, "The URL of its website."),
	optional("domains", texts,
		"The domains that serve it, or [] for the owner's host. To keep that host beside a domain, list default_host too. If you leave the key out, they stay."),
	notesKey,
	optional("public_counts", channels, "More channels for public counts, such as github.com/acme/rocket or npm:rocket."),
	optional("hidden_public_counts", channels, "Channels to hide, because they were derived from the package's URLs but aren't yours."),
	optional("advisories", entries("advisory"), "Known vulnerabilities. [] removes them. If you leave the key out, they stay."),
	optional("withdrawn", entries("withdrawal"), "Withdrawn versions. A file can only add a withdrawal."),
}

// channels also accepts mappings with one key, because that is how YAML reads "npm: rocket" without quotes.
var channels = list(value{Type: []string{"string", "object"}, MaxProperties: 1}).orNull()

// typedKeys are the keys that only some types have. [catalog.PackageType.Allows] says which.
var typedKeys = []key{
	// Images
	optional("image", nonEmptyText, "What people pull today, such as ghcr.io/acme/rocket, instead of backend_registry and repository_name."),
	optional("backend_registry", nonEmptyText, "The registry that hosts the image, as host[:port]."),
	optional("repository_name", text, `The repository at the registry. Default: OWNER/NAME, or NAME if it has a "/".`),
	optional("public_name", text, "The name in docker pull. Default: repository_name."),
	optional("failover_registries", texts, "Registries with the same repository. They are tried in order if the registry is down."),
	proxyImagesKey, plainHTTPKey, privatePullsKey, tokenHostKey, serveStoredKey, mirrorsKey,

	// Python projects
	optional("project", text, "The name in pip install. Default: the package's name."),
	optional("repository_url", text, "The origin's package index. Default without files: https://pypi.org/simple/."),
	optional("failover_indexes", texts, "Package indexes that are tried in order if the origin is down."),
	optional("files", entries("python-file"), "The distributions to serve, instead of the origin's index."),

	// Files
	optional("installer", installer(), "The one-line installer: true, false to remove it, or its settings."),
	optional("listed", boolean, "Show the package and its download command on the front page. With an installer, it is always shown."),
	optional("latest_of_host", boolean, "Let latest follow the host even to a patch release of an older series."),
	optional("apt", boolean, "List the .deb files of releases in the domain's apt repository."),
	optional("rpm", boolean, "List the .rpm files of releases in the domain's rpm repository."),

	// Files and events
	optional("routes", entries("route"), "The paths that it serves. You can write the keys of a single route directly in the package."),
	optional("first_match", boolean, "Try the routes in the file's order. Default: false, so the most specific route wins."),
	optional("all_variables", boolean, "Remove the list of variables to record."),
	optional("public_page", boolean, "Publish a page about what is collected. An event package needs variables for that."),
	optional("opt_out", text, "How to opt out, for the public page. Default: set DO_NOT_TRACK=1."),

	// Events
	optional("access_tokens", texts, "The tokens that may post events. With [], no one may. If you leave the key out, the tokens stay."),
	optional("token_hashes", texts, "The SHA-256 hashes of such tokens, in hex."),
	optional("restricted", boolean, "false removes the tokens, so that anyone may post events, as for a new package without tokens."),
}

// recordedVariableKeys can be set in a package, or in the route of an update check.
var recordedVariableKeys = []key{
	optional("installation_id", text, `The variable that identifies an installation in events and update checks, or "" for none.`),
	optional("variables", list(nonEmptyText), "Record only these variables of events and update checks, and version, platform and page."),
}

// installer returns a boolean or a mapping.
func installer() value {
	v := mapping([]key{
		optional("program", text, "The name of the installed file. Default: the package's name."),
		optional("programs", texts, "More programs to install from the archive."),
		optional("main", boolean, "Also serve the scripts at /install.sh and /install.ps1."),
		optional("files", mappingOf(text), `The file for each platform, as in {linux/amd64: "rocket-{version}.tgz", windows/arm64: none}.`),
	})
	v.Type = append(v.Type, boolean.Type...)
	v.Pattern = boolean.Pattern
	return v
}

var advisoryKeys = []key{
	required("id", nonEmptyText, "A name such as ACME-2026-1."),
	required("affected", nonEmptyText, `The affected versions, such as ">= 1.0, < 1.2".`),
	optional("fixed", text, "The version that fixes the vulnerability."),
	optional("summary", text, "One line about the vulnerability."),
	optional("severity", text, "How severe it is, such as high."),
	optional("url", text, "The URL of a page with details."),
	optional("published", text, "When it was published, such as 2026-11-30."),
}

var withdrawalKeys = []key{
	required("version", nonEmptyText, "The version to withdraw, such as 1.4.2."),
	required("reason", nonEmptyText, "One line that clients show."),
	optional("previous", text, "The version to which latest and moving tags go back."),
	optional("digests", mappingOf(text), "The digest of each of the version's image tags."),
}

var routeKeys = []key{
	required("incoming_path", nonEmptyText, "The path that clients request, such as /dl/{version}/{platform}.tgz."),
	optional("outgoing_url", nonEmptyText.orNull(), "The origin's URL, with the variables of the path. Without it, the route answers 200 and counts."),
	optional("kind", optionalChoice(catalog.TemplateRoute, catalog.RegexpRoute, catalog.CatchAllRoute, catalog.CheckRoute),
		"How the path is matched, or check for update checks. Default: catch-all if the path ends with /*, else template."),
	optional("failover_origins", texts, "Outgoing URLs to use while the origin is down or refuses files."),
	mirrorsKey,
	optional("platform_urls", platformURLs(), "Other outgoing URLs for the clients of some operating systems."),
	optional("version", text, `Fills in {version} if the path has none: latest, a series such as "1.4", or a variable such as "{series}".`),
	optional("always_proxy", boolean, "Send a small file itself instead of a redirect. If you leave the key out, it stays."),
	optional("redirect_status", redirectStatus, "The status of the redirect. Default: 302, or 307 for methods other than GET and HEAD."),
	optional("counts", boolean, "true counts every file as a download, and false none. By default, files such as checksums don't count."),
	optional("latest_version", text, "The version that update checks announce. Default: the newest version of the package's files."),
}

// listedRouteKeys are the keys that a route only has in the list of routes.
var listedRouteKeys = []key{domainKey}

var domainKey = optional("domain", text, `Serve it only on this domain, or with "" on all domains of the package. If you leave the key out, it stays.`)

// redirectStatus also accepts a status in quotes, and zero for the default.
var redirectStatus = value{AnyOf: []value{
	{Enum: []any{301, 302, 307, 308, 0}},
	{Type: []string{"string", "null"}, Pattern: `^(\+?0*30[1278]|[+-]?0+)$`},
}}

func platformURLs() value {
	var keys []key
	for _, platform := range catalog.RoutePlatforms {
		keys = append(keys, optional(platform, nonEmptyText, "The outgoing URL for clients on "+platform+"."))
	}
	return mapping(keys).orNull()
}

var mirrorsKey = optional("mirrors", entries("mirror"), "Origins that some clients use first.")

var mirrorKeys = []key{
	required("for", list(nonEmptyText), "The clients: countries (CN), regions (europe), networks (AS64500), address ranges or company domains."),
	required("origin", nonEmptyText, "The mirror, in the same form as the general origin."),
}

var pythonFileKeys = []key{
	required("file_name", nonEmptyText, "The distribution's file, such as rocket-1.0-py3-none-any.whl."),
	required("version", nonEmptyText, "The release, such as 1.0."),
	required("url", nonEmptyText, "The URL of the file."),
	optional("hash_type", text, "The algorithm of hash, such as sha256."),
	optional("hash", text, "The file's hash, in lower-case hex digits."),
	optional("requires_python", text, `The versions of Python that it supports, such as ">=3.9".`),
	optional("upload_time", text, "A time such as 2026-11-30T09:05:00Z, for installers that skip new files. Default: when the file was added."),
	optional("gpg_sig", boolean, "Whether the origin has a GPG signature of the file."),
	domainKey,
}
