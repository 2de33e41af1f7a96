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

	"amzn": "amzn", "amazon": "amzn", "amazonlinux": "amzn",

	"suse": "suse", "opensuse": "suse", "sle": "suse", "sles": "suse", "leap": "suse", "lp": "suse", "tumbleweed": "suse",

	"mga": "mga", "mageia": "mga",
	"azl": "azl", "azurelinux": "azl",
}

// needsNumber has the words that name a family only with a number.
var needsNumber = []string{"el", "fc", "ol", "lp", "stream", "amazon"}

var (
	rpmWords    = regexp.MustCompile(`[a-z0-9]+|` + versionMark)
	namedNumber = regexp.MustCompile(`^([a-z]*)([0-9]{0,4})$`)
)

// parseRPMDistribution returns the distribution that a text in lower case names, or "".
func parseRPMDistribution(text string) (wholeFamily string) {
	words := append(rpmWords.FindAllString(text, -1), "")
	for i, word := range words {
		m := namedNumber.FindStringSubmatch(word)
		if m == nil || rpmFamilies[m[1]] == "" {
			continue
		}

		family, number := rpmFamilies[m[1]], m[2]
		if next := namedNumber.FindStringSubmatch(words[i+1]); next != nil && next[1] == "" { // as in fedora-42
			number = cmp.Or(number, next[2])
		}
		if family == "suse" { // lp156 is Leap 15.6
			number = number[:min(len(number), 2)]
		}

		if number != "" {
			return family + number
		}
		if !slices.Contains(needsNumber, word) {
			wholeFamily = family
		}
	}
	return wholeFamily
}

func familyOf(distribution string) string { return strings.TrimRight(distribution, "0123456789") }

func (rpm) builtFor(file string, c Content) string {
	// The project's own name and numbers say nothing about it: fedora-tools-42-1.noarch.rpm.
	numbers, rest := splitVersion(c.Version)
	plain := func(text string) string { return strings.ReplaceAll(strings.ToLower(text), "_", "-") }
	file = markVersion(strings.Replace(plain(file), plain(c.Name), "", 1), numbers)

	byRelease, byName := parseRPMDistribution(plain(rest)), parseRPMDistribution(file)
	return cmp.Or(byRelease, byName)
}

func (rpm) knownDistributions() []string { return nil }

// offers gives a distribution its own builds, those for its family, and those that name none.
func (rpm) offers(all []*alternatives, distributions []string) map[string][]*Entry {
	var files []*Entry // of the highest release first
	for _, a := range slices.Backward(all) {
		files = append(files, a.files...)
	}

	offers := map[string][]*Entry{}
	for _, name := range distributions {
		suitable := []string{name, familyOf(name), ""}
		rank := func(e *Entry) int { return slices.Index(suitable, e.BuiltFor) }

		offers[name] = slices.DeleteFunc(slices.Clone(files), func(e *Entry) bool { return rank(e) < 0 })
		slices.SortStableFunc(offers[name], func(a, b *Entry) int {
			stableFirst := cmp.Compare(b.Suite, a.Suite)
			return cmp.Or(stableFirst, cmp.Compare(rank(a), rank(b)))
		})
	}
	return offers
}

// clientFolder matches the family and the major release in a folder such as el9.4/, el7Server/ or fcrawhide/.
var clientFolder = regexp.MustCompile(`^([a-z]+?)(?:-?([0-9]+)|rawhide|latest|/)`)

// rpmListFor returns which of an index's distributions has the lists for a client's folder, which may be empty.
func rpmListFor(folder string, distributions []string) string {
	if m := clientFolder.FindStringSubmatch(folder); m != nil {
		family := rpmFamilies[m[1]]
		for _, name := range []string{family + m[2], family} {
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
