package releases

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases"
)

// formula has the values in a formula for a Homebrew tap.
type formula struct {
	Name, Class string
	Program     string
	Programs    []string
	Files       []formulaFile
	Incomplete  bool // some digests aren't known yet
}

type formulaFile struct{ Condition, URL, SHA256 string }

// brewSystems has Homebrew's words for its systems.
var brewSystems = map[string]string{"darwin": "mac", "linux": "linux", "arm64": "arm", "amd64": "intel"}

// formula returns the formula with the files that the installer uses. It asks the leader to compute missing digests.
func (s *Pages) formula(ctx context.Context, k releases.Known, r *releases.Release) formula {
	out := formula{Program: k.Package.Name}
	out.Name, out.Class = install.FormulaName(k.Package.Name)
	if in := k.Package.Installer; in != nil {
		out.Program = cmp.Or(in.Program, out.Program)
		out.Programs = in.Programs
	}

	for _, system := range install.Systems {
		os, cpu := brewSystems[system.OS], brewSystems[system.Arch]
		if os == "" || cpu == "" || system.Libc == "musl" {
			continue
		}

		_, f, err := k.Installable(k.Version(r.Tag), system)
		switch {
		case err != nil:
		case f.SHA256 == "":
			out.Incomplete = true
			_ = s.Finder.Lists.Ask(ctx, releases.Question{Project: k.Project, Tag: r.Tag, File: f.Name}, 0) // for the next visit
		default:
			out.Files = append(out.Files, formulaFile{
				Condition: "OS." + os + "? && Hardware::CPU." + cpu + "?",
				URL:       s.Gateway.FileURL(k.Package, k.Project.Locations(r, f)...),
				SHA256:    f.SHA256,
			})
		}
	}
	return out
}

// Otherwise returns the file that the formula names on systems without a build, where it then refuses to install. Homebrew rejects a
// whole tap if one of its formulas has no URL on some system. The result is nil if all systems have a build.
func (f formula) Otherwise() *formulaFile {
	const systems = 4
	if len(f.Files) == 0 || len(f.Files) >= systems {
		return nil
	}

	conditions := slicesx.Map(f.Files, func(file formulaFile) string { return "(" + file.Condition + ")" })
	return &formulaFile{strings.Join(conditions, " || "), f.Files[0].URL, f.Files[0].SHA256}
}

// Install returns the lines of the method that installs the program, with their indentation.
func (formula) Install() string {
	var lines strings.Builder
	for line := range strings.Lines(install.FormulaInstall) {
		if line != "\n" {
			lines.WriteString("    ")
		}
		lines.WriteString(line)
	}
	return lines.String()
}

// Ruby returns a text as a string of Ruby in which nothing is evaluated.
func (formula) Ruby(text string) string {
	var quoted strings.Builder
	for _, r := range text {
		switch {
		case r == '"', r == '\\', r == '#':
			quoted.WriteString(`\` + string(r))
		case strconv.IsPrint(r):
			quoted.WriteRune(r)
		default:
			fmt.Fprintf(&quoted, `\u{%x}`, r)
		}
	}
	return `"` + quoted.String() + `"`
}
