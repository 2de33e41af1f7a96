package store

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// A package that was created again on a new server has a different ID than in the old server's backup. A restore joins the two
// histories: the rows of one ID move to the table "surplus", get the other ID there, and are written as in a merge.
//
// The join runs after the merge, because either store may contain rows with both IDs, as after a restore of the statistics alone.
// It needn't be crash-safe, because an interrupted restore starts again.

// Joined is the result of [Join] for one package.
type Joined struct {
	Events      int64 // events that got the new ID, including duplicates of events already stored under it
	ExpiredDays int64 // expired days, whose totals keep the old ID
}

// Join changes package IDs in the rows and import records of the store in o.Dir. newIDs maps old IDs to new IDs, and the result is
// keyed by old ID.
func Join(ctx context.Context, o Options, newIDs map[string]string) (joined map[string]Joined, err error) {
	err = withStore(ctx, o, func(s *Store) error {
		if err := s.listJoins(ctx, newIDs); err != nil {
			return fmt.Errorf("list the packages to join: %w", err)
		}

		joined, err = s.countJoined(ctx)
		if err != nil {
			return fmt.Errorf("count the events to join: %w", err)
		}

		if err := s.joinRows(ctx); err != nil {
			return fmt.Errorf("change the package IDs of events: %w", err)
		}
		if err := s.joinImports(ctx, newIDs); err != nil {
			return err
		}

		return run(ctx, s.engine.instance(),
			`DELETE FROM names WHERE package_id IN (SELECT package_id FROM joins EXCEPT SELECT package_id FROM `+expiredTotals+`)`,

			// The former ID keeps its tags for the totals of expired days.
			`INSERT INTO image_tags SELECT new_id, image_digest, image_tag FROM image_tags JOIN joins ON image_id = package_id EXCEPT FROM image_tags`,

			// Judge the rows again, because the scopes of the rules that judged them name the former ID.
			`INSERT INTO unjudged SELECT `+sqltext.Quote(encodeScope(corrections.Judged))+` EXCEPT FROM unjudged`,
			`INSERT INTO unjudged SELECT `+sqltext.Quote(encodeScope(corrections.Excluded))+` EXCEPT FROM unjudged`,

			`DROP TABLE joins`,
			`CHECKPOINT`)
	})
	return joined, fileError("update store", o.Dir, err)
}

// expiredTotals is a FROM clause, without the keyword, for the packages' totals of expired days.
const expiredTotals = `rollup_package WHERE day IN (SELECT day FROM rolled_days WHERE expired)`

// listJoins creates the table "joins", which maps old package IDs to new ones.
func (s *Store) listJoins(ctx context.Context, newIDs map[string]string) error {
	statements := []string{`CREATE TABLE joins (package_id VARCHAR, new_id VARCHAR)`}
	for from, to := range newIDs {
		statements = append(statements, `INSERT INTO joins VALUES (`+sqltext.Quote(from)+`, `+sqltext.Quote(to)+`)`)
	}
	return run(ctx, s.engine.instance(), statements...)
}

func (s *Store) countJoined(ctx context.Context) (map[string]Joined, error) {
	const query = `SELECT package_id, coalesce(events, 0), coalesce(days, 0) FROM joins
		LEFT JOIN (SELECT package_id, count(*) AS events FROM events_all GROUP BY 1) USING (package_id)
		LEFT JOIN (SELECT package_id, count(DISTINCT day) AS days FROM ` + expiredTotals + ` GROUP BY 1) USING (package_id)`

	joined := map[string]Joined{}
	err := each(ctx, s.engine.instance(), query, func(rows *sql.Rows) error {
		var id string
		var j Joined
		err := rows.Scan(&id, &j.Events, &j.ExpiredDays)
		joined[id] = j
		return err
	})
	return joined, err
}

// joinRows removes the rows of the packages in the table "joins", and writes them again with their new IDs.
func (s *Store) joinRows(ctx context.Context) error {
	if err := run(ctx, s.engine.instance(), `CREATE TABLE surplus AS FROM events_all SEMI JOIN joins USING (package_id)`); err != nil {
		return err
	}
	if err := s.applySurplus(ctx, func(w *write, rows []Row) { w.twins = rows }); err != nil {
		return err
	}

	err := run(ctx, s.engine.instance(),
		`UPDATE surplus SET package_id = new_id FROM joins WHERE surplus.package_id = joins.package_id`,
		`CREATE TABLE twin_lines AS `+twinLines("surplus", "events_all", "surplus"))
	if err != nil {
		return err
	}
	return s.writeSurplus(ctx)
}

