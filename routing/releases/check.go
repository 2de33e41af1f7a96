package releases

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/table/template"
)

// normalSystem returns the name by which [Known.Choose] finds a system. A name without a C library matches both glibc and musl.
func normalSystem(text string) (string, error) {
	s, err := install.ParseSystem(text)
	if strings.Count(text, "/") == 1 {
		s.Libc = ""
	}
	return s.String(), err
}

// NormalSystems returns a copy of an installer's files, keyed by canonical system names, such as darwin/arm64 for macos/aarch64.
// Invalid and duplicate system names stay unchanged, so that [Check] reports them.
func NormalSystems(files map[string]string) map[string]string {
	normal := maps.Clone(files)
	for _, system := range slices.Sorted(maps.Keys(files)) {
		if name, err := normalSystem(system); err == nil && normal[name] == "" {
			delete(normal, system)
			normal[name] = files[system]
		}
	}
	return normal
}

// lacksListForSeries reports whether a route asks for the newest version of a series, although its host provides no list of releases.
func lacksListForSeries(r *catalog.Route) bool {
	isSeries := catalog.IsSeries(r.Version) || r.SeriesVariable() != ""
	if !isSeries || r.OutgoingURL == nil {
		return false
	}

	lacksList := func(outgoing string) bool {
		_, versioned := productOf(outgoing)
		return !versioned && slices.Contains(template.Variables(outgoing), variables.Version)
	}
	return lacksList(*r.OutgoingURL) || slices.ContainsFunc(slices.Collect(maps.Values(r.PlatformURLs)), lacksList)
}

// Check validates the fields that the catalog can't interpret itself: the systems of installers, the version ranges of advisories,
// and the series of routes.
func Check(cmd *catalog.Command) (errs []*catalog.Error) {
	for op := range cmd.Ops {
		p := cmd.Ops[op].Package
		if p == nil {
			continue
		}
		fail := func(field, format string, args ...any) {
			errs = append(errs, &catalog.Error{
				Code: catalog.CodeTextInvalid, Op: op, Kind: catalog.KindPackage, Object: p.Owner + "/" + p.Name, Field: field, Message: fmt.Sprintf(format, args...),
			})
		}
		for i, a := range p.Advisories {
			if a.Affected != "" && !strings.EqualFold(a.Affected, "none") && parseRange(a.Affected).unreadable() {
				fail(fmt.Sprintf("advisories[%d].affected", i), `%.80q is not a range of versions; write it like ">= 1.0, < 1.2 || 2.0", or all or none`, a.Affected)
			}
		}
		for i := range p.Routes {
			if r := &p.Routes[i]; lacksListForSeries(r) {
				fail(fmt.Sprintf("routes[%d].version", i), "a series needs an outgoing URL at the releases of GitHub, GitLab, Gitea or Forgejo, with {version} in the tag; "+
					"use latest, or write the version into the outgoing URL")
			}
		}
		if p.Installer == nil {
			continue
		}
		for _, system := range slices.Sorted(maps.Keys(p.Installer.Files)) {
			if name, err := normalSystem(system); err != nil {
				fail("installer.files", "%s", err)
			} else if name != system {
				fail("installer.files", "%.60q is another name of %s; use only that one", system, name)
			}
		}
	}
	return errs
}
