package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
	"go.yaml.in/yaml/v3"

	"github.com/tallygate/tallygate/cluster/lib/syntax"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// File is a configuration file: a YAML mapping of flag names to values. Environment
// variables take precedence over it. File collects its errors instead of returning
// them, so that they are reported together with invalid values.
type File struct {
	name   string
	values map[string]any
	keys   []*yaml.Node
	used   map[string]string // FILE:LINE of the values in use, by flag name
	errs   []error
}

// Mistakes returns an error with file and line for each key that is not a flag of
// `tallygate run` and for each value that no flag accepts.
func (f *File) Mistakes() []error { return f.errs }

// Locate sets the Position of each [FieldError] in err whose value is from the file.
func (f *File) Locate(err error) {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, e := range joined.Unwrap() {
			f.Locate(e)
		}
		return
	}
	if field, ok := errors.AsType[*FieldError](err); ok {
		field.Position = f.used[field.Field]
	}
}

// Load reads the file. It is a [kong.ConfigurationLoader].
func (f *File) Load(r io.Reader) (kong.Resolver, error) {
	f.values, f.used = map[string]any{}, map[string]string{}
	data, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	if named, ok := r.(interface{ Name() string }); ok {
		f.name = named.Name()
	}
	if data, err = text.Decode(data, ""); err != nil {
		return nil, fmt.Errorf("%s: %w", f.name, err)
	}
	var settings []*yaml.Node // keys and values of all documents: pasted examples often begin with ---
	for documents := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var doc yaml.Node
		if err := documents.Decode(&doc); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", f.name, err)
		}
		root := doc.Content[0]
		if root.Kind != yaml.MappingNode && root.Tag != "!!null" {
			return nil, fmt.Errorf("%s:%d: the file must contain settings of the form `region: eu`", f.name, root.Line)
		}
		settings = append(settings, root.Content...)
	}
	for i := 0; i+1 < len(settings); i += 2 {
		key, value := settings[i], settings[i+1]
		switch {
		case f.line(key.Value) > 0:
			f.errs = append(f.errs, fmt.Errorf("%s:%d: %s is set twice; remove one", f.name, key.Line, key.Value))
		case value.Kind == yaml.ScalarNode && value.Style == 0 && text.QuotesAround(value.Value):
			f.errs = append(f.errs, fmt.Errorf("%s:%d: %s: %s; %s", f.name, value.Line, key.Value, text.Quotes, text.StraightQuotes))
		case value.Kind == yaml.ScalarNode:
			f.values[key.Value] = value.Value
		case value.Kind == yaml.SequenceNode:
			var list []string
			if err := value.Decode(&list); err != nil {
				f.errs = append(f.errs, fmt.Errorf("%s:%d: %s must be a list of strings", f.name, value.Line, key.Value))
				continue
			}
			f.values[key.Value] = strings.Join(list, ",")
		default:
			f.errs = append(f.errs, fmt.Errorf("%s:%d: %s must be a single value or a list, not a mapping", f.name, value.Line, key.Value))
		}
		f.keys = append(f.keys, key)
	}
	return f, nil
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
			f.errs = append(f.errs, fmt.Errorf("%s:%d: unknown key %q%s", f.name, key.Line, key.Value, Suggest(key.Value, names)))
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
	f.used[flag.Name] = fmt.Sprintf("%s:%d", f.name, f.line(flag.Name))
	return value, nil
}

// Suggest returns a hint with the candidate closest to a mistyped word, such as
// ` (did you mean "region"?)`, or an empty string if none is close.
func Suggest(word string, candidates []string) string {
	best, nearest := "", len(word)/2+1
	for _, c := range candidates {
		if d := syntax.EditDistance(word, c, nearest); d < nearest {
			best, nearest = c, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf(" (did you mean %q?)", best)
}
