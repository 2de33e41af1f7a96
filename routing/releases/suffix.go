package releases

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/install"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// A repository may release a second product under a tag suffix, such as v1.3.0-ui alongside v1.2.0. Only the file names
// distinguish such a tag from v1.3.0-hotfix: a product's suffix is part of the program's name, as in rocket-ui-1.3.0-linux.tgz.

// suffixProducts describes the products that a project releases under a tag suffix. It is immutable.
type suffixProducts struct {
	byTag    map[string]string // the word that names a release's product, such as ui; absent for other releases
	programs map[string]string // the same word by program, such as rocket-ui
}

var suffixWord = regexp.MustCompile(`\b[a-z][a-z0-9]*`)

// suffixWords returns the words after the numbers of a tag that may name a product.
func suffixWords(tag string) []string {
	_, version := versioning.SplitTag(tag)
	words := suffixWord.FindAllString(install.Words(version), -1)
	return slices.DeleteFunc(words, func(w string) bool { return versioning.IsPreRelease("1-"+w) || buildID.MatchString(w) })
}

// findSuffixProducts finds the products that are released under a tag suffix. It parses file names only if some tags have a suffix.
func findSuffixProducts(list []Release) *suffixProducts {
	found := &suffixProducts{byTag: map[string]string{}, programs: map[string]string{}}
	plain := map[string][]string{} // programs by the prefix of their tags

	var withoutBuilds []string
	for i := range list {
		r := &list[i]
		words := suffixWords(r.Tag)
		if len(words) == 0 {
			continue
		}

		programs := programsOf(r)
		if len(programs) == 0 {
			withoutBuilds = append(withoutBuilds, r.Tag)
			continue
		}

		prefix, _ := versioning.SplitTag(r.Tag)
		if _, ok := plain[prefix]; !ok {
			plain[prefix] = plainPrograms(list, prefix)
		}
		if word := productWord(words, programs, plain[prefix]); word != "" {
			found.byTag[r.Tag] = word
			for _, program := range programs {
				found.programs[program] = word
			}
		}
	}

	// Guess from the tag for releases whose files were trimmed or aren't uploaded yet.
	for _, tag := range withoutBuilds {
		if word := found.guess(tag); word != "" {
			found.byTag[tag] = word
		}
	}
	return found
}

// programsOf returns the programs of a release's builds. A suffix that appears in the file names only as part of the version
// doesn't count.
func programsOf(r *Release) []string {
	version := r.Version()
	if !strings.Contains(version, ".") { // a single number may also be a part of amd64
		return install.ProgramsIn(r.Names())
	}
	return install.ProgramsIn(slicesx.Map(r.Names(), func(name string) string { return strings.ReplaceAll(name, version, "1.0") }))
}

// plainPrograms returns the programs of the newest release with builds whose tag has the given prefix and no suffix.
func plainPrograms(list []Release, prefix string) []string {
	for i := range list {
		r := &list[i]
		product, version := versioning.SplitTag(r.Tag)
		if r.Gone || product != prefix || version == "" || len(suffixWords(r.Tag)) > 0 {
			continue
		}

		if programs := programsOf(r); len(programs) > 0 {
			return programs
		}
	}
	return nil
}

// productWord returns the word of a tag's suffix that names a separate product, or "". The word must appear in every name in
// programs, and be absent from at least one name in plain, the programs of releases without a suffix.
func productWord(words, programs, plain []string) string {
	for _, word := range words {
		lacksWord := func(program string) bool {
			stem, isAttached := strings.CutSuffix(program, word) // as in RocketUI
			hasWord := strings.Contains("-"+program+"-", "-"+word+"-") || isAttached && slices.Contains(plain, stem)
			return !hasWord
		}

		// If plain releases contain rocket-cli and rocket-server, but no rocket, then rocket-cli may be the main program.
		mayBeMain := func(program string) bool {
			stem := strings.Trim(strings.Replace(program, word, "", 1), "-")
			return slices.Contains(plain, program) && !slices.Contains(plain, stem)
		}

		namesProduct := !slices.ContainsFunc(programs, lacksWord) && slices.ContainsFunc(plain, lacksWord)
		if namesProduct && !slices.ContainsFunc(programs, mayBeMain) {
			return word
		}
	}
	return ""
}

// guess returns the product of a tag whose files are unknown, or "".
func (s *suffixProducts) guess(tag string) string {
	known := slices.Collect(maps.Values(s.programs))
	for _, word := range suffixWords(tag) {
		if slices.Contains(known, word) {
			return word
		}
	}
	return ""
}

// ProductSuffixes returns the suffix, such as ui, for each tag that belongs to a second product.
func ProductSuffixes(list []Release) map[string]string { return findSuffixProducts(list).byTag }

// suffixProducts is [findSuffixProducts] for a list that no longer changes.
func (l *List) suffixProducts() *suffixProducts {
	if l.suffixes.Load() == nil {
		l.suffixes.Store(findSuffixProducts(l.Releases))
	}
	return l.suffixes.Load()
}

// skipsSuffixes reports whether the project releases products under a tag suffix, and the package ignores those releases.
func (k Known) skipsSuffixes() bool {
	if k.List == nil || k.After != "" || k.withSuffixes {
		return false
	}

	programs := k.List.suffixProducts().programs
	if len(programs) == 0 || k.Package.LatestOfHost {
		return false
	}

	isNamedSo := programs[install.Words(k.Package.Name)] != ""
	installsOne := k.Package.Installer != nil && programs[install.Words(k.Package.Installer.Program)] != ""
	return !isNamedSo && !installsOne
}

// PassesOver reports whether the package ignores a tag because its suffix names a different product. The tag need not be in k.List yet.
func (k Known) PassesOver(tag string) bool {
	if !k.skipsSuffixes() {
		return false
	}
	if k.List.Release(tag) == nil {
		return k.List.suffixProducts().guess(tag) != ""
	}
	return k.List.suffixProducts().byTag[tag] != ""
}

// withoutSuffixProducts removes the releases that the package ignores (see [Known.PassesOver]). It modifies list in place.
func (k Known) withoutSuffixProducts(list []*Release) []*Release {
	if !k.skipsSuffixes() {
		return list
	}
	return slices.DeleteFunc(list, func(r *Release) bool { return k.List.suffixProducts().byTag[r.Tag] != "" })
}

// ForFile returns a copy of k for resolving a link to a file. If the file belongs to a product with a tag suffix, the copy includes
// such products instead of ignoring them. The callback "name" returns the file's name for a given version.
func (k Known) ForFile(name func(version string) string) Known {
	if !k.skipsSuffixes() {
		return k
	}

	all := k
	all.withSuffixes = true

	words := install.Words(name("1.0")) + "-"
	for program := range k.List.suffixProducts().programs {
		if strings.HasPrefix(words, program+"-") {
			return all
		}
	}

	hasFile := func(r *Release) bool { return r.File(name(k.Version(r.Tag))) != nil }
	if !slices.ContainsFunc(k.line().releases, hasFile) && all.Latest(hasFile) != nil {
		return all
	}
	return k
}
