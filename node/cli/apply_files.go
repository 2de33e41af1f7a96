package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// upload is the catalog in a request to apply it.
type upload struct {
	body   []byte
	query  url.Values // with the format, and the name of a single file
	header []string   // names and values
}

// upload reads the files that -f names.
func (c *applyCommand) upload(ctx context.Context, env *environment) (upload, error) {
	paths, err := c.paths(env.stderr)
	if err != nil {
		return upload{}, err
	}
	if len(paths) > 1 && c.Format == "manifest" {
		return upload{}, usage("a manifest is one file, but -f names %d; put all rules into one file", len(paths))
	}

	files, err := readCatalogFiles(paths, env.stdin)
	refused, _ := errors.AsType[*api.Error](err)
	isTooLarge := refused != nil && refused.Status == http.StatusRequestEntityTooLarge
	if isTooLarge && c.nonOperator(ctx) != nil {
		return upload{}, wire.OwnersLimit.Exceeded()
	}
	if err != nil {
		return upload{}, err
	}

	if c.Format != "manifest" {
		if err := wire.Screen(files, c.Prune); err != nil {
			return upload{}, err
		}
	}

	namesFolder := c.Format != "manifest" && slices.ContainsFunc(slices.Concat(c.Files, c.More), isFolder)
	if len(files) == 1 && !namesFolder {
		return upload{body: files[0].Data, query: url.Values{"name": {files[0].Name}, "format": {c.Format}}}, nil
	}
	body, contentType := wire.EncodeFiles(files)
	return upload{body: body, query: url.Values{"format": {wire.FilesFormat}}, header: []string{"Content-Type", contentType}}, nil
}

// paths returns the files that -f names, each once, with folders replaced by their files.
func (c *applyCommand) paths(warnings io.Writer) ([]string, error) {
	var files pathSet
	var skipped []string
	for _, path := range slices.Concat(c.Files, c.More) {
		if path == "-" || !isFolder(path) {
			files.add(path)
			continue
		}

		found, others, err := listCatalogFolder(path)
		if err != nil {
			return nil, err
		}
		for _, file := range found {
			files.add(file)
		}
		skipped = append(skipped, others...)
	}

	// Pruning would delete the entries of a file that was skipped. Another -f may have named the file.
	skipped = slices.DeleteFunc(skipped, files.contains)
	if len(skipped) > 0 {
		what := skipped[0]
		if len(skipped) > 1 {
			what += " and " + strconv.Itoa(len(skipped)-1) + " more"
		}
		if c.Prune {
			return nil, fmt.Errorf("nothing was applied, because --prune would delete the entries of %s; %s: add others with -f, or move them away", what, folderRule)
		}
		fmt.Fprintf(warnings, "warning: skipped %s; %s: add others with -f\n", what, folderRule)
	}
	return files.paths, nil
}

// pathSet is a list of paths that name different files.
type pathSet struct {
	paths []string
	infos []fs.FileInfo // of the paths that exist
}

func (s *pathSet) add(path string) {
	if s.contains(path) {
		return
	}

	s.paths = append(s.paths, path)
	if info, err := os.Stat(path); err == nil { // reading the file reports the error
		s.infos = append(s.infos, info)
	}
}

func (s *pathSet) contains(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return slices.Contains(s.paths, path)
	}
	return slices.ContainsFunc(s.infos, func(other fs.FileInfo) bool { return os.SameFile(info, other) })
}

// readCatalogFiles returns the files, unless they are too large for any node. A single file is named without its folder.
func readCatalogFiles(paths []string, stdin io.Reader) ([]document.File, error) {
	var files []document.File
	total := 0
	for _, path := range paths {
		name := path
		switch {
		case path == "-":
			name = "stdin"
		case len(paths) == 1:
			name = filepath.Base(path)
		}

		data, err := readCatalogFile(path, stdin)
		if err != nil {
			return nil, err
		}

		total += len(data)
		if total > wire.MaxApplyBytes {
			return nil, wire.OperatorsLimit.Exceeded()
		}
		files = append(files, document.File{Name: name, Data: data})
	}
	return files, nil
}

// readCatalogFile returns the content of a file, or of standard input for "-".
func readCatalogFile(path string, stdin io.Reader) ([]byte, error) {
	in, size := stdin, int64(-1)
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer file.Close()
		in = file
	}

	if file, ok := in.(*os.File); ok {
		if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	return wire.ReadFile(in, size, wire.OperatorsLimit)
}

// refusesSeveralFiles reports whether err comes from a node that applies only one file at a time.
func refusesSeveralFiles(err error) bool {
	refused, ok := errors.AsType[*api.Error](err)
	return ok && refused.Title == "unknown format "+strconv.Quote(wire.FilesFormat)
}
