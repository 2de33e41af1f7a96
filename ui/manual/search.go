package manual

import (
	"cmp"
	"math"
	"slices"
	"strings"
)

// Match is a section that a search has found.
type Match struct {
	Label, Href string

	terms   int // how many terms of the query it has
	score   float64
	isGuide bool
}

// Search returns the sections that have the most words of a query, and those that lack a word but are about as relevant. A word also
// matches its other forms, longer words that begin with it, and its synonyms in [vocabulary].
//
// A single word names a topic, so guides come first. Several words ask a question, so the best answer comes first.
func Search(query string, limit int) ([]Match, error) {
	b, err := builtIn()
	if err != nil {
		return nil, err
	}
	return b.search(query, limit), nil
}

// The points of a term in a section. Its mentions in the text add up to less than 1.
const (
	headingPoints = 1.5
	titlePoints   = 0.75
	synonymShare  = 0.8 // of the points for the word itself

	guideFactor = 1.2 // for the score of a section in a guide

	// In bytes. A word says less about a longer heading or text.
	usualHeading = 32
	usualText    = 1000
)

func (b *book) search(query string, limit int) []Match {
	phrase := wordsOf(query)
	terms := termsOf(phrase)
	matches := b.matches(phrase, terms)
	if len(matches) == 0 {
		return nil
	}

	// Equal matches keep the order of the navigation.
	slices.SortStableFunc(matches, func(a, b Match) int { return cmp.Compare(b.score, a.score) })

	best := matches[0].score
	most := slices.MaxFunc(matches, func(a, b Match) int { return cmp.Compare(a.terms, b.terms) }).terms
	matches = slices.DeleteFunc(matches, func(m Match) bool { return m.terms < most && m.score < best/2 })

	if len(terms) == 1 {
		return guidesFirst(matches, limit)
	}
	return matches[:min(len(matches), limit)]
}

// matches returns the sections that have any term of a phrase, in the order of the navigation.
func (b *book) matches(phrase string, terms []term) (matches []Match) {
	weights := b.weights(terms)

	for _, a := range b.articles {
		for _, s := range a.Sections {
			m := Match{Label: a.Title + ": " + s.Title, Href: withAnchor(a.Href, s.Anchor), isGuide: a.isGuide()}
			if s.Level == 1 {
				m.Label, m.Href = a.Title, a.Href
			}

			for i, t := range terms {
				if points := t.points(a, s); points > 0 {
					m.terms++
					m.score += weights[i] * points
				}
			}
			if m.terms == 0 {
				continue
			}

			m.score *= float64(m.terms) / float64(len(terms))
			if m.isGuide {
				m.score *= guideFactor
			}
			isQuoted := strings.Contains(s.heading, phrase) || strings.Contains(s.words, phrase)
			if len(terms) > 1 && isQuoted {
				m.score *= 2 // an exact phrase, such as a question, a flag's name or a pasted message
			}
			matches = append(matches, m)
		}
	}
	return matches
}

// weights returns the inverse document frequency of each term: the fewer sections have it, the more it says about them.
func (b *book) weights(terms []term) (weights []float64) {
	for _, t := range terms {
		var all, having float64
		for _, a := range b.articles {
			for _, s := range a.Sections {
				all++
				if t.points(a, s) > 0 {
					having++
				}
			}
		}
		weights = append(weights, math.Log(1+all/max(having, 1)))
	}
	return weights
}

// points returns how much a section is about the term, or zero if it lacks the term.
func (t term) points(a *article, s *section) float64 {
	points := pointsOf(t.stem, a, s)
	for _, synonym := range t.synonyms {
		points = max(points, synonymShare*pointsOf(synonym, a, s))
	}
	return points
}

func pointsOf(stem string, a *article, s *section) float64 {
	// As in BM25, each further mention adds less, and a long text needs more of them.
	mentions := float64(strings.Count(s.words, stem))
	points := mentions / (mentions + 0.5 + float64(len(s.words))/usualText)

	if strings.Contains(s.heading, stem) {
		points += headingPoints * min(1, usualHeading/float64(len(s.heading)))
	}
	if strings.Contains(a.Sections[0].heading, stem) {
		points += titlePoints
	}
	return points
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
