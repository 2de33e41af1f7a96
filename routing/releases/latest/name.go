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

// maxWords limits how often "latest" may occur in a name, because each occurrence doubles the number of readings.
const maxWords = 3

// numberOf strips the prefix, such as v or rocket-v, that a version carries if its route takes whole tags.
func numberOf(version string) string {
	_, number := releases.SplitTag(version)
	return cmp.Or(number, version)
}

// nameVariable returns the last variable of a match whose value contains "latest", ignoring the version variable itself. It
// returns the zero Var if no variable qualifies.
func nameVariable(m *table.Match, version string) table.Var {
	for _, v := range slices.Backward(m.Vars) {
		words := strings.Count(v.Value, Name)
		if v.Name != version && words > 0 && words <= maxWords {
			return v
		}
	}
	return table.Var{}
}

// readings returns every way to replace some occurrences of "latest" in a name with [numberPlaceholder]. The first reading is the
// unchanged name.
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

// chooseListed finds the latest listed release that contains any of the files, and returns the first file that it contains, or "".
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

// choose is like [chooseListed], but asks the host if the list names none of the files. It falls back to the first file.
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
