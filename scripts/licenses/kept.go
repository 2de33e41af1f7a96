package main

import (
	"errors"
	"fmt"
	"go/version"
	"io"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// keptFolder holds a file for each part whose notices are checked in. Each file has the part's name on its first line, followed by
// a note and then the notices. A notice begins with a line "-- NAME --". If no text follows that line, the text is read from the
// file NAME in this repository.
const keptFolder = "scripts/licenses/kept"

// duckDBModule contains DuckDB as compiled libraries, without the notices of their parts.
const duckDBModule = "github.com/duckdb/duckdb-go-bindings"

var (
	noticeHeading = regexp.MustCompile(`(?m)^-- (.+) --$`)

	// ownFile matches our code, templates and manual, and what `make ui` bundles from them and from npm packages.
	ownFile = regexp.MustCompile(`\.(go|c|cc|h|gohtml|tmpl|sh|ps1|rb)$|^docs/|/templates/|^ui/page/assets/dist/.*\.(js|css)$`)
)

func keptParts() ([]part, error) {
	entries, err := os.ReadDir(keptFolder)
	if err != nil {
		return nil, err
	}

	var parts []part
	for _, entry := range entries {
		file := path.Join(keptFolder, entry.Name())
		if path.Ext(file) != ".txt" {
			continue
		}
		p, err := readKept(file)
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", file, err)
		}
		parts = append(parts, p)
	}
	return parts, nil
}

func readKept(file string) (part, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return part{}, err
	}

	content := tidy(string(data)) + "\n"
	texts := noticeHeading.Split(content, -1)
	name, note, _ := strings.Cut(texts[0], "\n")
	p := part{name: name, note: tidy(note)}

	for i, heading := range noticeHeading.FindAllStringSubmatch(content, -1) {
		n := notice{heading[1], tidy(texts[i+1])}
		if n.text == "" {
			text, err := os.ReadFile(n.name)
			if err != nil {
				return part{}, err
			}
			n.text = string(text)
		}
		p.notices = append(p.notices, n)
	}
	return p, nil
}

// checkKept fails unless the kept parts name the versions of DuckDB and Go, and each file of data that we embed.
func checkKept(kept []part, modules map[string]*module) error {
	named := map[string]bool{}
	for _, p := range kept {
		for word := range strings.FieldsSeq(p.name + " " + p.note) {
			named[strings.Trim(word, "(),.:")] = true
		}
	}

	var problems []string
	requireVersion := func(v string) {
		if !named[v] {
			problems = append(problems, fmt.Sprintf(`%s has no notices for %s: renew them, as "Licenses" in docs/maintaining.md describes`, keptFolder, v))
		}
	}
	for _, m := range modules {
		switch {
		case strings.HasPrefix(m.Path, duckDBModule):
			requireVersion(duckDBModule + "@" + m.Version)
		case m.Main:
			requireVersion(version.Lang("go" + m.GoVersion))
			for _, file := range m.files {
				if !ownFile.MatchString(file) && !named[file] && file != noticesFile {
					problems = append(problems, fmt.Sprintf("%s is embedded: say in %s where it comes from", file, keptFolder))
				}
			}
		}
	}

	if len(problems) == 0 {
		return nil
	}
	slices.Sort(problems)
	return errors.New(strings.Join(slices.Compact(problems), "\n"))
}

// scan prints the notices of all files in a tree of sources, in the format of [keptFolder].
func scan(w io.Writer, tree fs.FS) error {
	var files []string
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, name)
		}
		return err
	})
	if err != nil {
		return err
	}

	notices, err := libraryNotices(tree, files)
	for _, n := range notices {
		fmt.Fprintf(w, "\n-- %s --\n%s\n", n.name, tidy(n.text))
	}
	return err
}
