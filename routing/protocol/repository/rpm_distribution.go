package repository

import (
	"cmp"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/routing/releases/distro"
)

// A distribution for rpm is a family and its major release, as in el9, or a whole family, as in el.

// rpmFamilies maps the words in file names and folders to families of distributions.
var rpmFamilies = map[string]string{
	"el": "el", "rhel": "el", "epel": "el", "centos": "el", "stream": "el", "rocky": "el", "rockylinux": "el",
	"alma": "el", "almalinux": "el", "ol": "el", "oraclelinux": "el",

	"fc": "fc", "fedora": "fc",

	"amzn": "amzn", "al": "amzn", "amazon": "amzn", "amazonlinux": "amzn",

	"suse": "suse", "opensuse": "suse", "sle": "suse", "sles": "suse", "leap": "suse", "lp": "suse",

	"mga": "mga", "mageia": "mga",
	"azl": "azl", "azurelinux": "azl",
	"oe": "oe", "openeuler": "oe",
}

// tumbleweed is the release of the family suse that has dates instead of numbers.
const tumbleweed = "tumbleweed"

// needsNumber lists the words that name a family only if a number follows.
var needsNumber = []string{"el", "fc", "ol", "al", "oe", "lp", "stream", "amazon"}

var (
	rpmWords    = regexp.MustCompile(`[a-z0-9]+|` + distro.VersionMark)
	namedNumber = regexp.MustCompile(`^([a-z]*)([0-9]{0,4})$`)
)

// parseRPMDistribution returns the distribution that a text in lower case names, or "".
func parseRPMDistribution(text string) (wholeFamily string) {
	words := append(rpmWords.FindAllString(text, -1), "")
	if slices.Contains(words, tumbleweed) {
		return tumbleweed
	}

	for i, word := range words {
		m := namedNumber.FindStringSubmatch(word)
		if m == nil || rpmFamilies[m[1]] == "" {
			continue
		}

		family, number := rpmFamilies[m[1]], m[2]
		if next := namedNumber.FindStringSubmatch(words[i+1]); next != nil && next[1] == "" { // as in fedora-42
			number = cmp.Or(number, next[2])
		}

		if number != "" {
			return majorRelease(family, number)
		}
		if !slices.Contains(needsNumber, word) {
			wholeFamily = family
		}
	}
	return wholeFamily
}

// majorRelease returns the distribution for a number that may include the minor release.
func majorRelease(family, number string) string {
	switch {
	case family == "suse" && len(number) == len("20261231"):
		return tumbleweed
	case family == "suse" && len(number) > 2: // lp156 is Leap 15.6
		return family + number[:2]
	case family == "el" && number >= "60": // rhel93 is RHEL 9.3
		return family + number[:1]
	}
	return family + number
}

func familyOf(distribution string) string {
	if distribution == tumbleweed {
		return "suse"
	}
	return strings.TrimRight(distribution, "0123456789")
}

// rollingRelease is newer than any numbered release.
const rollingRelease = math.MaxInt

// releaseOf returns the number that orders a distribution within its family, or 0 if it has none.
func releaseOf(distribution string) int {
	switch distribution {
	case tumbleweed:
		return rollingRelease
	case "suse42": // Leap 42 came before Leap 15
		return 0
	}

	number, _ := strconv.Atoi(strings.TrimPrefix(distribution, familyOf(distribution)))
	return number
}

func (rpm) builtFor(file string, c Content) string {
	// Ignore the project's own name and version, which may look like a distribution: fedora-tools-42-1.noarch.rpm.
	numbers, rest := splitVersion(c.Version)
	file = markVersion(strings.Replace(plainName(file), plainName(c.Name), "", 1), numbers)

	byRelease, byName := parseRPMDistribution(plainName(rest)), parseRPMDistribution(file)
	return cmp.Or(byRelease, byName)
}
