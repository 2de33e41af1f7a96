package latest

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

// Under "latest", that word may also stand for the version in a file's name, as in rocket_latest_linux.tgz. It may also
// really be a part of the name, and rocket-latest-ubuntu-latest.tgz has both. So a name has several readings, and
// the released files decide between them.

// maxWords limits how often a name may have the word, because each time doubles its readings.
const maxWords = 3

// numberOf returns a version without the prefix that it has if a route takes whole tags, such as v or rocket-v.
func numberOf(version string) string {
	_, number := releases.SplitTag(version)
	return cmp.Or(number, version)
}

// nameVariable returns the last variable of a match that has "latest" in its value, other than that of the version.
// It is zero if there is none.
func nameVariable(m *table.Match, version string) table.Var {
	for _, v := range slices.Backward(m.Vars) {
		words := strings.Count(v.Value, Name)
		if v.Name != version && words > 0 && words <= maxWords {
			return v
		}
	}
	return table.Var{}
}

// readings returns a name with each choice of its words "latest" replaced by [numberPlaceholder]. The first is the name itself.
func readings(name string) []string {
	before, after, found := strings.Cut(name, Name)
	if !found {
		return []string{name}
	}

	var list []string
	for _, rest := range readings(after) {
		list = append(list, before+Name+rest, before+numberPlaceholder+rest)
	}
	return list
}

// read returns the reading of a name for which an origin has a file, and that file. If the origin has none, it returns
// the name itself and the literal file.
func (v *Versions) read(ctx context.Context, m *table.Match, origin int, name table.Var, literal file) (string, file) {
	files, readingOf := filesOfReadings(m, origin, name, literal)
	if len(files) == 1 {
		return name.Value, literal
	}

	known, _ := v.list(ctx, m.Rule.Package, m.Rule.Route, literal)
	if series, limited := seriesOf(m); limited {
		known.Series = series
	}

	chosen := v.choose(ctx, known, files)
	return readingOf[chosen], chosen
}

// filesOfReadings returns an origin's files for the readings of a name, which may be zero. The literal file is the first.
func filesOfReadings(m *table.Match, origin int, name table.Var, literal file) (files []file, readingOf map[file]string) {
	files, readingOf = []file{literal}, map[file]string{literal: name.Value}
	for _, reading := range readings(name.Value)[1:] {
		m.SetVariable(name.Name, reading)
		f, ok := fileAt(m, origin)
		m.SetVariable(name.Name, name.Value)

		// The variable may be unused, or choose the project.
		if ok && f != literal && f.project() == literal.project() {
			files = append(files, f)
			readingOf[f] = reading
		}
	}
	return files, readingOf
}

// chooseListed returns the first of some files that the list names in the latest release with any of them, or "".
func chooseListed(known releases.Known, files []file) file {
	if version, _ := listed(known, files[0]); version == Name { // a release is itself called "latest"
		return files[0]
	}

	for _, f := range files[1:] {
		known = known.ForFile(f.names())
	}

	indexIn := func(r *releases.Release) int {
		version := known.Version(r.Tag)
		return slices.IndexFunc(files, func(f file) bool { return f.subjectIn(r, version).isIn(r, version) })
	}
	release := known.Latest(func(r *releases.Release) bool { return indexIn(r) >= 0 })
	if release == nil {
		return ""
	}
	return files[indexIn(release)]
}

// choose returns the first of some files that exists in the latest release with any of them, or else the first.
func (v *Versions) choose(ctx context.Context, known releases.Known, files []file) file {
	if f := chooseListed(known, files); f != "" {
		return f
	}

	// A host that hangs delays the request only once. Stored versions need no wait.
	ctx, cancel := context.WithTimeout(ctx, firstWait)
	defer cancel()

	for _, f := range files {
		if _, version, _ := v.lookupsOf(known.Package).findSubject(ctx, f); version != "" {
			return f
		}
	}
	return files[0]
}
