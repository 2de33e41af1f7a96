package variables

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// Programs send their system as their language names it: "Linux-6.8.0-x86_64-with-glibc2.39" in Python, "Windows Server 2022"
// in Java, or the name of a distribution. Unlike the names of files, these have words of any kind after the system.

// wordSize matches the size of a machine word, which Python's platform.architecture() returns on any processor.
var wordSize = regexp.MustCompile(`(?:32|64)[-_ ]?bits?`)

// leadingSystems maps the first words of a system's name, joined without separators, to its platform. Names with the word
// "linux" need no entry.
var leadingSystems = systemsByName(map[string]string{
	"linux": "almalinux alpine amzn arch archlinux azurelinux bottlerocket cachyos centos containeroptimizedos debian " +
		"elementaryos endeavouros fedora flatcar gentoo kali linuxmint manjaro mariner nixos opensuse openwrt oraclelinux " +
		"photon popos raspberrypios raspbian redhat rhel rocky sles suse talos ubuntu wolfi zorin",
	"macos":   "darwin macos macosx osx",
	"windows": "cygwin microsoftwindows mingw msys win windows",
	"android": "android", "ios": "ios ipados", "sunos": "illumos solaris sunos",
	"aix": "aix", "dragonfly": "dragonfly", "freebsd": "freebsd", "netbsd": "netbsd", "openbsd": "openbsd",
})

// maxLeadingWords is the number of words in the longest of leadingSystems.
const maxLeadingWords = 3

func systemsByName(namesOf map[string]string) map[string]string {
	found := map[string]string{}
	for system, names := range namesOf {
		for name := range strings.FieldsSeq(names) {
			found[name] = system
		}
	}
	return found
}

// ReportedPlatform translates the name that a program sends for its system into one that [NormalizePlatform] knows, such as
// linux-amd64. It returns other names as they are.
func ReportedPlatform(name string) string {
	if name == "" {
		return ""
	}

	plain := lower(strings.TrimSpace(name))
	hasWordSize := wordSize.MatchString(plain)
	if _, _, isKnown := readPlatform(plain); isKnown && !hasWordSize {
		return name
	}

	words := reportedWords(plain)
	system, arch := reportedSystem(words), firstArch(words)
	switch {
	case system != "" && arch != "":
		return system + "-" + arch
	case system != "" || hasWordSize && len(words) <= 1:
		return cmp.Or(system, arch)
	}
	return name
}

// ReportedArch returns the name that a program sends for its architecture, or "" if it only gives the size of a word.
func ReportedArch(name string) string {
	plain := lower(strings.TrimSpace(name))
	if plain == "32" || plain == "64" || wordSize.MatchString(plain) {
		return firstArch(reportedWords(plain))
	}
	return name
}

var compoundArches = strings.NewReplacer("x86_64", "amd64", "x86-64", "amd64")

// reportedWords splits a lower-case name into words, and leaves out the size of a machine word.
func reportedWords(name string) []string {
	name = wordSize.ReplaceAllString(compoundArches.Replace(name), " ")
	return strings.FieldsFunc(name, func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') })
}

// reportedSystem returns the platform that the words of a name begin with or contain, or "".
func reportedSystem(words []string) string {
	if len(words) > 0 && archOf(words[0]) != "" { // as in Ruby's x64-mingw-ucrt
		words = words[1:]
	}

	leading := ""
	for n := 1; n <= min(len(words), maxLeadingWords); n++ {
		withoutRelease := strings.TrimRight(strings.Join(words[:n], ""), "0123456789")
		leading = cmp.Or(leading, leadingSystems[withoutRelease])
	}

	if leading != "android" && slices.Contains(words, "linux") {
		return "linux"
	}
	return leading
}

// firstArch returns the first architecture among some words, or "". Later ones are less exact: Python calls a Mac
// "macOS-14.5-arm64-arm" or "macOS-12.7-x86_64-i386".
func firstArch(words []string) string {
	for _, word := range words {
		isKernelBuild := word == "386"
		if arch := archOf(word); arch != "" && !isKernelBuild {
			return arch
		}
	}
	return ""
}
