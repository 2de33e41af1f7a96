package syntax

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Problem is an error in a file, with its position and a fix.
type Problem struct {
	File   string `json:"file"`
	Line   int    `json:"line,omitempty"`   // from 1; zero means the whole file
	Column int    `json:"column,omitempty"` // in characters, from 1; zero means the whole line

	// Path is the path of the value, such as "packages[3].routes[0].incoming_path". Indexes start
	// at zero in each document of the file.
	Path string `json:"path,omitempty"`

	Message string `json:"message"`       // the problem, in lower case
	Fix     string `json:"fix,omitempty"` // what to write instead, lower case

	// UnknownKey is true if the problem is a key that its [Mapping] can't have.
	UnknownKey bool `json:"-"`

	// More is the number of errors after this one that are left out. It is set only on the last Problem in a list.
	More int `json:"more,omitempty"`
}

// Error returns, for example, "catalog.yaml:12:7: packages[3].type: unknown type "dokcer"; did you
// mean "docker"?", a format that editors recognize.
func (p *Problem) Error() string {
	var b strings.Builder
	b.WriteString(p.File)
	if p.Line > 0 {
		b.WriteString(":" + strconv.Itoa(p.Line))
		if p.Column > 0 {
			b.WriteString(":" + strconv.Itoa(p.Column))
		}
	}
	if b.Len() > 0 {
		b.WriteString(": ")
	}
	if p.Path != "" {
		b.WriteString(p.Path + ": ")
	}
	b.WriteString(p.Message)
	if p.Fix != "" {
		b.WriteString("; " + p.Fix)
	}
	return b.String()
}

// SortProblems sorts errors by their file, and by their position in it.
func SortProblems(problems []*Problem) {
	slices.SortStableFunc(problems, func(a, b *Problem) int {
		return cmp.Or(cmp.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
}

// DidYouMean returns a fix for an unknown word: the most similar known word, or else all known
// words.
func DidYouMean(word string, known []string) string {
	if best := Nearest(word, known); best != "" {
		return fmt.Sprintf("did you mean %q?", best)
	}
	return "valid ones are " + strings.Join(known, ", ")
}

// Nearest returns the most similar known word, or "" if none is similar.
func Nearest(word string, known []string) string {
	word = strings.ToLower(strings.ReplaceAll(word, "-", "_"))
	best, least := "", 1+max(1, min(len(word)/3, 3))
	for _, k := range known {
		plain := strings.ReplaceAll(k, "-", "_")
		if plain == word {
			return k
		}
		if d := EditDistance(word, plain, least); d < least {
			best, least = k, d
		}
	}
	return best
}

// EditDistance returns the number of insertions, deletions, replacements and swaps of adjacent
// characters between a and b (optimal string alignment), or limit if there are more.
func EditDistance(a, b string, limit int) int {
	if len(a) > 64 || max(len(a)-len(b), len(b)-len(a)) >= limit {
		return limit
	}
	before, last, row := make([]int, len(b)+1), make([]int, len(b)+1), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last, row = last, row, before
	}
	return min(last[len(b)], limit)
}
