package apt

import (
	"slices"
	"strings"
	"time"
)

// formerList is a Packages file that a client with an earlier InRelease may still ask for. Most of its stanzas are also
// in the present file of its suite, so it refers to them.
type formerList struct {
	Suite    string    `json:"suite"`
	SHA256   string    `json:"sha256,omitempty"`
	Parts    []part    `json:"parts,omitempty"`
	Replaced time.Time `json:"replaced"`

	Text string `json:"text,omitempty"` // instead of SHA256 and Parts, as earlier releases store it
}

// part is a range of bytes in the present file, followed by a text.
type part struct {
	From int    `json:"from,omitempty"`
	To   int    `json:"to,omitempty"`
	Text string `json:"text,omitempty"`
}

// Former lists are kept for formerAge, but only the last maxFormer.
const (
	formerAge = 24 * time.Hour
	maxFormer = 32
)

// path returns the path of the list below /apt/.
func (l *formerList) path() string {
	if l.SHA256 == "" {
		return byHash(l.Suite, digest(l.Text))
	}
	return byHash(l.Suite, l.SHA256)
}

func byHash(suite, sha256 string) string { return suite + "/by-hash/SHA256/" + sha256 }

// text returns the content of the list, given the present file of its suite.
func (l *formerList) text(present string) string {
	var text strings.Builder
	text.WriteString(l.Text)
	for _, p := range l.Parts {
		text.WriteString(present[min(p.From, p.To, len(present)):min(p.To, len(present))])
		text.WriteString(p.Text)
	}
	return text.String()
}

// formerLists returns the former lists of the index that follows old, oldest first.
func formerLists(old, next *Index) (lists []formerList) {
	was, offsets := map[string]string{}, map[string]map[string]int{} // by suite
	for _, suite := range suites {
		was[suite], offsets[suite] = old.packages(suite), stanzaOffsets(next.packages(suite))
	}
	add := func(suite, text string, replaced time.Time) {
		lists = append(lists, formerList{Suite: suite, SHA256: digest(text), Parts: partsOf(text, offsets[suite]), Replaced: replaced})
	}

	for _, l := range old.Former[max(0, len(old.Former)+len(suites)-maxFormer):] {
		if next.Date.Sub(l.Replaced) <= formerAge {
			add(l.Suite, l.text(was[l.Suite]), l.Replaced)
		}
	}
	for _, suite := range suites {
		if was[suite] != next.packages(suite) {
			add(suite, was[suite], next.Date)
		}
	}
	return withinText(lists)
}

// stanzaOffsets returns where each stanza of a Packages file begins.
func stanzaOffsets(text string) map[string]int {
	offsets, at := map[string]int{}, 0
	for stanza := range strings.SplitAfterSeq(text, "\n\n") {
		offsets[stanza] = at
		at += len(stanza)
	}
	return offsets
}

// partsOf returns a Packages file as parts of another one, whose stanzas have these offsets.
func partsOf(text string, offsets map[string]int) []part {
	parts := []part{{}}
	start, at := 0, 0 // of the last part's text, and of the stanza
	for stanza := range strings.SplitAfterSeq(text, "\n\n") {
		last := &parts[len(parts)-1]
		from, isPresent := offsets[stanza]
		at += len(stanza)

		switch {
		case !isPresent || stanza == "":
			last.Text = text[start:at]
			continue
		case last.Text == "" && last.To == from:
			last.To += len(stanza)
		default:
			parts = append(parts, part{From: from, To: from + len(stanza)})
		}
		start = at
	}
	return parts
}

// withinText returns the last of some lists whose own texts have at most [maxText] bytes together.
func withinText(lists []formerList) []formerList {
	size := 0
	for i, l := range slices.Backward(lists) {
		for _, p := range l.Parts {
			size += len(p.Text)
		}
		if size > maxText {
			return lists[i+1:]
		}
	}
	return lists
}
