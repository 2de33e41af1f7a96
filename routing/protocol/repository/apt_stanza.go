package repository

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// relation matches one package of a field such as Depends, with its version.
const relation = `[^\x00-\x20,|()\[\]<=>]+\s*(?:\(\s*[<=>]{1,2}\s*[^\x00-\x20,|()<=>]+\s*\)\s*)?`

var (
	field     = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9_.+-]*):(.*\n(?:[ \t]+\S.*\n)*)`)
	sizeField = regexp.MustCompile(`(?m)^Size: ([0-9]+)$`)
	archName  = regexp.MustCompile(`^[a-z0-9-]{1,32}$`)

	// packageName matches the package names that dpkg and apt accept. Debian's policy is stricter: it allows neither "_" nor
	// single-letter names.
	packageName = regexp.MustCompile(`^[a-z0-9][a-z0-9+._-]*$`)

	// debianVersion matches the versions that dpkg accepts. An invalid version such as v1.1 must not be listed, because apt would
	// rank it above all later, valid versions.
	debianVersion = regexp.MustCompile(`^(?:[0-9]+:[0-9][0-9A-Za-z.+~:-]*|[0-9][0-9A-Za-z.+~-]*)$`)

	// ownField matches the fields that only a repository may set, so they aren't copied from a control file. For example, apt
	// fails on a Description-md5 that isn't a valid MD5 sum.
	ownField = regexp.MustCompile(`^(?:filename|size|md5sum|sha[0-9]+|description-md5)$`)

	// Fields such as Depends must be validated. A single list of relations that apt can't parse breaks apt for all repositories
	// of a machine, and a list that ends with "|" crashes apt.
	relationField = regexp.MustCompile(`^(?:pre-depends|depends|recommends|suggests|enhances|conflicts|breaks|replaces|provides)$`)
	relations     = regexp.MustCompile(`^(?:` + relation + `(?:[,|]\s*` + relation + `)*,?)?$`)

	// knownValues lists the valid values of some fields. For any other value, apt prints a warning on every run and ignores the field.
	knownValues = map[string]*regexp.Regexp{
		"essential":                yesOrNo,
		"important":                yesOrNo,
		"protected":                yesOrNo,
		"multi-arch":               regexp.MustCompile(`^(?:no|same|foreign|allowed)$`),
		"provides":                 regexp.MustCompile(`^[^|<>]+$`),
		"phased-update-percentage": regexp.MustCompile(`^(?:100|[0-9]{1,2})$`),
	}
	sameForAll = regexp.MustCompile(`(?mi)^Multi-Arch:\s*same\s*\n`) // apt warns about this field if the architecture is "all"
	yesOrNo    = regexp.MustCompile(`^(?i:yes|no|true|false)$`)
)

// describe builds the [Content] of a .deb from its control file. It validates strictly, because one bad stanza would break apt
// for the whole repository, and a stanza with an empty line could inject entries for other packages.
func describe(control, sha256 string, size int64) Content {
	var stanza strings.Builder
	values := map[string]string{}
	for rest := strings.TrimSpace(strings.ToValidUTF8(control, "?")) + "\n"; rest != ""; {
		m := field.FindStringSubmatch(rest)
		if m == nil {
			return Content{SHA256: sha256, Invalid: fmt.Sprintf("its control file is invalid at %.40q", rest)}
		}
		name, value := strings.ToLower(m[1]), strings.TrimSpace(m[2])

		switch {
		case values[name] != "":
			return Content{SHA256: sha256, Invalid: fmt.Sprintf("its control file has the field %.40s twice", m[1])}
		case relationField.MatchString(name) && !relations.MatchString(value):
			return Content{SHA256: sha256, Invalid: fmt.Sprintf("its field %s is invalid: %.80q", m[1], value)}
		case isCopied(name, value):
			stanza.WriteString(m[0])
		}
		values[name], rest = value, rest[len(m[0]):]
	}

	d := Content{SHA256: sha256, Name: strings.ToLower(values["package"]), Version: values["version"], Arch: values["architecture"]}
	if !packageName.MatchString(d.Name) {
		return Content{SHA256: sha256, Invalid: fmt.Sprintf("its control file lacks a valid Package: %.40q must begin with a letter or digit, and may also have +, -, . and _", d.Name)}
	}
	if !archName.MatchString(d.Arch) {
		return Content{SHA256: sha256, Invalid: fmt.Sprintf("its control file lacks a valid Architecture: replace %.40q with one such as amd64 or all", d.Arch)}
	}
	if !debianVersion.MatchString(d.Version) || strings.HasSuffix(d.Version, "-") {
		return Content{SHA256: sha256, Invalid: fmt.Sprintf("dpkg refuses its version %.40q; write one such as 1.2.0 or 1.2.0-1", d.Version)}
	}

	fmt.Fprintf(&stanza, "Filename: pool/%s/%s_%s.deb\nSize: %d\nSHA256: %[1]s\n\n", sha256, d.Name, d.Arch, size)
	d.Stanza = stanza.String()
	if d.Arch == "all" {
		d.Stanza = sameForAll.ReplaceAllString(d.Stanza, "")
	}
	return d
}

// isCopied reports whether a field of a control file belongs in Packages. apt fails on an empty Provides.
func isCopied(name, value string) bool {
	if known := knownValues[name]; known != nil {
		return known.MatchString(value)
	}
	return value != "" && !ownField.MatchString(name)
}

// refusedByStricterRules is the start of the error that 0.4.0 and older stored for valid names such as rocket_exporter. Files
// with this error are read again.
const refusedByStricterRules = "its control file lacks a valid Package, Version or Architecture"

// rechecked validates a stored stanza again with the current rules, because 0.3.0 or older may have stored a field
// that breaks apt.
func (d Content) rechecked() Content {
	m := sizeField.FindStringSubmatch(d.Stanza)
	if m == nil {
		return d
	}
	size, _ := strconv.ParseInt(m[1], 10, 64) // [describe] has written it
	return describe(d.Stanza, d.SHA256, size)
}

// recheckDebs validates the contents of a stored index again with the current rules. The map is keyed by SHA-256.
func recheckDebs(contents map[string]Content) {
	for sha256, d := range contents {
		contents[sha256] = d.rechecked()
		if strings.HasPrefix(d.Invalid, refusedByStricterRules) {
			delete(contents, sha256)
		}
	}
}
