package install

import "strings"

// unneededPatterns match the files of an archive that a program runs without. If an archive has no others, the installers
// take only the program. Otherwise they keep all files, so a missing pattern costs some space, but a wrong one breaks a
// program.
//
// Paths are in lower case. They begin in the program's folder, or above it if that is bin. The syntax is what sed -E,
// .NET and Ruby have in common, without spaces and #.
var unneededPatterns = []string{
	// Documentation.
	`(^|/)(docs?|man|manpages?|manual|examples?|licen[cs]es?)/`,
	`(^|/)(readme|changelog|changes|history|news|release[-_]?notes|authors|contributors|credits)(\.(md|txt|html))?$`,
	`(^|/)((un)?licen[cs]es?|copying|copyright|notices?|patents)([-_][^/.]*)?(\.(md|txt|html|mit|apache|lesser|0))?$`,
	`^third[-_]?party[^/.]*(\.(txt|html))?$`,
	`^[^/]*\.(md|rst|adoc|pdf|example|sample)$`,
	`^[^/.]*[a-z]\.[1-8](\.gz)?$`,

	// Completions.
	`(^|/)([a-z]+[-_]|auto)?complet(e|ions?)(\.d)?/`,
	`^[^/]*(completions?(\.(bash|sh|ps1))?|\.zsh|\.fish)$`,

	// Files that only work elsewhere in the system, and scripts that put them there.
	`^etc/[^/]+/`,
	`\.(service|socket|desktop)$`,
	`^((un)?install[^/]*|setup)\.sh$`,

	// Signatures, debug symbols, and what macOS adds to archives.
	`^[^/]*\.(sig|asc|sha256|pdb)$`,
	`(^|/)(\._[^/]*|\.ds_store)$`,
}

var unneeded = strings.Join(unneededPatterns, "|")
