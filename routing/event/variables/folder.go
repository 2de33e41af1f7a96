package variables

import "strings"

// folderVersion looks for a version in a file's folders, starting with the innermost. It skips the version of an operating
// system, as in /ubuntu/22.04/. A folder whose name is just a version takes precedence over a folder that is named like a tag,
// such as cli-v1.2.0.
func folderVersion(dir, stem string) string {
	tagged := ""
	for dir != "" {
		var folder string
		dir, folder = cutLast(dir, '/')
		if !HasVersion(folder) {
			continue
		}

		version := versionIn(folder)
		_, parent := cutLast(dir, '/')
		switch {
		case version == "" || isPlatformWord(lower(parent)):
		case strings.TrimLeft(folder, "vV") == version:
			return version
		case tagged == "":
			tagged = tagVersion(folder, version, stem)
		}
	}
	return tagged
}

// tagVersion returns the whole version of a folder that is named like a tag, such as cli@1.2.0 or v1.2.0+k3s1, or else "".
// version is the part that [versionIn] finds, and stem is the name of the file.
func tagVersion(folder, version, stem string) string {
	before, after, _ := strings.Cut(folder, version)
	product := strings.TrimRight(strings.TrimSuffix(before, "v"), "-_@")

	// A two-part number that doesn't follow "v", "@" or the file's own name is usually the release of an operating system, as in
	// openSUSE_Leap_15.5 or 22.04-lts.
	isMarked := strings.HasSuffix(before, "v") || strings.HasSuffix(before, "@")
	isOwn := isNamed(stem, product)
	if !isMarked && !isOwn && strings.Count(version, ".") < 2 {
		return ""
	}

	lastWord := lower(product[strings.LastIndexFunc(product, isSeparator)+1:])
	if !isOwn && (systems[lastWord] != "" || runtimes[lastWord]) {
		return ""
	}

	if !isVersionSuffix(after) {
		return version
	}
	return folder[len(before):]
}

// withSuffixOfFolder extends version by a suffix that follows it in both the file name and the folder, such as "+k0s.0" in
// /v1.2.0+k0s.0/k0s-v1.2.0+k0s.0-amd64. The file name alone doesn't show where such a version ends. The parameter "name" is the
// part of the file name that starts with the version.
func withSuffixOfFolder(dir, name, version string) string {
	_, folder := cutLast(strings.TrimSuffix(dir, "/"), '/')
	_, suffix, _ := strings.Cut(folder, version)
	if isVersionSuffix(suffix) && strings.HasPrefix(name[len(version):], suffix) {
		return name[:len(version)+len(suffix)]
	}
	return version
}

// isVersionSuffix reports whether the text after a version's numbers is part of the version. "-stable" is, but "-linux" isn't.
func isVersionSuffix(text string) bool {
	if text == "" {
		return false
	}

	startsWithSeparator := text[0] == '-' || text[0] == '+' || text[0] == '.'
	return startsWithSeparator && !namesPlatform(text)
}