// joinImports changes the IDs in the records of imports, so that their files are still recognized.
func (s *Store) joinImports(ctx context.Context, newIDs map[string]string) error {
	const statement = `UPDATE imports SET
			target = if(target = 'package ' || $1, 'package ' || $2, target),
			subjects = [if(subject = $1, $2, subject) FOR subject IN subjects],
			state = replace(replace(state, '"package ' || $1 || '"', '"package ' || $2 || '"'), '"' || $1 || '":{', '"' || $2 || '":{')
		WHERE contains(state, $1)`

	for from, to := range newIDs {
		if _, err := s.engine.instance().ExecContext(ctx, statement, from, to); err != nil {
			return fmt.Errorf("update the records of imports: %w", err)
		}
	}
	return nil
}

// UnknownPackages returns the packages of the store in o.Dir that a catalog doesn't know, under their last names.
func UnknownPackages(ctx context.Context, o Options, ids *catalog.IDs) (unknown []catalog.Orphan, err error) {
	const query = `SELECT DISTINCT package_id, owner_today, package_today, package_type FROM names
		LEFT JOIN (SELECT DISTINCT package_id, package_type FROM events_all WHERE package_type IS NOT NULL) USING (package_id)
		WHERE package_id IS NOT NULL ORDER BY 2, 3, 1`

	err = withStore(ctx, o, func(s *Store) error {
		return each(ctx, s.engine.instance(), query, func(rows *sql.Rows) error {
			p := catalog.Orphan{Kind: catalog.KindPackage}
			err := rows.Scan(&p.ID, field(&p.Owner), field(&p.Name), field(&p.Type))
			if !ids.Knows(p.Kind, p.ID) {
				unknown = append(unknown, p)
			}
			return err
		})
	})
	return unknown, fileError("list the packages of the store", o.Dir, err)
}

// EarlierJoins finds out which new IDs an earlier [Join] in o.Dir gave to some packages, and returns them by old ID. The store in
// the directory "other" is a copy from before that join. EarlierJoins looks for rows that both stores contain at the same
// position, but with different package IDs. Call it after [AddTo], which keeps the other store's version of such rows.
func EarlierJoins(ctx context.Context, o Options, other string, packages []catalog.Orphan) (map[string]string, error) {
	// Sample one row per package, day and import. One row per package wouldn't do, because all rows of an import may have been
	// removed as twins.
	ids := slicesx.Join(packages, ", ", func(p catalog.Orphan) string { return sqltext.Quote(p.ID) })
	sample := `SELECT max(struct_pack(incarnation, sequence, position, package_id))::VARCHAR FROM events_all
		WHERE package_id IN (` + ids + `) GROUP BY package_id, import_id, time::DATE`

	var samples []string
	copied := o
	copied.Dir = other
	err := withStore(ctx, copied, func(s *Store) (err error) {
		samples, err = column[string](ctx, s.engine.instance(), sample)
		return err
	})
	if err != nil || len(samples) == 0 {
		return nil, fileError("sample the events of the store", other, err)
	}

	const compare = `SELECT DISTINCT t.package_id, o.package_id FROM events_all o JOIN (
			SELECT unnest(?::VARCHAR[]::STRUCT(incarnation UUID, sequence UBIGINT, position INTEGER, package_id VARCHAR)[], recursive := true)
		) t USING (incarnation, sequence, position) WHERE o.package_id <> t.package_id`

	newIDs := map[string]string{}
	err = withStore(ctx, o, func(s *Store) error {
		if err := s.verify(ctx, s.folder.allFiles(), false); err != nil {
			return err
		}

		return each(ctx, s.engine.instance(), compare, func(rows *sql.Rows) error {
			var from, to string
			err := rows.Scan(&from, &to)
			newIDs[from] = to
			return err
		}, samples)
	})
	return newIDs, fileError("find joined packages in the store", o.Dir, err)
}
