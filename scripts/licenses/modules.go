package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
)

// builds lists the configurations that `make release` builds, each for amd64 and arm64.
var builds = []struct{ system, cgo, tags string }{
	{"linux", "1", "netgo,osusergo"},
	{"linux", "0", ""},
	{"darwin", "0", ""},
	{"windows", "0", ""},
}

// A module is a Go module, as `go list` describes it.
type module struct {
	Path, Version, Dir, GoVersion string
	Main                          bool
	Replace                       *module

	files []string // compiled or embedded by any build; sorted, and relative to Dir
}

// linkedModules returns the modules of all builds by their paths, including ours. It compiles nothing.
func linkedModules() (map[string]*module, error) {
	modules := map[string]*module{}
	for _, b := range builds {
		for _, arch := range []string{"amd64", "arm64"} {
			list := exec.Command("go", "list", "-deps", "-buildvcs=false", "-tags="+b.tags,
				"-json=ImportPath,Module,GoFiles,CgoFiles,CFiles,CXXFiles,HFiles,SFiles,EmbedFiles", "./node/tallygate")
			list.Env = append(os.Environ(), "GOOS="+b.system, "GOARCH="+arch, "CGO_ENABLED="+b.cgo, "GOFLAGS=-mod=readonly", "GOWORK=off")
			list.Stderr = os.Stderr

			out, err := list.Output()
			if err == nil {
				err = addPackages(modules, out)
			}
			if err != nil {
				return nil, fmt.Errorf("list the packages for %s/%s: %w", b.system, arch, err)
			}
		}
	}

	for _, m := range modules {
		slices.Sort(m.files)
		m.files = slices.Compact(m.files)
	}
	return modules, nil
}

func addPackages(modules map[string]*module, list []byte) error {
	for decoder := json.NewDecoder(bytes.NewReader(list)); decoder.More(); {
		var p struct {
			ImportPath string
			Module     *module

			GoFiles, CgoFiles, CFiles, CXXFiles, HFiles, SFiles, EmbedFiles []string
		}
		if err := decoder.Decode(&p); err != nil {
			return err
		}
		if p.Module == nil {
			continue // the standard library
		}

		m := cmp.Or(modules[p.Module.Path], p.Module)
		modules[m.Path] = m
		folder := "." + strings.TrimPrefix(p.ImportPath, m.Path)
		for _, file := range slices.Concat(p.GoFiles, p.CgoFiles, p.CFiles, p.CXXFiles, p.HFiles, p.SFiles, p.EmbedFiles) {
			m.files = append(m.files, path.Join(folder, file))
		}
	}
	return nil
}

// moduleParts returns a part for each module but ours. Its error names all modules without a license.
func moduleParts(modules map[string]*module) ([]part, error) {
	var parts []part
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		m := modules[name]
		if m.Main {
			continue
		}

		origin := m
		if m.Replace != nil && m.Replace.Version != "" {
			origin = m.Replace // a fork; a replacement by a local folder would have no version
		}
		notices, err := libraryNotices(os.DirFS(m.Dir), m.files)
		if err != nil {
			problems = append(problems, fmt.Errorf("module %s %s: %w", origin.Path, origin.Version, err))
		}

		p := part{name: "Go module " + origin.Path + " " + origin.Version, notices: notices}
		if slices.ContainsFunc(notices, isMPL) {
			p.note = fmt.Sprintf("Its source is available under the Mozilla Public License, from its repository or with:\n  go mod download -json %s@%s",
				origin.Path, origin.Version)
		}
		parts = append(parts, p)
	}
	return parts, errors.Join(problems...)
}

func isMPL(n notice) bool { return strings.Contains(words(n.text), "Mozilla Public License") }
