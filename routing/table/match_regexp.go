package table

import (
	"errors"
	"fmt"
	"math/bits"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

// Limits for regular expressions. RE2 takes time proportional to the length of the path times the
// size of the program, so limiting both limits every match. The catalog has a stricter limit for
// the size.
const (
	maxRegexpSize = 2 * catalog.MaxRegexpSize // instructions, roughly
	maxRegexpPath = 2048                      // bytes; no expression matches a longer path
)

// regexpRule is a regular expression for the path in the form that templates use: decoded,
// except for encoded slashes. It may match anywhere in the path, as in the manifests from which
// these rules come, unless it contains "^" and "$".
//
// A compiled expression needs kilobytes, so it is only compiled at the first request that
// contains its literals.
type regexpRule struct {
	src    string
	names  []string // of the groups, in order
	prefix string   // literal prefix of the path, if the expression has one
	lead   int      // length of the literal that a matching path is expected to begin with; see [literals]
	must   []string // literals that are in each match, the longest first
	last   string   // the group at the end, ".*" for text without a group, or "" for a literal

	hasFixedPart bool // see [requiresText]

	compiled atomic.Pointer[regexp.Regexp]
}

// parseRegexp checks an expression and finds its literals.
func parseRegexp(src string) (*regexpRule, error) {
	if len(src) > catalog.MaxRegexpBytes {
		return nil, fmt.Errorf("the expression is too long; the limit is %d bytes", catalog.MaxRegexpBytes)
	}

	tree, err := syntax.Parse(src, syntax.Perl)
	if err != nil {
		if mayNeedPCRE(err) {
			return nil, fmt.Errorf("%w (RE2 has no lookaround or backreferences)", err)
		}
		return nil, err
	}

	re := &regexpRule{src: src}
	for _, name := range tree.CapNames() {
		if name != "" {
			re.names = append(re.names, name)
		}
	}

	// Check this before simplifying, which expands repetitions.
	if programSize(tree) > maxRegexpSize {
		return nil, fmt.Errorf("the expression is too complex (more than %d instructions); use fewer or smaller repetitions", maxRegexpSize)
	}

	tree = tree.Simplify()
	re.prefix, re.lead, re.must = literals(tree)
	re.last = lastGroup(tree)
	re.hasFixedPart = requiresText(tree)
	return re, nil
}

// mayNeedPCRE reports whether an error is one that lookaround and backreferences cause.
func mayNeedPCRE(err error) bool {
	e, ok := errors.AsType[*syntax.Error](err)
	if !ok {
		return false
	}
	return e.Code == syntax.ErrInvalidPerlOp || e.Code == syntax.ErrInvalidEscape
}

// programSize returns the approximate number of instructions of an expression without compiling it.
// It stops counting above the limit.
func programSize(re *syntax.Regexp) int {
	n := 1 + len(re.Rune)
	for _, sub := range re.Sub {
		n += programSize(sub)
		if n > maxRegexpSize {
			return maxRegexpSize + 1
		}
	}
	if re.Op == syntax.OpRepeat {
		n *= max(1, re.Min, re.Max)
	}
	return min(n, maxRegexpSize+1)
}

// literals extracts the literal text of an expression. The result "prefix" is the path's literal prefix, if the expression is
// anchored at its start. "lead" is the length of the leading literal even without an anchor, because many expressions begin with
// "/" but mean "^/". "must" lists the literals that every match contains, longest first.
func literals(tree *syntax.Regexp) (prefix string, lead int, must []string) {
	steps := []*syntax.Regexp{tree}
	for len(steps) > 0 && (steps[0].Op == syntax.OpConcat || steps[0].Op == syntax.OpCapture) {
		steps = append(append([]*syntax.Regexp{}, steps[0].Sub...), steps[1:]...)
	}

	anchored := false
	lead = len("/")
	for i, s := range steps {
		switch s.Op {
		case syntax.OpBeginText:
			anchored = anchored || i == 0
		case syntax.OpLiteral:
			if s.Flags&syntax.FoldCase != 0 {
				continue
			}

			lit := string(s.Rune)
			followsAnchor := anchored && i == 1
			if followsAnchor {
				prefix = lit
			}
			comesFirst := followsAnchor || i == 0
			if comesFirst && lit[0] == '/' {
				lead = len(lit)
			}
			must = append(must, lit)
		}
	}

	slices.SortStableFunc(must, func(a, b string) int { return len(b) - len(a) })
	return prefix, lead, must
}

// lastGroup returns the name of the group with which an expression ends, ".*" if it ends with other
// variable text, or "" if it ends with a literal.
func lastGroup(re *syntax.Regexp) string {
	switch re.Op {
	case syntax.OpLiteral, syntax.OpEmptyMatch, syntax.OpEndText, syntax.OpEndLine:
		return ""
	case syntax.OpCapture:
		if isListOfWords(re) {
			return ""
		}
		if re.Name != "" {
			return re.Name
		}
		return lastGroup(re.Sub[0])
	case syntax.OpConcat:
		for _, sub := range slices.Backward(re.Sub) {
			if sub.Op != syntax.OpEndText && sub.Op != syntax.OpEndLine && sub.Op != syntax.OpEmptyMatch {
				return lastGroup(sub)
			}
		}
		return ""
	case syntax.OpAlternate:
		for _, sub := range re.Sub {
			last := lastGroup(sub)
			if last != "" {
				return last
			}
		}
		return ""
	}
	return ".*"
}

// isListOfWords reports whether an expression matches only a fixed set of literal strings, as zsh|bash does.
func isListOfWords(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpStar, syntax.OpPlus, syntax.OpAnyChar, syntax.OpAnyCharNotNL, syntax.OpCharClass:
		return false
	}
	return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !isListOfWords(sub) })
}

