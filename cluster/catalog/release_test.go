package catalog

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var release = flag.String("release", "", "store the fields and values of this commit in testdata/releases")

// Members of the previous release stop at a command with a field or a value that they don't know. So
// [FormatOf] must return a newer format for such a command: the leader accepts it only when all
// members can read it.
//
// testdata/releases lists the fields and values of the previous release. Replace it at a release with
//
//	make test PACKAGE=cluster/catalog ARGS='-run TestNewFields -release COMMIT'
func TestNewFieldsAndValuesNeedANewFormat(t *testing.T) {
	if *release != "" {
		storeRelease(t, *release)
	}
	sources := make(map[string][]byte)
	names, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, name := range names {
		sources[name], err = os.ReadFile(name)
		require.NoError(t, err)
	}
	present := fieldsAndValues(t, sources)
	uses := commandsWith(present)

	releases, err := filepath.Glob("testdata/releases/*.txt")
	require.NoError(t, err)
	require.Len(t, releases, 1, "files in testdata/releases")
	stored, err := os.ReadFile(releases[0])
	require.NoError(t, err)
	lines := strings.Split(strings.TrimSpace(string(stored)), "\n")
	require.Equal(t, fmt.Sprint("Format = ", OldestFormat), lines[0], "OldestFormat must be the format of the previous release")

	for _, item := range present[1:] {
		if slices.Contains(lines, item) || slices.Contains(writtenFromFormat, item) {
			continue
		}
		if len(uses[item]) == 0 {
			t.Errorf("%s isn't part of commands, so no format keeps it from members with the previous release, "+
				"which can't read snapshots with unknown fields", item)
		}
		for _, use := range uses[item] {
			if FormatOf([]Op{use.op}) <= OldestFormat {
				t.Errorf("the previous release doesn't know %s (in %s): add it to features in formats.go", item, use.path)
			}
		}
	}
}

// storeRelease replaces the content of testdata/releases with what a commit knows.
func storeRelease(t *testing.T, commit string) {
	t.Helper()
	archive, err := exec.CommandContext(t.Context(), "git", "archive", commit, ".").Output()
	if err != nil {
		t.Fatalf("git archive %s: %v", commit, err)
	}
	sources := make(map[string][]byte)
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		file, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		if strings.Contains(file.Name, "/") || !strings.HasSuffix(file.Name, ".go") {
			continue
		}
		sources[file.Name], err = io.ReadAll(r)
		require.NoError(t, err)
	}
	list := strings.Join(fieldsAndValues(t, sources), "\n") + "\n"
	require.NoError(t, os.RemoveAll("testdata/releases"))
	require.NoError(t, os.Mkdir("testdata/releases", 0o750))
	require.NoError(t, os.WriteFile(filepath.Join("testdata/releases", commit+".txt"), []byte(list), 0o600))
}

// writtenFromFormat has the fields that no command has, and that Apply writes only if the catalog has [Format]. It is emptied at each release.
var writtenFromFormat = []string{"Deletion.events"}

// neverStored has the types whose values are in no command or snapshot.
var neverStored = []string{"Code", "Reach", "Repository"}

// fieldsAndValues returns the newest format, then the encoded fields and the values of string types
// that source files define, sorted.
func fieldsAndValues(t *testing.T, sources map[string][]byte) []string {
	t.Helper()
	var format string
	var list []string
	for name, source := range sources {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.TypeSpec:
				if s, ok := n.Type.(*ast.StructType); ok && !slices.Contains(neverStored, n.Name.Name) {
					for _, f := range s.Fields.List {
						if f.Tag == nil {
							continue
						}
						tag, err := strconv.Unquote(f.Tag.Value)
						require.NoError(t, err)
						if field := encodedName(reflect.StructTag(tag)); field != "" {
							list = append(list, n.Name.Name+"."+field)
						}
					}
				}
			case *ast.ValueSpec:
				if len(n.Values) != 1 {
					break
				}
				value, ok := n.Values[0].(*ast.BasicLit)
				if !ok {
					break
				}
				if n.Names[0].Name == "Format" {
					format = value.Value
				}
				if of, ok := n.Type.(*ast.Ident); ok && of.IsExported() && !slices.Contains(neverStored, of.Name) && value.Kind == token.STRING {
					list = append(list, fmt.Sprintf("%s = %s", of.Name, value.Value))
				}
			}
			return true
		})
	}
	slices.Sort(list)
	return append([]string{"Format = " + format}, list...)
}

func encodedName(tag reflect.StructTag) string {
	name, _, _ := strings.Cut(tag.Get("json"), ",")
	return strings.Trim(name, "-")
}

type commandUse struct {
	path string // "Op.package.routes.kind"
	op   Op
}

// commandsWith returns operations for each field and value, one for each place where it can be.
// No other field is set, except those that contain it.
func commandsWith(items []string) map[string][]commandUse {
	uses := make(map[string][]commandUse)
	var walk func(of reflect.Type, path string, with func(set func(reflect.Value)) Op)
	walk = func(of reflect.Type, path string, with func(set func(reflect.Value)) Op) {
		for i := range of.NumField() {
			f := of.Field(i)
			inner := func(set func(reflect.Value)) Op {
				return with(func(v reflect.Value) { set(v.Field(i)) })
			}
			if f.Anonymous {
				walk(f.Type, path, inner)
				continue
			}
			name := encodedName(f.Tag)
			if name == "" {
				continue
			}
			at, value := path+"."+name, f.Type
			for value.Kind() == reflect.Pointer || value.Kind() == reflect.Slice {
				value = value.Elem()
				outer := inner
				inner = func(set func(reflect.Value)) Op {
					return outer(func(v reflect.Value) {
						if v.Kind() == reflect.Pointer {
							v.Set(reflect.New(v.Type().Elem()))
							set(v.Elem())
							return
						}
						v.Set(reflect.MakeSlice(v.Type(), 1, 1))
						set(v.Index(0))
					})
				}
			}
			use := func(item string, set func(reflect.Value)) {
				uses[item] = append(uses[item], commandUse{path: at, op: inner(set)})
			}
			use(of.Name()+"."+name, func(v reflect.Value) {
				if f.Type.Kind() == reflect.Pointer || f.Type.Kind() == reflect.Slice {
					return // inner has allocated the pointer or slice, so the field is already set
				}
				notZero(v)
			})
			if value.Kind() == reflect.String {
				for _, item := range items {
					if text, ok := strings.CutPrefix(item, value.Name()+" = "); ok {
						text, _ = strconv.Unquote(text)
						use(item, func(v reflect.Value) { v.SetString(text) })
					}
				}
			}
			if value.Kind() == reflect.Struct && value.PkgPath() == of.PkgPath() {
				walk(value, at, inner)
			}
		}
	}
	walk(reflect.TypeFor[Op](), "Op", func(set func(reflect.Value)) Op {
		var op Op
		set(reflect.ValueOf(&op).Elem())
		return op
	})
	return uses
}

func notZero(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.Zero(v.Type().Key()), reflect.Zero(v.Type().Elem()))
	case reflect.Struct:
		if v.NumField() > 0 && v.Field(0).CanSet() {
			notZero(v.Field(0))
		}
	default:
		if v.CanInt() {
			v.SetInt(1)
		} else if v.CanUint() {
			v.SetUint(1)
		}
	}
}
