// Package distro knows the releases of Debian and Ubuntu, and how folders, files and versions name them.
package distro

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
)

// Distribution is a release of Debian or Ubuntu.
type Distribution struct {
	Family string // debian or ubuntu; empty if unknown
	Number int    // such as 12, or 2204 for 22.04; 0 stands for the whole family
}

var codenames = map[string]Distribution{
	"jessie": {"debian", 8}, "stretch": {"debian", 9}, "buster": {"debian", 10}, "bullseye": {"debian", 11},
	"bookworm": {"debian", 12}, "trixie": {"debian", 13}, "forky": {"debian", 14}, "duke": {"debian", 15},

	"trusty": {"ubuntu", 1404}, "xenial": {"ubuntu", 1604}, "bionic": {"ubuntu", 1804}, "focal": {"ubuntu", 2004},
	"groovy": {"ubuntu", 2010}, "hirsute": {"ubuntu", 2104}, "impish": {"ubuntu", 2110}, "jammy": {"ubuntu", 2204},
	"kinetic": {"ubuntu", 2210}, "lunar": {"ubuntu", 2304}, "mantic": {"ubuntu", 2310}, "noble": {"ubuntu", 2404},
	"oracular": {"ubuntu", 2410}, "plucky": {"ubuntu", 2504}, "questing": {"ubuntu", 2510}, "resolute": {"ubuntu", 2604},

	"sid": {"debian", sid},
}

// sid is the number of Debian's unstable suite, which is newer than all releases.
const sid = 99

// Codenames returns the known codenames of both families, sorted.
func Codenames() []string { return slices.Sorted(maps.Keys(codenames)) }

// derivatives maps the codenames of LMDE, Devuan, Parrot and Kali to the Debian releases that they are based on. These codenames
// are recognized in clients' requests, but not in file names.
var derivatives = map[string]string{
	"debbie": "buster", "elsie": "bullseye", "faye": "bookworm", "gigi": "trixie",
	"beowulf": "buster", "chimaera": "bullseye", "daedalus": "bookworm", "excalibur": "trixie",
	"ara": "bullseye", "lory": "bookworm", "echo": "trixie", "kali-rolling": "forky", // Kali follows Debian's testing
}

// VersionMark takes the place of a project's own version in the texts for [Parse].
const VersionMark = "="

var (
	letters = regexp.MustCompile(`[a-z]+`)

	// debianNumber matches debian-12, deb12u1 and bpo12.
	debianNumber = regexp.MustCompile(`(?:debian[-_.]?|(?:^|[^a-z0-9])(?:deb|bpo))([89]|[12][0-9])(?:$|u[0-9]|[^a-z0-9])`)

	// ubuntuNumbers match Ubuntu's release numbers. The first group captures the year, and the second the month; empty means
	// April.
	ubuntuNumbers = []*regexp.Regexp{
		regexp.MustCompile(`(?:ubuntu[-_.]?(?:[0-9]\.)?|[^a-z]ubu?)([1-4][0-9])[-_.]?(04|10)(?:$|[^0-9])`),  // ubuntu_2204, 0ubuntu0.22.04.1
		regexp.MustCompile(`(?:^|[^0-9])ubuntu[-_.]?([1-4][02468])()(?:$|[^0-9])`),                          // ubuntu22, but not the revision 1ubuntu22
		regexp.MustCompile(VersionMark + `.*[-_~+.u]([1-4][02468])\.(04)(?:\.[0-9])?(?:$|[^0-9.]|\.[a-z])`), // 1.0~22.04
		regexp.MustCompile(VersionMark + `.*[-_~+u](2[0-9])\.(04|10)(?:$|[^0-9.]|\.[a-z])`),                 // 1.0_25.10
	}
)

// Parse returns the release that a text in lower case names, or the zero value.
func Parse(text string) Distribution {
	for _, word := range letters.FindAllString(text, -1) {
		if d, ok := codenames[word]; ok {
			return d
		}
	}

	if m := debianNumber.FindStringSubmatch(text); m != nil {
		number, _ := strconv.Atoi(m[1])
		return Distribution{"debian", number}
	}
	for _, pattern := range ubuntuNumbers {
		if m := pattern.FindStringSubmatch(text); m != nil {
			number, _ := strconv.Atoi(m[1] + cmp.Or(m[2], "04"))
			return Distribution{"ubuntu", number}
		}
	}
	return Distribution{}
}

// String returns the codename, or else a name such as ubuntu28.04 or debian. It is empty for the zero value.
func (d Distribution) String() string {
	for name, known := range codenames {
		if known == d {
			return name
		}
	}

	return d.Family + d.Version()
}

// Version returns the number as people write it, such as 12 or 22.04. It is empty for a whole family.
func (d Distribution) Version() string {
	switch {
	case d.Number == 0:
		return ""
	case d.Number == sid:
		return "sid"
	case d.Family == "ubuntu":
		return fmt.Sprintf("%d.%02d", d.Number/100, d.Number%100)
	}
	return strconv.Itoa(d.Number)
}

// IsDerivative reports whether a codename belongs to a derivative of Debian, such as Kali.
func IsDerivative(name string) bool { return derivatives[name] != "" }

// Named is the reverse of [Distribution.String]. It also reads other spellings, such as debian12.
func Named(name string) Distribution {
	if name == "debian" || name == "ubuntu" {
		return Distribution{Family: name}
	}
	return Parse(cmp.Or(derivatives[name], name))
}

// Month returns the approximate release month as YYMM, such as 2204, so that Debian and Ubuntu releases can be compared. An
// unknown distribution sorts last, because it is probably newer than this program.
func (d Distribution) Month() int {
	switch {
	case d.Family == "":
		return math.MaxInt32
	case d.Family == "debian" && d.Number > 0:
		return (2*d.Number-1)*100 + 7 // Debian is released in the summer of each odd year
	}
	return d.Number
}
