package repository

import (
	"slices"
	"strings"
	"time"
)

// formerList is a package list that has been replaced, but that clients may still request because they hold an older signed file,
// such as InRelease. Most of its stanzas are also in the current list of its distribution and suite, so it stores references to
// them instead of copies.
type formerList struct {
	Distribution string    `json:"distribution,omitempty"`
	Suite        string    `json:"suite"`
	SHA256       string    `json:"sha256,omitempty"`
	Parts        []part    `json:"parts,omitempty"`
	Replaced     time.Time `json:"replaced"`

	Text string `json:"text,omitempty"` // set by 0.3.0 and older instead of SHA256 and Parts
}

// part is a piece of a former list: a range of bytes in the current list, followed by literal text.
type part struct {
	From int    `json:"from,omitempty"`
	To   int    `json:"to,omitempty"`
	Text string `json:"text,omitempty"`
}

// A former list is kept for formerAge, and only the newest maxFormer lists are kept.
const (
	formerAge = 24 * time.Hour
	maxFormer = 32
)

// path is like [list.path].
func (l *formerList) path() string {
	if l.SHA256 == "" {
		return byHash(l.Suite, digest(l.Text))
	}
	return byHash(l.Suite, l.SHA256)
}

func (l *formerList) id() listID { return listID{l.Distribution, l.Suite} }

// text reconstructs the former list's content from the text of the current list.
func (l *formerList) text(present string) string {
	var text strings.Builder
	text.WriteString(l.Text)
	for _, p := range l.Parts {
		text.WriteString(present[min(p.From, p.To, len(present)):min(p.To, len(present))])
		text.WriteString(p.Text)
	}
	return text.String()
}

// formerLists returns the former lists to store in the next index when it replaces the old index, oldest first.
func formerLists(old, next *Index) (all []formerList) {
	offsets := map[*list]map[string]int{}
	add := func(id listID, text string, replaced time.Time) {
		present := next.lists.of(id)
		if offsets[present] == nil {
			offsets[present] = stanzaOffsets(present.text)
		}
		all = append(all, formerList{
			Distribution: id.distribution, Suite: id.suite, SHA256: digest(text), Parts: partsOf(text, offsets[present]), Replaced: replaced,
		})
	}

	replaced := slices.DeleteFunc(slices.Clone(old.lists.distinct), func(was *list) bool {
		return slices.ContainsFunc(next.lists.distinct, func(l *list) bool { return l.path() == was.path() })
	})

	kept := min(len(old.Former), max(0, maxFormer-len(replaced)))
	for _, l := range old.Former[len(old.Former)-kept:] {
		if next.Date.Sub(l.Replaced) <= formerAge {
			add(l.id(), l.text(old.lists.of(l.id()).text), l.Replaced)
		}
	}
	for _, l := range replaced {
		add(l.listID, l.text, next.Date)
	}
	return withinText(all)
}

// stanzaOffsets returns where each stanza of a list of packages begins.
func stanzaOffsets(text string) map[string]int {
	offsets, at := map[string]int{}, 0
	for stanza := range strings.SplitAfterSeq(text, "\n\n") {
		offsets[stanza] = at
		at += len(stanza)
	}
	return offsets
}

// partsOf encodes a list of packages as parts that refer to the current list. offsets gives the position of each
// stanza in the current list.
func partsOf(text string, offsets map[string]int) []part {
	parts := []part{{}}
	start, at := 0, 0 // in text: the start of the last part's literal text, and the end of the current stanza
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

// withinText drops the oldest lists until the literal texts of the remaining lists total at most [maxText] bytes.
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
