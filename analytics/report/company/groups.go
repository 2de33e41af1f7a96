package company

import (
	_ "embed"
	"strings"
	"sync"
)

// groupsFile is the table of large groups. Its first lines explain the format.
//
//go:embed groups.tsv
var groupsFile string

// group is a large organization, often with networks under several names.
type group struct{ name, domain string }

// groups maps the pattern of each spelling to its group.
var groups = sync.OnceValue(func() map[string]*group {
	byPattern := map[string]*group{}
	for line := range dataLines(groupsFile) {
		fields := strings.Split(line, "\t")
		if len(fields) < 2 {
			continue
		}

		g := &group{name: fields[0], domain: fields[1]}
		byPattern[patternOf(g.name)] = g
		for _, spelling := range fields[2:] {
			byPattern[patternOf(spelling)] = g
		}
	}
	return byPattern
})

// patternOf returns the lookup key of a spelling. If the spelling is a prefix, marked by " *", the key is its words and a star.
func patternOf(spelling string) string {
	if beginning, ok := strings.CutSuffix(spelling, " *"); ok {
		return strings.Join(words(beginning), " ") + " *"
	}
	return keyOf(words(clean(spelling)))
}

// longestBeginning is the maximum number of words in a prefix pattern.
const longestBeginning = 5

// groupOf returns the group of a cleaned name, or nil. A match of the whole name wins, and otherwise the longest matching prefix.
func groupOf(name string) *group {
	all := words(name)
	if g, ok := groups()[keyOf(all)]; ok {
		return g
	}

	if len(all) > 1 && all[0] == "the" {
		all = all[1:]
	}
	for n := min(len(all), longestBeginning); n > 0; n-- {
		pattern := strings.Join(all[:n], " ") + " *"
		if g, ok := groups()[pattern]; ok {
			return g
		}
	}
	return nil
}
