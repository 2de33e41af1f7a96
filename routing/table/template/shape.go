package template

import (
	"math"
	"strings"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// Limits of the search for the match with the best shapes. File names are much shorter. For a
// longer text, the longest match is used.
const (
	maxShapedBytes = 512
	maxShapedSteps = 500 // how many end positions of variables are tried
)

// chooser contains the data to compare several ways to match a text.
type chooser struct {
	given uint64    // variables that had a value before this text was read, as bits
	lower string    // the text in lower case
	score int       // of the best reading so far
	best  []capture // its values
}

// keepGiven records which variables already have a value. No variable has one before the path is matched.
func (c *Captures) keepGiven(path bool) {
	c.choice.given = 0
	if path {
		return
	}
	for i := range c.vars {
		if c.vars[i].set {
			c.choice.given |= 1 << i
		}
	}
}

// choose tries the other ways to match the text, and keeps the match in which the values for version, platform and architecture
// look most plausible. If several matches score equally, the first wins.
func (m *matcher) choose() {
	if len(m.text) > maxShapedBytes || m.isUnique() {
		return
	}

	c := m.c
	c.choice.lower = strings.ToLower(m.text)
	if len(c.choice.lower) != len(m.text) { // values are located by byte offset, so the length must not change
		c.choice.lower = m.text
	}
	c.choice.score = math.MinInt
	m.compare()

	for i := range c.vars {
		if c.choice.given&(1<<i) == 0 {
			c.vars[i].set = false
		}
	}
	m.choosing = true
	m.budget = maxShapedSteps
	m.rest(0, 0)
	m.choosing = false

	copy(c.vars, c.choice.best)
}

// isUnique reports whether the longest match is also the shortest one, so that there is no other. It
// is called for each match.
func (m *matcher) isUnique() bool {
	for i := range m.parts {
		p := &m.parts[i]
		if p.kind == literal || m.c.choice.given&(1<<p.v) != 0 || i+1 == len(m.parts) {
			continue
		}

		v, next := &m.c.vars[p.v], &m.parts[i+1]
		if next.kind != literal || m.shortest == 0 {
			return false
		}
		lit := cut(m.t.text(), next.span)
		if strings.IndexByte(v.text[1:], lit[0]) >= 0 && strings.Index(m.text[v.at+1:], lit) != len(v.text)-1 {
			return false
		}
	}
	return true
}

// compare keeps the current reading if it is better than earlier ones. It returns false to
// continue the search.
func (m *matcher) compare() bool {
	c := m.c
	score := 0
	for i := range m.parts {
		p := &m.parts[i]
		if p.kind == literal || c.choice.given&(1<<p.v) != 0 {
			continue
		}
		v := &c.vars[p.v]
		score += variables.Shape(m.t.Name(int(p.v)), c.choice.lower[v.at:int(v.at)+len(v.text)])
	}

	if score > c.choice.score {
		c.choice.score = score
		c.choice.best = append(c.choice.best[:0], c.vars...)
	}
	return false
}
