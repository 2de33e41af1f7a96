package manual

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

// Match is a section that a search has found.
type Match struct {
	Label, Href string

	score   int
	isGuide bool
}

// Search returns the sections that contain all words of a query. Sections of guides come first, and each group is sorted by
// relevance. A word also matches longer words that begin with it.
func Search(query string, limit int) ([]Match, error) {
	b, err := builtIn()
	if err != nil {
		return nil, err
	}
	return b.search(query, limit), nil
}

// fillers are left out of a query, so that it can be a question.
var fillers = strings.Fields("an and are as at be can do does for how in is it my of on or the to what when where why with")

const (
	maxTerms    = 8 // words of a query; each is a pass over the manual
	maxMentions = 5 // of a word in a section's text; more don't raise its score

	headingScore = 20
	titleScore   = 10
)

func (b *book) search(query string, limit int) (matches []Match) {
	phrase := wordsOf(query)
	terms := termsOf(phrase)
	if len(terms) == 0 {
		return nil
	}

	for _, a := range b.articles {
		for _, s := range a.Sections {
			m := Match{
				Label:   a.Title + ": " + s.Title,
				Href:    withAnchor(a.Href, s.Anchor),
				score:   score(a, s, phrase, terms),
				isGuide: a.isGuide(),
			}
			if s.Level == 1 {
				m.Label, m.Href = a.Title, a.Href
			}
			if m.score > 0 {
				matches = append(matches, m)
			}
		}
	}

	// Equal matches keep the order of the navigation.
	slices.SortStableFunc(matches, func(a, b Match) int { return cmp.Compare(b.score, a.score) })
	return guidesFirst(matches, limit)
}

// guidesFirst returns up to limit matches, with the matches in guides first. Guides leave half of the places to other pages, so
// that a word that many guides use still finds its page in the reference.
func guidesFirst(matches []Match, limit int) []Match {
	var guides, others []Match
	for _, m := range matches {
		if m.isGuide {
			guides = append(guides, m)
		} else {
			others = append(others, m)
		}
	}

	reserved := min(len(others), limit/2)
	guides = guides[:min(len(guides), limit-reserved)]
	others = others[:min(len(others), limit-len(guides))]
	return append(guides, others...)
}

// termsOf returns the words of a phrase that matter, each after a space, as in [wordsOf].
func termsOf(phrase string) (terms []string) {
	for word := range strings.FieldsSeq(phrase) {
		if len(word) > 1 && !slices.Contains(fillers, word) && len(terms) < maxTerms {
			terms = append(terms, " "+word)
		}
	}
	return terms
}

// score returns how well a section matches, or zero if it lacks a term.
func score(a *article, s *section, phrase string, terms []string) (total int) {
	title, heading := wordsOf(a.Title), wordsOf(s.Title)
	for _, term := range terms {
		points := min(strings.Count(s.words, term), maxMentions)
		if strings.Contains(heading, term) {
			points += headingScore
		}
		if strings.Contains(title, term) {
			points += titleScore
		}
		if points == 0 {
			return 0
		}
		total += points
	}

	isQuoted := strings.Contains(heading, phrase) || strings.Contains(s.words, phrase)
	if len(terms) > 1 && isQuoted {
		total += headingScore // bonus for an exact phrase, such as a question, a flag's name or a pasted message
	}
	return total
}

// wordsOf returns the letters and digits of a text in lower case, with a space before each word.
func wordsOf(text string) string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	return " " + strings.Join(words, " ")
}
