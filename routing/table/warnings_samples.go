package table

import (
	"iter"
	"math/rand/v2"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/tallygate/tallygate/routing/table/template"
)

// Whether a route can get any request is a question about regular languages. Trying many varied requests answers it well
// enough for a warning, and uses the matcher that serves them.

// variedSamples is how many requests are tried before a route is reported as unreachable.
const variedSamples = 200

// variedValues are values for variables, the most natural first. They are so diverse that few regular expressions match all of them.
var variedValues = []string{"1.0.0", "x", "1", "v2.10.3-rc.1", "linux-amd64", "rocket.tgz", "Q_z~9", "a/1", "a/b/c.d"}

// samples yields up to n paths, with their queries, that a route matches. They are the same in each call. The values of variables
// come from [variedValues] and the given words.
func (r *Rule) samples(n int, words []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		s := sampler{dice: rand.New(rand.NewPCG(1, 2)), words: words}
		next := s.of(r)
		for s.round = 0; next != nil && s.round < n; s.round++ {
			target := next()
			if r.matches(target) && !yield(target) {
				return
			}
		}
	}
}

// matches reports whether a route matches a path with its query.
func (r *Rule) matches(target string) bool {
	if r.pattern != nil {
		return r.pattern.matches(target)
	}

	var s template.Subject
	path, _, _ := strings.Cut(target, "?")
	return s.Reset(path, "") && strings.HasPrefix(s.Path(), r.key())
}

// covers reports whether r matches every sample request of o.
func (r *Rule) covers(o *Rule) (all bool) {
	for target := range o.samples(variedSamples, nil) {
		if !r.matches(target) {
			return false
		}
		all = true
	}
	return all
}

// commonSamples yields requests that two routes match. It joins the segments of their samples, so that it finds rocket-1.zip for
// rocket-{a} and {b}.zip.
func (r *Rule) commonSamples(o *Rule) iter.Seq[string] {
	return func(yield func(string) bool) {
		dice := rand.New(rand.NewPCG(1, 2))
		own, others := slices.Collect(r.samples(variedSamples/10, nil)), slices.Collect(o.samples(variedSamples/10, nil))

		for n := 0; n < variedSamples && len(own) > 0 && len(others) > 0; n++ {
			segments, more := strings.Split(own[dice.IntN(len(own))], "/"), strings.Split(others[dice.IntN(len(others))], "/")
			for i := range min(len(segments), len(more)) {
				a, b := segments[i], more[i]
				if a != b {
					segments[i] = []string{a, b, a + b, b + a}[dice.IntN(4)]
				}
			}

			target := strings.Join(segments, "/")
			if r.matches(target) && o.matches(target) && !yield(target) {
				return
			}
		}
	}
}

// sampler generates sample requests for a route. The first rounds produce simple requests, because warnings quote them.
type sampler struct {
	dice  *rand.Rand
	words []string
	round int
}

// plainRounds is the number of initial samples in which all variables get the same value from [variedValues].
const plainRounds = 3

// of returns a function that generates sample requests for a route, or nil if that is impossible. Not every sample matches the
// route.
func (s *sampler) of(r *Rule) func() string {
	if r.Kind == RegexpRule {
		return s.ofRegexp(r.rest.re.src)
	}

	in := r.asTemplate()
	if in == nil {
		return nil
	}
	return func() string {
		values := map[string]string{}
		for _, name := range in.Names() {
			values[name] = s.value()
		}
		target, _ := in.Expand(values) // after an error, target is empty and matches nothing
		return target
	}
}

func (s *sampler) value() string {
	switch {
	case s.round < plainRounds:
		return variedValues[s.round]
	case len(s.words) > 0 && s.dice.IntN(2) == 0:
		return s.words[s.dice.IntN(len(s.words))]
	}
	return variedValues[s.dice.IntN(len(variedValues))]
}

func (s *sampler) ofRegexp(src string) func() string {
	tree, err := syntax.Parse(src, syntax.Perl)
	if err != nil {
		return nil
	}
	tree = tree.Simplify()

	return func() string {
		var b strings.Builder
		if s.round < plainRounds {
			writeSample(&b, tree, s.value())
			return template.EscapePath("/" + strings.TrimPrefix(b.String(), "/"))
		}

		// Without ^ and $, an expression also matches inside a path.
		s.write(&b, tree)
		before, after := []string{"", "", "/x"}[s.dice.IntN(3)], []string{"", "", "/x"}[s.dice.IntN(3)]
		return template.EscapePath("/" + strings.TrimPrefix(before+b.String()+after, "/"))
	}
}

// write writes a text that a simplified expression may match.
func (s *sampler) write(b *strings.Builder, re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpLiteral:
		for _, r := range re.Rune {
			if re.Flags&syntax.FoldCase != 0 && s.dice.IntN(2) == 0 {
				r = unicode.ToLower(r)
			}
			b.WriteRune(r)
		}

	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		b.WriteRune(s.character(re))

	case syntax.OpStar, syntax.OpPlus, syntax.OpQuest:
		s.writeRepeated(b, re)

	case syntax.OpConcat, syntax.OpCapture:
		for _, sub := range re.Sub {
			s.write(b, sub)
		}

	case syntax.OpAlternate:
		s.write(b, re.Sub[s.dice.IntN(len(re.Sub))])
	}
}

func (s *sampler) writeRepeated(b *strings.Builder, re *syntax.Regexp) {
	value := s.value()
	if s.dice.IntN(3) == 0 {
		value += "/" + s.value()
	}

	switch {
	case re.Op != syntax.OpPlus && s.dice.IntN(3) == 0:
		return // no repetition
	case re.Op == syntax.OpQuest:
		s.write(b, re.Sub[0])
	case fits(re.Sub[0], value):
		b.WriteString(value)
	default:
		// Nested repetitions multiply, and no expression matches a long path.
		for n := 1 + s.dice.IntN(3); n > 0 && b.Len() < maxRegexpPath; n-- {
			s.write(b, re.Sub[0])
		}
	}
}

// character returns a random character that a single-character expression matches. It prefers characters that are common in paths.
func (s *sampler) character(re *syntax.Regexp) rune {
	const usual = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.~+:@/"

	var fitting []rune
	for _, r := range usual {
		if re.Op != syntax.OpCharClass || inClass(re.Rune, r) {
			fitting = append(fitting, r)
		}
	}

	switch {
	case len(fitting) > 0:
		return fitting[s.dice.IntN(len(fitting))]
	case len(re.Rune) > 0:
		return re.Rune[0]
	}
	return 'x'
}
