package config

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/alecthomas/kong"
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// File is a configuration file: a YAML mapping of flag names to values. Environment
// variables take precedence over it. File collects its errors instead of returning
// them, so that they are reported together with invalid values.
type File struct {
	reader syntax.Reader
	values map[string]string
	keys   []*syntax.Node
	used   map[string]string // FILE:LINE of the values in use, by flag name
}

// Mistakes returns an error with file and line for each key that is not a flag of
// `tallygate run` and for each value that no flag accepts.
func (f *File) Mistakes() (errs []error) {
	for _, problem := range f.reader.Finish() {
		errs = append(errs, problem)
	}
	return errs
}

// mistake records an error in the line of a key or value.
func (f *File) mistake(at *syntax.Node, format string, args ...any) {
	f.reader.Add(&syntax.Problem{Line: at.Line, Message: fmt.Sprintf(format, args...)})
}

// Locate sets the Position of each [FieldError] in err whose value is from the file.
func (f *File) Locate(err error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, e := range joined.Unwrap() {
			f.Locate(e)
		}
		return
	}

	field, ok := errors.AsType[*FieldError](err)
	if !ok {
		return
	}
	field.Position = f.used[field.Field]
	if name := syntax.Invisible(field.Value); name != "" {
		field.Message = "contains a " + name + "; remove it"
	}
}

// Load reads the file. It is a [kong.ConfigurationLoader].
func (f *File) Load(r io.Reader) (kong.Resolver, error) {
	f.values, f.used = map[string]string{}, map[string]string{}
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	if named, ok := r.(interface{ Name() string }); ok {
		f.reader.File = named.Name()
	}
	f.reader.FirstKey = "region"
	if data, err = text.Decode(data, ""); err != nil {
		return nil, fmt.Errorf("%s: %w", f.reader.File, err)
	}

	var entries []syntax.Entry
	f.reader.Read(data, func(e syntax.Entry) { entries = append(entries, e) })
	if f.reader.Count() > 0 {
		// Stop here. With the unreadable settings missing, the remaining settings would seem wrong too.
		err := errors.Join(f.Mistakes()...)
		f.reader.Problems = nil // or they would be reported twice
		return nil, err
	}

	for _, e := range entries {
		f.add(e)
	}
	return f, nil
}

// add adds the value of a key, or one element of its list.
func (f *File) add(e syntax.Entry) {
	name, value := e.Key.Value, syntax.Follow(e.Value)
	inList := e.Index >= 0

	if e.Index <= 0 {
		if f.line(name) > 0 {
			f.mistake(e.Key, "%s is set twice; remove one", name)
			return
		}
		f.keys = append(f.keys, e.Key)
	}

	switch {
	case value.Kind != yaml.ScalarNode && inList:
		f.mistake(value, "%s must be a list of strings", name)
	case value.Kind == yaml.MappingNode:
		f.mistake(value, "%s must be a single value or a list, not a mapping", name)
	case value.Style == 0 && text.QuotesAround(value.Value):
		f.mistake(value, "%s: %s; %s", name, text.Quotes, text.StraightQuotes)
	case inList && syntax.IsNull(value):
		// An element that was left empty.
	case e.Index > 0:
		f.values[name] += "," + value.Value
	default:
		f.values[name] = value.Value
	}
}

// line returns the line that first sets a flag, or zero.
func (f *File) line(name string) int {
	if i := slices.IndexFunc(f.keys, func(key *yaml.Node) bool { return key.Value == name }); i >= 0 {
		return f.keys[i].Line
	}
	return 0
}

// Validate records an error for each key that is not a flag of `tallygate run`. It
// always returns nil; see [File.Mistakes].
func (f *File) Validate(app *kong.Application) error {
	var names []string
	for _, command := range app.Children {
		if command.Name != "run" {
			continue
		}
		for _, flag := range command.Flags {
			if flag.Name != "config" {
				names = append(names, flag.Name)
			}
		}
	}
	for _, key := range f.keys {
		if !slices.Contains(names, key.Value) {
			f.mistake(key, "unknown key %q%s", key.Value, Suggest(key.Value, names))
		}
	}
	return nil
}

// Resolve returns the value from the file unless the environment sets one.
func (f *File) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	for _, env := range flag.Envs {
		if _, set := os.LookupEnv(env); set {
			return nil, nil
		}
	}
	value, ok := f.values[flag.Name]
	if !ok {
		return nil, nil
	}
	f.used[flag.Name] = fmt.Sprintf("%s:%d", f.reader.File, f.line(flag.Name))
	return value, nil
}

// Suggest returns a hint with the candidate closest to a mistyped word, such as
// ` (did you mean "region"?)`, or an empty string if none is close.
func Suggest(word string, candidates []string) string {
	best := closest(word, candidates)
	if best == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", best)
}

// closest returns the candidate closest to a mistyped word, or "" if none is close.
func closest(word string, candidates []string) string {
	best, nearest := "", len(word)/2+1
	for _, c := range candidates {
		if d := syntax.EditDistance(word, c, nearest); d < nearest {
			best, nearest = c, d
		}
	}
	return best
}
