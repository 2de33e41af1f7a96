package latest

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// If a client requests the version "latest", that word may also stand for the version in the file's name, as in
// rocket_latest_linux.tgz. But it may also be a literal part of the name; rocket-latest-ubuntu-latest.tgz uses it in both ways. So
// a name has several possible interpretations, called readings, and we choose the reading that matches a released file.

// maxWords limits how often "latest" may occur in a name, because each occurrence doubles the number of readings.
const maxWords = 3

// numberOf strips the prefix, such as v or rocket-v, that a version carries if its route takes whole tags.
func numberOf(version string) string {
	_, number := versioning.SplitTag(version)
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

// filesOfReadings returns an origin's file for each of the [readings] of the file name variable, which may be the zero Var. The
// literal file comes first.
func filesOfReadings(m *table.Match, origin int, name table.Var, literal file) (files []file, readingOf map[file]string) {
	files, readingOf = []file{literal}, map[file]string{literal: name.Value}
	for _, reading := range readings(name.Value)[1:] {
		m.SetVariable(name.Name, reading)
		f, ok := fileAt(m, origin)
		m.SetVariable(name.Name, name.Value)

		// Skip the reading if the origin's URL doesn't use the variable, or if the variable selects the project.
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

	// All lookups share one timeout, so a host that hangs delays the request only once. Cached versions are still found after the
	// timeout.
	ctx, cancel := context.WithTimeout(ctx, firstWait)
	defer cancel()

	for _, f := range files {
		if _, version, _ := v.lookupsOf(known.Package).findSubject(ctx, f); version != "" {
			return f
		}
	}
	return files[0]
}
