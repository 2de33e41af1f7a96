package repository

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// A distribution for rpm is a family and its major release, as in el9, or a whole family, as in el.

// rpmFamilies has the families by the words that name them.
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

// needsNumber has the words that name a family only with a number.
var needsNumber = []string{"el", "fc", "ol", "al", "oe", "lp", "stream", "amazon"}

var (
	rpmWords    = regexp.MustCompile(`[a-z0-9]+|` + versionMark)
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

func (rpm) builtFor(file string, c Content) string {
	// The project's own name and numbers say nothing about it: fedora-tools-42-1.noarch.rpm.
	numbers, rest := splitVersion(c.Version)
	plain := func(text string) string { return strings.ReplaceAll(strings.ToLower(text), "_", "-") }
	file = markVersion(strings.Replace(plain(file), plain(c.Name), "", 1), numbers)

	byRelease, byName := parseRPMDistribution(plain(rest)), parseRPMDistribution(file)
	return cmp.Or(byRelease, byName)
}

func (rpm) knownDistributions() []string { return nil }

func (rpm) offers(all []*alternatives, distributions []string) map[string][]*Entry {
	offers := map[string][]*Entry{}
	for _, name := range distributions {
		for _, a := range slices.Backward(all) { // the highest release first
			offers[name] = append(offers[name], a.rpmsFor(name)...)
		}

		stableFirst := func(a, b *Entry) int { return cmp.Compare(b.Suite, a.Suite) }
		slices.SortStableFunc(offers[name], stableFirst)
	}
	return offers
}

// rpmsFor returns the builds for a distribution, or else those for its family, or else those that name none. If it got them
// all, a client would prefer the release 1.static to 1.el9.
func (a *alternatives) rpmsFor(distribution string) []*Entry {
	for _, target := range []string{distribution, familyOf(distribution), ""} {
		files := slices.DeleteFunc(slices.Clone(a.files), func(e *Entry) bool { return e.BuiltFor != target })
		if len(files) > 0 {
			return files
		}
	}
	return nil
}

// clientFolder matches the family and the major release in a folder such as el9.4/, el7Server/ or fcrawhide/.
var clientFolder = regexp.MustCompile(`^([a-z]+?)(?:-?([0-9]+)|rawhide|latest|/)`)

// rpmListFor returns which of an index's distributions has the lists for a client's folder, which may be empty.
func rpmListFor(folder string, distributions []string) string {
	if m := clientFolder.FindStringSubmatch(folder); m != nil {
		family := rpmFamilies[m[1]]
		for _, name := range []string{majorRelease(family, m[2]), m[1], family} {
			if slices.Contains(distributions, name) {
				return name
			}
		}
	}
	return otherDistribution
}

// followingUpgrades returns the folder for a .repo file. The client completes that of a family with its release, so it
// gets the right builds after an upgrade of its system.
func followingUpgrades(folder string) string {
	if family := rpmFamilies[strings.TrimSuffix(folder, "/")]; family != "" {
		return family + "$releasever/"
	}
	return folder
}
