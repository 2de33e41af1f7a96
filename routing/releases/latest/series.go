package latest

import (
	"cmp"
	"context"
	"errors"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// ErrNoSeries is returned if a series contains no releases, or only withdrawn releases.
var ErrNoSeries = errors.New("the list of releases has none in this series")

var errNoList = errors.New("the list of releases isn't read yet")

// seriesOf returns the series to which a match is limited, as the route or the client names it. limited is false if the request
// asks for the latest of all versions.
func seriesOf(m *table.Match) (series string, limited bool) {
	r := m.Rule.Route
	series = r.Version
	if name := r.SeriesVariable(); name != "" {
		for _, v := range m.Vars {
			if v.Name == name {
				series = v.Value
			}
		}
	}
	return series, series != "" && series != Name
}

// newestInSeries returns the newest version of a route's file in a series. A host marks only one release as latest, so this
// requires the leader's list of releases.
func (v *Versions) newestInSeries(ctx context.Context, r *table.Rule, f file, series string) (string, error) {
	if !catalog.IsSeries(series) {
		return "", ErrNoSeries
	}

	known, _ := v.list(ctx, r.Package, r.Route, f)
	if known.List == nil {
		return "", errNoList
	}
	known.Series = series

	if release := known.LatestWith(f.names()); release != nil {
		return v.withChecksums(ctx, known, f, release), nil
	}

	// The list doesn't name all files, such as archives of the sources.
	if version := cmp.Or(versionOf(known, known.Latest(hasFiles)), versionOf(known, known.Latest(nil))); version != "" {
		return version, nil
	}
	return "", ErrNoSeries
}
