package report

import (
	"context"
	"database/sql"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Lookups report what a change of the catalog means for stored events. Unlike reports, they include events that are
// excluded or don't count. [Reader] implements them.
type Lookups interface {
	// Orphans returns the packages and pixels that have statistics, but that the catalog doesn't know.
	Orphans(ctx context.Context) ([]catalog.Orphan, error)

	// Packages returns the IDs of the packages with selected events, sorted. "" stands for events without a package.
	Packages(ctx context.Context, s Selection) ([]string, error)

	// NetworkOwners returns the names that autonomous systems have in events, by ASN.
	NetworkOwners(ctx context.Context, asns []uint32) (map[uint32][]string, error)

	// Networks returns the networks of the matching events. It includes excluded events only with [Query.WithExcluded].
	Networks(ctx context.Context, q Query, limit int) ([]Network, error)

	// Latest returns the most recent matching events.
	Latest(ctx context.Context, q Query, limit int) ([]Latest, error)

	// Totals counts the matching events, also on days that have only totals left. It leaves excluded events out.
	Totals(ctx context.Context, q Query) (Totals, error)
}

// Orphans implements [Lookups].
func (r *Reader) Orphans(ctx context.Context) ([]catalog.Orphan, error) {
	store, ok := r.db.(interface {
		Orphans(context.Context) ([]catalog.Orphan, error)
	})
	if !ok {
		return nil, ErrDisabled
	}

	orphans, err := store.Orphans(ctx)
	if err != nil || len(orphans) == 0 {
		return nil, err
	}

	var s Statement
	s.Add("SELECT package_id, arg_max(package_type, time) FROM events_all WHERE package_type IS NOT NULL")
	s.Add(" AND package_id IN (SELECT unnest(?::VARCHAR[])) GROUP BY package_id", slicesx.Map(orphans, func(o catalog.Orphan) string { return o.ID }))

	types := map[string]catalog.PackageType{}
	err = r.lookUp(ctx, &s, func(rows *sql.Rows) error {
		var id, packageType string
		err := rows.Scan(&id, &packageType)
		types[id] = catalog.PackageType(packageType)
		return err
	})
	if err != nil {
		return nil, err
	}

	for i := range orphans {
		orphans[i].Type = types[orphans[i].ID]
	}
	return orphans, nil
}

// Packages implements [Lookups].
func (r *Reader) Packages(ctx context.Context, selected Selection) (ids []string, err error) {
	condition := selected.Rows(r.names(ctx))
	var s Statement
	s.Add("SELECT DISTINCT coalesce(package_id, '') FROM events_all WHERE "+condition.Text+" ORDER BY 1", condition.Args...)

	err = r.lookUp(ctx, &s, func(rows *sql.Rows) error {
		var id string
		err := rows.Scan(&id)
		ids = append(ids, id)
		return err
	})
	return ids, err
}

// NetworkOwners implements [Lookups].
func (r *Reader) NetworkOwners(ctx context.Context, asns []uint32) (map[uint32][]string, error) {
	var s Statement
	s.Add("SELECT DISTINCT asn, coalesce(network_owner, '') FROM events_all WHERE asn IN (SELECT unnest(?::UINTEGER[])) ORDER BY ALL", asns)

	owners := map[uint32][]string{}
	err := r.lookUp(ctx, &s, func(rows *sql.Rows) error {
		var asn uint32
		var name string
		err := rows.Scan(&asn, &name)
		owners[asn] = append(owners[asn], name)
		return err
	})
	return owners, err
}

func (r *Reader) lookUp(ctx context.Context, s *Statement, scan func(*sql.Rows) error) error {
	return r.planned(ctx, Query{}, singleEvents, func(p *plan) error { return p.each(ctx, s, scan) })
}
