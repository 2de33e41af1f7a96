package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

func pictureName(page, variant string) string { return page + "-" + variant + ".png" }

// allPictures returns the names of all files that can be made.
func allPictures() map[string]bool {
	pages := slices.Clone(otherPages)
	for _, p := range operatorPages(nil) {
		pages = append(pages, p.name)
	}

	names := map[string]bool{}
	for _, page := range pages {
		for _, variant := range variants {
			names[pictureName(page, variant.name)] = true
		}
	}
	return names
}

// pictureLink matches a picture in Markdown or HTML.
var pictureLink = regexp.MustCompile(`screenshots/([\w-]+\.png)`)

// choosePictures returns the names of the files to make: all, or those that the README and the docs use.
func choosePictures(repository fs.FS, all bool) (map[string]bool, error) {
	possible := allPictures()
	if all {
		return possible, nil
	}

	files := []string{"README.md"}
	for _, pattern := range []string{"docs/*.md", "docs/*/*.md"} {
		found, _ := fs.Glob(repository, pattern) // fails only for a malformed pattern
		files = append(files, found...)
	}

	used := map[string]bool{}
	for _, file := range files {
		text, err := fs.ReadFile(repository, file)
		if err != nil {
			return nil, fmt.Errorf("%w; run this in the root of the repository", err)
		}
		for _, match := range pictureLink.FindAllStringSubmatch(string(text), -1) {
			name := match[1]
			if !possible[name] {
				return nil, fmt.Errorf("%s uses %s, but there is no such page; add it in scripts/screenshots/shoot.go", file, name)
			}
			used[name] = true
		}
	}
	return used, nil
}

// removeOthers removes the pictures in a directory that aren't to be kept.
func removeOthers(dir string, keep map[string]bool) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".png" || keep[entry.Name()] {
			continue
		}
		if err := os.Remove(filepath.Join(dir, entry.Name())); err != nil {
			return err
		}
	}
	return nil
}
