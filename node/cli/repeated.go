package cli

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// repeatedFlags returns an error for each flag that takes one value, but has several in args. The parser would keep only the last.
// Repeating the same value is fine, because nothing is lost. The errors don't show the values, which may be secrets.
func repeatedFlags(parser *kong.Kong, args []string) (problems []error) {
	whole, err := kong.Trace(parser, args)
	if err != nil {
		return nil // the parser reports it
	}

	var seen, repeated []*kong.Flag
	for _, step := range whole.Path {
		flag := step.Flag
		if flag == nil || flag.IsCumulative() {
			continue
		}
		if slices.Contains(seen, flag) && !slices.Contains(repeated, flag) {
			repeated = append(repeated, flag)
		}
		seen = append(seen, flag)
	}

	for _, flag := range repeated {
		if losesValue(parser, args, flag, whole.FlagValue(flag)) {
			problems = append(problems, fmt.Errorf("--%s is given twice, but takes one value; remove one", flag.Name))
		}
	}
	return problems
}

// losesValue reports whether args give a flag another value before the last one. The parser doesn't keep earlier values, so
// losesValue parses each beginning of args.
func losesValue(parser *kong.Kong, args []string, flag *kong.Flag, last any) bool {
	for end := range args {
		part, err := kong.Trace(parser, args[:end])
		isGiven := err == nil && part.Error == nil && slices.ContainsFunc(part.Path, func(step *kong.Path) bool { return step.Flag == flag })
		if isGiven && !sameValue(flag, part.FlagValue(flag), last) {
			return true
		}
	}
	return false
}

// sameValue reports whether two values of a flag are equal, or are paths of the same file or directory.
func sameValue(flag *kong.Flag, a, b any) bool {
	if reflect.DeepEqual(a, b) {
		return true
	}
	if flag.PlaceHolder != "FILE" && !strings.HasPrefix(flag.PlaceHolder, "DIR") {
		return false
	}

	first, errFirst := os.Stat(fmt.Sprint(a))
	second, errSecond := os.Stat(fmt.Sprint(b))
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
