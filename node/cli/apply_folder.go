package cli

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// folderRule tells users which files [listCatalogFolder] selects.
const folderRule = "a folder stands for its own .yaml, .yml and .json files that aren't hidden"

// listCatalogFolder returns the catalog files of a folder, sorted by name. Like kubectl, it leaves out subfolders. skipped lists the
// other files that seem to belong to the catalog.
func listCatalogFolder(folder string) (files, skipped []string, err error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, nil, err
	}

	var others []string
	for _, entry := range entries {
		path := filepath.Join(folder, entry.Name())
		switch {
		case isFolder(path) && isHidden(path): // such as .git
		case isFolder(path):
			below, err := catalogFilesBelow(path, map[string]bool{})
			if err != nil {
				return nil, nil, err
			}
			skipped = append(skipped, below...)
		case isCatalogFile(path):
			files = append(files, path)
		default:
			others = append(others, path)
		}
	}
	if len(files) == 0 {
		return nil, nil, fmt.Errorf("%s has no catalog files, so nothing was applied; %s", folder, folderRule)
	}

	for _, path := range others {
		// Editors and merges leave copies such as a.yaml~, #a.yaml# and a.yaml.orig.
		name := strings.TrimPrefix(filepath.Base(path), "#")
		isCopy := slices.ContainsFunc(files, func(file string) bool { return strings.HasPrefix(name, filepath.Base(file)) })
		if !isCopy && hasEntries(path) {
			skipped = append(skipped, path)
		}
	}
	return files, skipped, nil
}

// catalogFilesBelow returns the catalog files of a folder and of its subfolders that aren't hidden. It follows links, but reads
// no folder twice.
func catalogFilesBelow(folder string, seen map[string]bool) (files []string, err error) {
	target, err := filepath.EvalSymlinks(folder)
	if err != nil || seen[target] {
		return nil, err
	}
	seen[target] = true

	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		switch path := filepath.Join(folder, entry.Name()); {
		case isHidden(path):
		case isFolder(path):
			below, err := catalogFilesBelow(path, seen)
			if err != nil {
				return nil, err
			}
			files = append(files, below...)
		case isCatalogFile(path):
			files = append(files, path)
		}
	}
	return files, nil
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func isHidden(path string) bool { return strings.HasPrefix(filepath.Base(path), ".") }

// isCatalogFile reports whether a file in a folder counts as a part of the catalog. A file that can't be read counts, so that
// the error is reported.
func isCatalogFile(path string) bool {
	if isHidden(path) {
		return false
	}

	switch strings.ToLower(filepath.Ext(path)) {
	case ".yaml", ".yml":
		return true
	case ".json":
		return !isJSONSchema(path)
	}
	return false
}

// isJSONSchema reports whether a file is a JSON Schema, such as the one that `tallygate schema` prints.
func isJSONSchema(path string) bool {
	var file struct {
		Schema string `json:"$schema"`
	}
	return json.Unmarshal(readSmallText(path), &file) == nil && strings.Contains(file.Schema, "//json-schema.org/")
}

// hasEntries reports whether a file is a valid catalog file with at least one entry that can be pruned.
func hasEntries(path string) bool {
	doc, problems := document.Parse(path, readSmallText(path))
	entries := len(doc.Packages) + len(doc.Domains) + len(doc.Pixels) + len(doc.Collections) + len(doc.Networks) + len(doc.Exclusions)
	return len(problems) == 0 && entries > 0
}

// readSmallText returns the text of a regular file of at most 8 MiB, and nil for anything else.
func readSmallText(path string) []byte {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() || info.Size() > 8<<20 {
		return nil
	}

	data, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	decoded, err := text.Decode(data, "")
	if err != nil {
		return nil
	}
	return decoded
}
