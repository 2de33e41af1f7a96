package catalog

import (
	"fmt"
	"slices"
	"strings"
)

// A template is an RFC 6570 URI template. The catalog only parses it into literal text and
// variables. Package routing/table/template matches and expands templates.
type template []templatePart

// templatePart is literal text, or an expression with at least one variable.
type templatePart struct {
	literal  string
	operator byte // 0 for simple expansion
	specs    []templateVariable
}

// templateVariable is a variable with its modifier (section 2.4): ":3" or "*".
type templateVariable struct {
	name, modifier string
}

// parseTemplate parses a template by the grammar of RFC 6570, section 2.
func parseTemplate(s string) (template, error) {
	t := make(template, 0, 2*min(strings.Count(s, "{"), MaxVariables)+1)
	variables := 0
	for s != "" {
		open := strings.IndexAny(s, "{}")
		if open < 0 {
			open = len(s)
		}

		if open > 0 {
			if err := checkLiteral(s[:open]); err != nil {
				return nil, err
			}
			t = append(t, templatePart{literal: s[:open]})
			s = s[open:]
			continue
		}

		if s[0] == '}' {
			return nil, fmt.Errorf("has a \"}\" without a \"{\" before it; write a literal brace as %%7D")
		}
		end := strings.IndexByte(s, '}')
		if end < 0 {
			return nil, fmt.Errorf("has a \"{\" without a \"}\"; write a literal brace as %%7B")
		}

		part, err := parseExpression(s[1:end])
		if err != nil {
			return nil, err
		}

		variables += len(part.specs)
		if variables > MaxVariables {
			return nil, fmt.Errorf("has more than %d variables", MaxVariables)
		}

		t = append(t, part)
		s = s[end+1:]
	}
	return t, nil
}

// checkLiteral rejects a "%" that doesn't start a percent-encoded byte. Other characters that the
// grammar doesn't allow, such as spaces and "é", are accepted.
func checkLiteral(s string) error {
	for i := range len(s) {
		if s[i] == '%' && !isPercentEncoded(s[i:]) {
			return fmt.Errorf("has a \"%%\" that isn't followed by two hex digits; write a literal one as %%25")
		}
	}
	return nil
}

// parseExpression parses the text between braces.
func parseExpression(expression string) (templatePart, error) {
	whole := func() string { return "{" + printable(expression) + "}" }

	var part templatePart
	specs := expression
	switch {
	case startsWithAny(expression, "+#./;?&"):
		part.operator = expression[0]
		specs = expression[1:]
	case startsWithAny(expression, "=,!@|"):
		return part, fmt.Errorf("%s: the operator %q is reserved (RFC 6570, section 2.2)", whole(), expression[0])
	}

	for spec := range strings.SplitSeq(specs, ",") {
		v := templateVariable{name: spec}
		if i := strings.IndexAny(spec, ":*"); i >= 0 {
			v.name, v.modifier = spec[:i], spec[i:]
		}

		if !isVariableName(v.name) {
			return part, fmt.Errorf("%s: %s is not a variable name; use letters, digits and \"_\"", whole(), quoted(v.name))
		}
		if !isModifier(v.modifier) {
			return part, fmt.Errorf("%s: %s is not a modifier", whole(), quoted(v.modifier))
		}
		part.specs = append(part.specs, v)
	}
	return part, nil
}

func startsWithAny(s, chars string) bool { return s != "" && strings.IndexByte(chars, s[0]) >= 0 }

// isPercentEncoded reports whether s starts with a percent-encoded byte.
func isPercentEncoded(s string) bool {
	return len(s) >= 3 && s[0] == '%' && isHexDigit(s[1]) && isHexDigit(s[2])
}

// isVariableName checks a varname: ALPHA, DIGIT, "_" and percent-encoded bytes,
// with single dots between them (section 2.3).
func isVariableName(s string) bool {
	for label := range strings.SplitSeq(s, ".") {
		if label == "" {
			return false
		}

		for i := 0; i < len(label); i++ {
			if isPercentEncoded(label[i:]) {
				i += 2
			} else if !isAlphanumeric(label[i]) && label[i] != '_' {
				return false
			}
		}
	}
	return true
}

func isAlphanumeric(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9'
}

func isHexDigit(c byte) bool {
	return c >= '0' && c <= '9' || c >= 'a' && c <= 'f' || c >= 'A' && c <= 'F'
}

// isModifier checks an explode ("*") or a prefix (":1" to ":9999").
func isModifier(s string) bool {
	if s == "" || s == "*" {
		return true
	}

	digits, ok := strings.CutPrefix(s, ":")
	isNumber := digits != "" && digits[0] != '0' && strings.Trim(digits, "0123456789") == ""
	return ok && isNumber && len(digits) <= 4
}

// variables returns the names in order of first appearance.
func (t template) variables() []string {
	var names []string
	for _, part := range t {
		for _, v := range part.specs {
			if !slices.Contains(names, v.name) {
				names = append(names, v.name)
			}
		}
	}
	return names
}

// matchable returns an error if requests can't be matched against the template.
func (t template) matchable() error {
	for _, part := range t {
		if part.operator == '#' {
			return fmt.Errorf("{#%s} is a fragment, which clients don't send", part.specs[0].name)
		}
		for _, v := range part.specs {
			if v.modifier != "" {
				return fmt.Errorf("{%s%s}: a length limit or \"*\" can't be matched; use {%s}", v.name, v.modifier, v.name)
			}
		}
	}
	return nil
}

// head returns the literal text before the first expression.
func (t template) head() string {
	if len(t) == 0 {
		return ""
	}
	return t[0].literal
}

// delimits reports whether an expression directly after a host can't become part of it: its
// expansion is empty or starts with "/", "?" or "#".
func (p templatePart) delimits() bool {
	return p.operator == '/' || p.operator == '?' || p.operator == '#'
}
