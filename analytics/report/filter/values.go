package filter

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Values translates the text of a filter into the value that events store. It returns an error if no event can have that value.
// If events can contain the text itself as well as synonyms, it returns them all, the text first.
func (r Reader) Values(d report.Dimension, text string) ([]string, error) {
	switch {
	case !d.Known() || !utf8.ValidString(string(d)):
		return nil, notAFilter(d)
	case !utf8.ValidString(text):
		return nil, impossible(d, text, "encode it as UTF-8")
	case text == "" || text == report.Others || parseRange(d, text) != nil:
		return []string{text}, nil
	case isMeantAsRange(d, text):
		return nil, impossible(d, text, "for a range, filter by version, and write it as 1.*, <1.6 or >=1.2 <1.6")
	case isWord(d) && listOfNames.MatchString(text):
		return nil, impossible(d, text, "for several values, repeat the filter")
	}

	own := strings.ToLower(text)
	others := synonyms(d, own)
	if len(others) > 0 {
		return append([]string{own}, others...), nil
	}

	value, err := r.translate(d, text)
	if err != nil {
		return nil, err
	}
	return []string{value}, nil
}

// listOfNames matches "linux,macos", but not the model "macbookpro18,3".
var listOfNames = regexp.MustCompile(`,\s*[[:alpha:]]`)

// isWord reports whether the values of a dimension are plain names, so that a comma is meant as a list.
func isWord(d report.Dimension) bool {
	return d == report.ByPlatform || d == report.ByArch || d == report.ByClient
}

// translate returns a text as events spell it. A dimension with free text needs no entry in the switch.
func (r Reader) translate(d report.Dimension, text string) (string, error) {
	value := display.CodeOf(string(d), text)
	switch d {
	case report.ByPackage:
		return r.Packages.filterID(value)
	case report.BySender:
		return oneOf(d, value, []string{event.Person, event.Automation})
	case report.ByNetworkType:
		return oneOf(d, value, slicesx.Strings(catalog.NetworkTypes()))
	case report.ByCountry:
		return country(text)
	case report.ByClient:
		return strings.TrimSpace(value), nil
	case report.ByPlatform:
		return platform(value)
	case report.ByArch:
		return architecture(value)
	case report.ByMajorVersion, report.ByMinorVersion:
		return shortVersion(d, value)
	}
	return value, nil
}

// sunOSNames are the names of one platform. New events have the first, but 0.9.0 also stored the others.
var sunOSNames = []string{"sunos", "solaris", "illumos"}

// synonyms returns the other values that events can have for the same thing. For example, a program may send the type "install",
// which is also the name of package-install.
func synonyms(d report.Dimension, value string) []string {
	switch {
	case d == report.ByType && event.TypeNames[value] != "":
		return []string{event.TypeNames[value]}
	case d == report.ByPlatform && slices.Contains(sunOSNames, value):
		return slices.DeleteFunc(slices.Clone(sunOSNames), func(name string) bool { return name == value })
	}
	return nil
}

// Shown returns the values of a filter without the synonyms that [Reader.Values] has added.
func Shown(f report.Filter) []string {
	shown := slices.Clone(f.Values)
	for _, value := range f.Values {
		if slices.Contains(shown, value) { // of values that are each other's synonyms, the first stays
			others := synonyms(f.Dimension, value)
			shown = slices.DeleteFunc(shown, func(v string) bool { return slices.Contains(others, v) })
		}
	}
	return shown
}

func oneOf(d report.Dimension, text string, valid []string) (string, error) {
	value := strings.ToLower(text)
	if !slices.Contains(valid, value) {
		return "", impossible(d, text, "use one of "+strings.Join(valid, ", "))
	}
	return value, nil
}

// country translates a country's name or code into the code. It accepts unassigned two-letter codes, because databases and imports
// contain some. But it refuses abbreviations that people mistake for a code, such as UK, just as the configuration of mirrors does.
func country(text string) (string, error) {
	code := strings.ToUpper(display.CodeOf(string(report.ByCountry), text))
	isMistakenCode := len(text) == 2 && !strings.EqualFold(text, code)
	switch {
	case len(code) != 2:
		return "", impossible(report.ByCountry, text, "use an English name, or a code such as DE")
	case isMistakenCode:
		return "", impossible(report.ByCountry, text, "use "+code)
	}
	return code, nil
}

const emptyIfUnknown = "for events without one, leave the value empty"

func platform(text string) (string, error) {
	system, arch := variables.NormalizePlatform(text)
	switch {
	case system != "" && arch != "":
		return "", impossible(report.ByPlatform, text, "filter by platform "+system+" and arch "+arch)
	case arch != "":
		return "", impossible(report.ByPlatform, text, "filter by arch "+arch)
	case system == "":
		return "", impossible(report.ByPlatform, text, emptyIfUnknown)
	}
	return system, nil
}

func architecture(text string) (string, error) {
	arch := variables.NormalizeArch(text)
	if arch == "" {
		return "", impossible(report.ByArch, text, emptyIfUnknown)
	}
	return arch, nil
}

// shortVersion accepts "v1" for 1. It doesn't shorten "1.4.2", because that would select other versions too.
func shortVersion(d report.Dimension, text string) (string, error) {
	short := d.Of(&event.Event{Version: text})
	if short != text && !strings.EqualFold("v"+short, text) {
		return "", impossible(d, text, "use "+short+", or filter by version")
	}
	return short, nil
}

func impossible(d report.Dimension, text, remedy string) error {
	return fmt.Errorf("the filter %s doesn't know the value %.60q; %s", d, text, remedy)
}
