package install

import "strings"

// The three installers (install.sh, install.ps1 and the Homebrew formula) share these patterns. So the patterns may only use
// syntax that grep -E, .NET and Ruby have in common, and must not contain spaces or "#". Paths are compared without regard to
// case. They are relative to the program's folder, or to its parent if the folder is "bin".

// unneededPatterns match the files of an archive that no program needs.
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
	`^share/(zsh|fish|elvish|icons|pixmaps|metainfo)/`,
	`^(etc/(init\.d|systemd)|lib/(systemd|udev|sysusers\.d|tmpfiles\.d))/`,
	`\.(service|socket|desktop)$`,
	`^((un)?install[^/]*|setup)\.sh$`,

	// Signatures, debug symbols, and what macOS adds to archives.
	`^[^/]*\.(sig|asc|sha256|pdb)$`,
	`(^|/)(\._[^/]*|\.ds_store)$`,
}

// libraryPatterns match files whose presence shows that a program isn't self-contained. A compiled program without such files is
// installed as a single file, which people can copy elsewhere.
var libraryPatterns = []string{
	`\.(so(\.[0-9]+)*|dylib|dll|jar)$`,
	`(^|/)(lib|lib64|libexec|runtime|jre|node_modules|_internal)/`,
}

// noCommandPatterns match the names of files that aren't installed as commands even if they are executable. Some archives mark
// every file as executable.
var noCommandPatterns = []string{
	`^[^a-z0-9]|[^a-z0-9._+-]`,
	`^(version|makefile|dockerfile|(unins[0-9]+|uninstall|setup)\.exe)$`,
	`\.(json|ya?ml|toml|ini|conf|cfg|env|xml|html|css|csv|sql|db|dat|pem|png|svg|ico|a|h|ps1|gz|zip)$`,
}

const (
	// dataPattern matches the files that a program in bin is likely to read.
	dataPattern = `^(share|etc|conf|config|data|resources|plugins)/`

	// endingPattern matches the suffixes that may follow the program's name in a file name, such as a version or a system. A file
	// with such a name is certainly the program.
	endingPattern = `^(\.(sh|exe|cmd|bat)|[-_.](v?[0-9]|linux|darwin|macos|osx|apple-darwin|ubuntu|unknown|universal|win|freebsd|x86|x64|amd64|arm|aarch64).*)?$`

	// buildPattern matches the end of a file's name that isn't part of the command's name. Apart from an extension, that suffix
	// must include a dotted version or a processor, so that cargo-v5 and cargo-apple don't become cargo. The pattern spells out
	// upper and lower case, because portable sed can't ignore case.
	buildPattern = `((` + systemWord + `)*([-_]v?[0-9]+\.[0-9]+|` + processorWord + `)(` + systemWord + `|` + processorWord + `|` + versionWord + `)*)?` +
		`(\.(sh|exe|cmd|bat))?$`

	systemWord    = `[-_.]([Ll]inux(32|64)?|[Dd]arwin|[Mm]ac(os|OS)|osx|[Ww]indows|win(32|64)|[Ff]ree(bsd|BSD)|unknown|apple|pc|gnu|musl|msvc)`
	processorWord = `[-_.](x86|x64|i[36]86|amd64|arm(64|hf|v[5-7]l?)|aarch64|universal)`
	versionWord   = `[-_.](v?[0-9]+|(rc|alpha|beta)[0-9]*)`
)

// patterns returns the placeholders of the installers, each followed by its pattern. The argument is the separator
// between alternatives.
func patterns(or string) []string {
	return []string{
		"@UNNEEDED@", strings.Join(unneededPatterns, or),
		"@LIBRARIES@", strings.Join(libraryPatterns, or),
		"@NO_COMMAND@", strings.Join(noCommandPatterns, or),
		"@DATA@", dataPattern,
		"@ENDINGS@", endingPattern,
		"@BUILD@", buildPattern,
	}
}