// match matches a request's path and leaves the named groups in c. A match must not be empty.
func (re *regexpRule) match(s *template.Subject, c *template.Captures) bool {
	path := s.Path()
	if len(path) > maxRegexpPath {
		return false
	}
	for _, literal := range re.must {
		if !strings.Contains(path, literal) {
			return false
		}
	}

	compiled := re.compiled.Load()
	if compiled == nil {
		var err error
		if compiled, err = regexp.Compile(re.src); err != nil {
			return false // parseRegexp has parsed it before
		}
		re.compiled.Store(compiled)
	}

	at := compiled.FindStringSubmatchIndex(path)
	if at == nil || at[0] == at[1] {
		return false
	}

	c.Reset(len(re.names))
	k := 0
	for i, name := range compiled.SubexpNames() {
		if name == "" {
			continue
		}
		if at[2*i] >= 0 {
			c.Set(s, k, at[2*i], at[2*i+1])
		}
		k++
	}
	return true
}

// tuple returns the expression's tuple on a level, and its key in that tuple. The first level uses the literal prefix, if there is
// one. The other levels use the first bytes of a required literal. Such a literal can be anywhere in the path, so the path is
// scanned once for each distinct length. To limit the scans, only the lengths 4, 8 and 16 are used.
func (re *regexpRule) tuple(level int) (tuple, uint64) {
	if re.prefix == "" {
		level++
	}

	t := tuple{kind: rest}
	literal := ""
	switch {
	case level == 0:
		t.kind = start
		literal = re.prefix
	case level <= len(re.must) && len(re.must[level-1]) >= 4:
		t.kind = inner
		literal = re.must[level-1]
		powerOfTwo := 1 << (bits.Len(uint(len(literal))) - 1)
		literal = literal[:min(powerOfTwo, 16)]
	}

	t.n = uint16(len(literal))
	t.segment = uint16(re.lead)
	if t.kind == rest {
		return t, nonZero(t.initialHash())
	}
	return t, nonZero(mix(t.initialHash(), hashOf(literal)))
}

// samples returns paths that the expression may match, one for each filler; see [writeSample].
func (re *regexpRule) samples(fillers []string) (paths []string) {
	tree, err := syntax.Parse(re.src, syntax.Perl)
	if err != nil {
		return nil
	}
	tree = tree.Simplify()

	for _, f := range fillers {
		var b strings.Builder
		writeSample(&b, tree, f)
		paths = append(paths, "/"+strings.TrimPrefix(b.String(), "/"))
	}
	return slices.Compact(paths)
}

// writeSample writes a text that an expression may match. It takes the first branch of each alternation. For a repetition, it
// writes filler if the repeated expression matches it.
func writeSample(b *strings.Builder, re *syntax.Regexp, filler string) {
	switch re.Op {
	case syntax.OpLiteral:
		b.WriteString(string(re.Rune))
	case syntax.OpCharClass:
		for _, r := range filler + "x1-A" {
			if inClass(re.Rune, r) {
				b.WriteRune(r)
				return
			}
		}
		if len(re.Rune) > 0 {
			b.WriteRune(re.Rune[0])
		}
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		b.WriteByte('x')
	case syntax.OpStar, syntax.OpPlus:
		sub := re.Sub[0]
		for sub.Op == syntax.OpCapture {
			sub = sub.Sub[0]
		}
		if fits(sub, filler) {
			b.WriteString(filler)
		} else if re.Op == syntax.OpPlus {
			writeSample(b, re.Sub[0], filler)
		}
	case syntax.OpRepeat:
		for range re.Min {
			writeSample(b, re.Sub[0], filler)
		}
	case syntax.OpConcat, syntax.OpCapture:
		for _, sub := range re.Sub {
			writeSample(b, sub, filler)
		}
	case syntax.OpAlternate:
		writeSample(b, re.Sub[0], filler)
	}
}

// fits reports whether a single-character expression matches each character of text.
func fits(re *syntax.Regexp, text string) bool {
	switch re.Op {
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return true
	case syntax.OpCharClass:
		return !strings.ContainsFunc(text, func(r rune) bool { return !inClass(re.Rune, r) })
	}
	return text == ""
}

func inClass(ranges []rune, r rune) bool {
	for i := 0; i+1 < len(ranges); i += 2 {
		if ranges[i] <= r && r <= ranges[i+1] {
			return true
		}
	}
	return false
}
