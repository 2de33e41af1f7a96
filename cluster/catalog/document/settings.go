package document

import (
	"strconv"
	"strings"
)

// Setting is a key of an object, with its value as lines of text for people.
type Setting struct{ Key, Text string }

// Settings returns the keys of an object that differ from their defaults, in the order of [Export]. Token hashes are replaced by their count.
func Settings(object any) []Setting {
	var settings []Setting
	for _, k := range keysOf(object) {
		if k.name == "token_hashes" {
			hashes, _ := k.value.([]string)
			k.value = strconv.Itoa(len(hashes))
		}
		settings = append(settings, Setting{k.name, strings.Join(linesOf(k), "\n")})
	}
	return settings
}

// linesOf returns the lines that a diff shows for a key, without the key's own name.
func linesOf(k key) (lines []string) {
	for _, f := range appendFields(nil, "", keys{k}) {
		part := strings.TrimPrefix(strings.TrimPrefix(f.name, k.name), ".")
		if part == "" {
			lines = append(lines, f.value)
		} else {
			lines = append(lines, part+": "+f.value)
		}
	}
	return lines
}
