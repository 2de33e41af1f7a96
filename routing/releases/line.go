package releases

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// line returns the releases of a product to which "latest" may lead, in the order in which it does.
func (l *List) line(p Product) []*Release {
	if known, ok := l.lines.Load(p); ok {
		return known.([]*Release)
	}
	var line []*Release
	// Without a prefix, a route takes any tag. If some have none, the others are of other products.
	bare := p.Before == "" && slices.ContainsFunc(l.Releases[:min(len(l.Releases), 100)], func(r Release) bool { return IsVersion(r.Tag) })
	own := func(tag string) bool { return p.Version(tag) != "" && (!bare || IsVersion(tag)) }
	for i := range l.Releases {
		r := &l.Releases[i]
		if own(r.Tag) && !r.Gone && !r.Uploading && (r.Stable() || r.Tag == l.Marked) {
			line = append(line, r)
		}
	}
	// What a repository with several products calls the latest is of any of them, and often only the last one.
	if own(l.Marked) && (strings.TrimSuffix(p.Before, "v") == "" || !p.Shares(l.recent())) {
		product, marked := SplitTag(l.Marked)
		line = slices.DeleteFunc(line, func(r *Release) bool {
			name, version := SplitTag(r.Tag)
			return r.Tag != l.Marked && (name != product || Compare(version, marked) > 0)
		})
	}
	slices.SortStableFunc(line, func(a, b *Release) int { return Compare(b.Version(), a.Version()) })
	if len(line) > 0 { // clients may name any product
		l.lines.Store(p, line)
	}
	return line
}

// recent returns as many of the newest tags as a feed has. They show whether a repository has several products.
func (l *List) recent() []string {
	return slicesx.Map(l.Releases[:min(len(l.Releases), 10)], func(r Release) string { return r.Tag })
}
