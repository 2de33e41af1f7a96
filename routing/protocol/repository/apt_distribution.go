package repository

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
)

// distribution is a release of Debian or Ubuntu.
type distribution struct {
	family string // debian or ubuntu; empty if unknown
	number int    // such as 12, or 2204 for 22.04; 0 stands for the whole family
}

var codenames = map[string]distribution{
	"jessie": {"debian", 8}, "stretch": {"debian", 9}, "buster": {"debian", 10}, "bullseye": {"debian", 11},
	"bookworm": {"debian", 12}, "trixie": {"debian", 13}, "forky": {"debian", 14}, "duke": {"debian", 15},

	"trusty": {"ubuntu", 1404}, "xenial": {"ubuntu", 1604}, "bionic": {"ubuntu", 1804}, "focal": {"ubuntu", 2004},
	"groovy": {"ubuntu", 2010}, "hirsute": {"ubuntu", 2104}, "impish": {"ubuntu", 2110}, "jammy": {"ubuntu", 2204},
	"kinetic": {"ubuntu", 2210}, "lunar": {"ubuntu", 2304}, "mantic": {"ubuntu", 2310}, "noble": {"ubuntu", 2404},
	"oracular": {"ubuntu", 2410}, "plucky": {"ubuntu", 2504}, "questing": {"ubuntu", 2510}, "resolute": {"ubuntu", 2604},

	"sid": {"debian", 99},
}

// derivatives are the codenames of LMDE, Devuan, Parrot and Kali, with those of the Debian releases that they are made from. Clients
// may ask for them. In the name of a file, they mean nothing.
var derivatives = map[string]string{
	"debbie": "buster", "elsie": "bullseye", "faye": "bookworm", "gigi": "trixie",
	"beowulf": "buster", "chimaera": "bullseye", "daedalus": "bookworm", "excalibur": "trixie",
	"ara": "bullseye", "lory": "bookworm", "echo": "trixie", "kali-rolling": "forky", // Kali follows Debian's testing
}

// versionMark takes the place of a project's own version in the texts for [parseDistribution].
const versionMark = "="

var (
	letters = regexp.MustCompile(`[a-z]+`)

	// debianNumber matches debian-12, deb12u1 and bpo12.
	debianNumber = regexp.MustCompile(`(?:debian[-_.]?|(?:^|[^a-z0-9])(?:deb|bpo))([89]|[12][0-9])(?:$|u[0-9]|[^a-z0-9])`)

	// ubuntuNumbers have the year, and the month unless it is April, in their groups.
	ubuntuNumbers = []*regexp.Regexp{
		regexp.MustCompile(`(?:ubuntu[-_.]?(?:[0-9]\.)?|[^a-z]ubu?)([1-4][0-9])[-_.]?(04|10)(?:$|[^0-9])`),  // ubuntu_2204, 0ubuntu0.22.04.1
		regexp.MustCompile(`(?:^|[^0-9])ubuntu[-_.]?([1-4][02468])()(?:$|[^0-9])`),                          // ubuntu22, but not the revision 1ubuntu22
		regexp.MustCompile(versionMark + `.*[-_~+.u]([1-4][02468])\.(04)(?:\.[0-9])?(?:$|[^0-9.]|\.[a-z])`), // 1.0~22.04
		regexp.MustCompile(versionMark + `.*[-_~+u](2[0-9])\.(04|10)(?:$|[^0-9.]|\.[a-z])`),                 // 1.0_25.10
	}

	familyWord = regexp.MustCompile(`(?:^|[^a-z0-9])(debian|ubuntu)(?:$|[^a-z0-9])`)

	// versionNumbers matches the beginning of a Debian version, and in its group the project's own numbers.
	versionNumbers = regexp.MustCompile(`^(?:[0-9]+:)?([0-9]+(?:\.[0-9]+)*)`)
	moreNumbers    = regexp.MustCompile(`^\.?[0-9]`)
)

// parseDistribution returns the release that a text in lower case names, or the zero value.
func parseDistribution(text string) distribution {
	for _, word := range letters.FindAllString(text, -1) {
		if d, ok := codenames[word]; ok {
			return d
		}
	}

	if m := debianNumber.FindStringSubmatch(text); m != nil {
		number, _ := strconv.Atoi(m[1])
		return distribution{"debian", number}
	}
	for _, pattern := range ubuntuNumbers {
		if m := pattern.FindStringSubmatch(text); m != nil {
			number, _ := strconv.Atoi(m[1] + cmp.Or(m[2], "04"))
			return distribution{"ubuntu", number}
		}
	}
	return distribution{}
}

// builtFor returns the distribution that the name or the version of a .deb names, or the zero value.
func builtFor(file string, d Content) distribution {
	// The project's own name and numbers say nothing about it: lunar-lander_22.04_all.deb.
	numbers, rest := splitVersion(d.Version)
	dashes := strings.NewReplacer("_", "-")
	file = strings.Replace(dashes.Replace(strings.ToLower(file)), dashes.Replace(d.Name), "", 1)
	file = markVersion(file, numbers)

	found := cmp.Or(parseDistribution(file), parseDistribution(versionMark+strings.ToLower(rest)))
	if m := familyWord.FindStringSubmatch(file); m != nil {
		return cmp.Or(found, distribution{family: m[1]})
	}
	return found
}

// splitVersion splits a Debian version such as 1:2.0~jammy into 2.0 and ~jammy.
func splitVersion(version string) (numbers, rest string) {
	m := versionNumbers.FindStringSubmatch(version)
	if m == nil {
		return "", version
	}
	return m[1], version[len(m[0]):]
}

// markVersion puts [versionMark] at the first place in the name of a file where the numbers of its version stand alone.
func markVersion(file, numbers string) string {
	for i := range file {
		rest, found := strings.CutPrefix(file[i:], numbers)
		beginsWord := i == 0 || file[i-1] == '-' || file[i-1] == 'v'
		if found && beginsWord && !moreNumbers.MatchString(rest) {
			return file[:i] + versionMark + rest
		}
	}
	return file
}

// String returns the codename, or else a name such as ubuntu28.04 or debian. It is empty for the zero value.
func (d distribution) String() string {
	for name, known := range codenames {
		if known == d {
			return name
		}
	}

	switch {
	case d.number == 0:
		return d.family
	case d.family == "ubuntu":
		return fmt.Sprintf("ubuntu%d.%02d", d.number/100, d.number%100)
	}
	return d.family + strconv.Itoa(d.number)
}

// distributionNamed is the reverse of [distribution.String]. It also reads other spellings, such as debian12.
func distributionNamed(name string) distribution {
	if name == "debian" || name == "ubuntu" {
		return distribution{family: name}
	}
	return parseDistribution(cmp.Or(derivatives[name], name))
}

// month returns about when a distribution appeared, such as 2204, to compare those of both families. One that is unknown
// is probably newer than this program.
func (d distribution) month() int {
	switch {
	case d.family == "":
		return math.MaxInt32
	case d.family == "debian" && d.number > 0:
		return (2*d.number-1)*100 + 7 // in the summer of each odd year
	}
	return d.number
}
