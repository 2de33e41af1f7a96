package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// TidyEnvironment cleans up the environment variables that set flags. It unsets empty variables, because a Compose file can't omit
// a variable. It removes spaces and straight quotes around a value, because `docker run --env-file` keeps them, unlike systemd and
// shells. Secrets stay as they are.
func TidyEnvironment() {
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if !strings.HasPrefix(name, variablePrefix) {
			continue
		}
		tidy := value
		if !slices.Contains([]string{"TALLYGATE_ADMIN_TOKEN", "TALLYGATE_TOKEN", "TALLYGATE_PASSPHRASE"}, name) {
			tidy = strings.TrimSpace(value)
			if Quoted(tidy) {
				tidy = strings.TrimSpace(tidy[1 : len(tidy)-1])
			}
		}
		switch {
		case tidy == "":
			_ = os.Unsetenv(name) // fails only for invalid names
		case tidy != value:
			_ = os.Setenv(name, tidy) // as above
		}
	}
}

// Quoted reports whether a value is in straight quotes.
func Quoted(value string) bool {
	n := len(value)
	return n > 1 && (value[0] == '"' || value[0] == '\'') && value[n-1] == value[0]
}

// QuotesKept is the warning about a secret in quotes. The quotes aren't removed, because the secret may already be
// in use with them.
const QuotesKept = inQuotes + " (docker --env-file keeps them)" + removeQuotes

const inQuotes, removeQuotes = "is in quotes, which count as part of it", "; remove them unless you mean them"

// Paths returns the mapper for string flags. In names of files and directories, it replaces a leading ~/ by the home directory,
// which shells don't do after "=" or in files. If the path exists below a folder that is literally named ~, it is left unchanged.
func Paths() kong.Mapper {
	usual := kong.NewRegistry().RegisterDefaults().ForType(reflect.TypeFor[string]())
	return kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
		if err := usual.Decode(ctx, target); err != nil || ctx.Value.Flag == nil {
			return err
		}
		rest, atHome := strings.CutPrefix(target.String(), "~/")
		if kind := ctx.Value.Flag.PlaceHolder; !atHome || kind != "FILE" && !strings.HasPrefix(kind, "DIR") {
			return nil
		}
		if _, err := os.Stat(target.String()); err == nil {
			return nil
		}
		home, err := os.UserHomeDir()
		if err != nil {
			return fmt.Errorf("%w; write the whole path instead of ~", err)
		}
		target.SetString(filepath.Join(home, rest))
		return nil
	})
}

// PathLists returns the mapper of flags that take one path each time they are given. Unlike [Lists], it keeps commas and spaces.
// It refuses an empty path, which a script passes for a variable that isn't set.
func PathLists() kong.Mapper {
	one := Paths()
	return kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
		path := reflect.New(target.Type().Elem()).Elem()
		if err := one.Decode(ctx, path); err != nil {
			return err
		}
		if path.Len() == 0 {
			return errors.New("the path is empty")
		}

		target.Set(reflect.Append(target, path))
		return nil
	})
}

// Lists returns the mapper of flags with several values. It ignores spaces around commas, and empty elements.
func Lists() kong.Mapper {
	usual := kong.NewRegistry().RegisterDefaults().ForType(reflect.TypeFor[[]string]())
	return kong.MapperFunc(func(ctx *kong.DecodeContext, target reflect.Value) error {
		if err := usual.Decode(ctx, target); err != nil || ctx.Value.Flag == nil || target.Type().Elem().Kind() != reflect.String {
			return err
		}
		kept := reflect.Zero(target.Type())
		for i := range target.Len() {
			element := target.Index(i)
			if element.SetString(strings.TrimSpace(element.String())); element.Len() > 0 {
				kept = reflect.Append(kept, element)
			}
		}
		target.Set(kept)
		return nil
	})
}
