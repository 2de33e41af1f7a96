package table

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"

	"github.com/tallygate/tallygate/routing/event/variables"
)

// naming says who names the file of a rule's requests. A name that the client chose must look like a download to count, whereas
// a file that the route names is meant to be requested.
type naming uint8

const (
	// namedByRoute is for paths that end with a literal, a version, a platform or an extension.
	namedByRoute naming = iota

	// namedByRouteOrClient is for paths that end with a value that doesn't end the outgoing path, as with /get/{edition} to
	// /rocket-{edition}.tgz. The client names the file only if the value has an extension or a slash, as with /dl/{file} to /{file}/download.
	namedByRouteOrClient

	// namedByClient is for catch-alls, and for paths that end with a value that also ends the outgoing path. It is also for
	// paths without a fixed part, such as /{name}, because they match whatever a scanner guesses.
	namedByClient
)

// choosesFile reports whether clients may choose the name of the file on a path that ends with this variable. last is "" if the
// path ends with a literal. A version, platform or extension is only a part of a name that the maintainer wrote.
func choosesFile(last string) bool {
	return last != "" && !variables.HasShape(last) && last != "ext" && last != "extension"
}

// findNaming returns the naming of a rule whose path and outgoing URLs are compiled.
func (r *patternRule) findNaming() naming {
	switch {
	case !choosesFile(r.lastVariable()):
		return namedByRoute
	case !r.hasFixedPart(), r.valueEndsOutgoingPath():
		return namedByClient
	}
	return namedByRouteOrClient
}

// lastVariable returns the name of the variable at the end of the incoming path; see also [regexpRule.last].
func (r *patternRule) lastVariable() string {
	if r.Kind == RegexpRule {
		return r.rest.re.last
	}
	return r.incoming.LastVariable()
}

// hasFixedPart reports whether the incoming path requires a letter or a digit. Separators don't suffice: /{a}-{b} matches /wp-admin.
func (r *patternRule) hasFixedPart() bool {
	if r.Kind == RegexpRule {
		return r.rest.re.hasFixedPart
	}
	return r.incoming.PathContainsFunc(isAlphanumeric)
}

// requiresText reports whether each match of an expression contains a literal letter or digit.
func requiresText(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpLiteral:
		return slices.ContainsFunc(re.Rune, isAlphanumeric)
	case syntax.OpConcat, syntax.OpCapture, syntax.OpPlus:
		return slices.ContainsFunc(re.Sub, requiresText)
	case syntax.OpAlternate:
		return !slices.ContainsFunc(re.Sub, func(sub *syntax.Regexp) bool { return !requiresText(sub) })
	}
	return false
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// valueEndsOutgoingPath reports whether the value at the end of the incoming path also ends the path of the main outgoing URL.
func (r *patternRule) valueEndsOutgoingPath() bool {
	if r.Route.OutgoingURL == nil {
		return false
	}

	end := r.outs()[0].LastPathVariable()
	if r.Kind == RegexpRule {
		return choosesFile(end) // any group may be the last that has a value, as in ^/dl/(?<file>.+?)/?$
	}
	return end == r.lastVariable()
}

// ClientNamesFile reports whether the client names the file at the end of the request's path.
func (m *Match) ClientNamesFile() bool {
	if m.Rule.naming != namedByRouteOrClient {
		return m.Rule.naming == namedByClient
	}

	last := m.Rule.pattern.lastVariable()
	for _, v := range m.Vars {
		if v.Name == last {
			isPath := strings.Contains(v.Value, "/") // {+path} catches all below it, including the guesses of scanners
			return isPath || variables.HasExtension(v.Value)
		}
	}
	return variables.HasExtension(m.rawPath) // a regular expression that doesn't end with a named group
}

// expectsFileName reports whether the variable at the end of a rule's path is called like one that holds a file's name. Without a
// request, nothing else tells /dl/{file} to /get.php?f={file} from /go/{campaign} to /index.php?c={campaign}.
func (r *Rule) expectsFileName() bool {
	if r.naming != namedByRouteOrClient {
		return false
	}

	last := r.pattern.lastVariable()
	isPassedOn := wholeLastVariable(*r.Route.OutgoingURL) == last
	return isPassedOn && slices.Contains(fileVariables, strings.ToLower(last))
}

var fileVariables = []string{"file", "filename", "file_name", "path", "filepath", "file_path", "asset", "artifact"}
