package releases

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Advisories returns the advisory entries that concern the package, and reports whether the list is known to be complete. An
// advisory that is configured in the package overrides a published advisory with the same ID.
func (k Known) Advisories() (list []catalog.Advisory, complete bool) {
	list = slices.Clone(k.Package.Advisories)
	if k.List == nil {
		return list, k.Project == "" && len(list) > 0
	}
	byID := map[string][]Advisory{}
	for _, a := range k.List.Advisories {
		byID[a.ID] = append(byID[a.ID], a)
	}
	for _, a := range k.List.Advisories {
		all := byID[a.ID]
		if delete(byID, a.ID); all == nil || slices.ContainsFunc(k.Package.Advisories, func(own catalog.Advisory) bool { return own.ID == a.ID }) {
			continue
		}
		for _, entry := range k.concerning(all) {
			list = append(list, entry.Advisory)
		}
	}
	return list, k.List.AdvisoriesRead || len(k.Package.Advisories) > 0 && !strings.HasPrefix(string(k.Project), gitHub)
}

var moduleVersion = regexp.MustCompile(`/v[0-9]+$`)

// concerning returns the entries of one advisory that are about the package. If that is unclear, it returns a single entry whose
// affected versions are unknown.
func (k Known) concerning(entries []Advisory) []Advisory {
	nameOf := func(text string) string {
		return catalog.NormalizePythonProject(path.Base(moduleVersion.ReplaceAllString(strings.TrimRight(text, "-_@/"), "")))
	}
	product, _ := versioning.SplitTag(k.Before + "1.0")
	names := []string{k.Package.Name, product}
	if product == "" {
		names[1] = k.Project.Name()
	}
	for _, name := range names {
		if own := slices.DeleteFunc(slices.Clone(entries), func(a Advisory) bool { return nameOf(a.Package) != nameOf(name) }); len(own) > 0 {
			return own
		}
	}
	if !slices.ContainsFunc(entries, func(a Advisory) bool { return a.Package != entries[0].Package }) && !k.Shares(k.List.recent()) {
		return entries
	}
	unknown := entries[0]
	unknown.Affected, unknown.Fixed = "", ""
	return []Advisory{unknown}
}
