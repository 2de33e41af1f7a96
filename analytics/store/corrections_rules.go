package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Each row is judged when it is written. The table judged_by lists the scopes of the rules in use. When the rules change, one
// transaction updates that list, and queues each added or removed scope in the table unjudged. So at all times:
//
//	A row has the judgement of the rules in judged_by, or is in a scope of unjudged.
//
// That also holds for a copy of the database on a node with another catalog. corrections_pass.go empties unjudged.

// judgingTables creates the tables for corrections. unjudged_days lists the days that a running pass may change, for reports. The
// table "erased" lists the times of erasures whose values may still be in the database file (corrections_scrub.go).
const judgingTables = `CREATE TABLE IF NOT EXISTS judged_by (scope VARCHAR NOT NULL);
CREATE TABLE IF NOT EXISTS unjudged (scope VARCHAR NOT NULL);
CREATE TABLE IF NOT EXISTS unjudged_days (day DATE NOT NULL, owner VARCHAR, package_id VARCHAR, pixel_id VARCHAR);
CREATE TABLE IF NOT EXISTS erased (time TIMESTAMP NOT NULL);
`

// judging mirrors the tables judged_by and unjudged in memory. The keys of its maps are [corrections.Scope] values as JSON. engine.mu
// guards all fields except "wanted" and "wake".
type judging struct {
	wanted atomic.Pointer[corrections.Rules] // nil until the catalog is known
	wake   chan struct{}                     // capacity 1

	rules *corrections.Rules // the rules in use; nil until adoptRules has adopted the wanted rules
	names *report.Names      // the names from which the scopes in judgedBy were built

	judgedBy map[string]bool
	unjudged map[string]int // for each scope, the value of the counter below when it was last queued
	changes  int

	leftFiles bool // a late pull has moved rows from files to the table
}

// SetRules sets the rules for judging new rows. Stored rows are judged again in the background. SetRules never blocks.
func (s *Store) SetRules(r *corrections.Rules) {
	s.judging.wanted.Store(r)
	loop.Wake(s.judging.wake)
}

func encodeScope(scope corrections.Scope) string {
	text, _ := json.Marshal(scope) // encoding strings can't fail
	return string(text)
}

// read loads the tables judged_by and unjudged. It clears the rules in use, so that adoptRules compares the rules with the tables again.
func (j *judging) read(ctx context.Context, db database) error {
	j.rules, j.names = nil, nil
	j.judgedBy, j.unjudged = map[string]bool{}, map[string]int{}
	j.changes++

	err := each(ctx, db, `SELECT scope, true FROM judged_by UNION ALL SELECT scope, false FROM unjudged`, func(rows *sql.Rows) error {
		var scope string
		var inUse bool
		err := rows.Scan(&scope, &inUse)
		if inUse {
			j.judgedBy[scope] = true
		} else {
			j.unjudged[scope] = j.changes
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("read the rules of rows: %w", err)
	}
	return nil
}

// adoptRules puts the wanted rules into use if the rules or the names have changed. If no rules are set, it moves all scopes from
// judged_by to unjudged, because the caller may write rows that no rule has judged. The caller holds mu, and has called ensureOpen.
func (s *Store) adoptRules(ctx context.Context) error {
	j := &s.judging
	rules := j.wanted.Load()
	if rules != j.rules {
		if err := s.updateNames(ctx); err != nil { // the rules may already use an owner's new name
			return err
		}
	}

	names := s.names.Load()
	if rules == j.rules && names == j.names { // never true after a reload: j.names is nil then, and names isn't
		return nil
	}

	scopes := map[string]bool{}
	if rules != nil {
		for _, scope := range rules.Scopes(names) {
			scopes[encodeScope(scope)] = true
		}
	}

	came, went := missingIn(j.judgedBy, scopes), missingIn(scopes, j.judgedBy)
	if len(came)+len(went) > 0 {
		if err := s.replaceScopes(ctx, came, went); err != nil {
			return fmt.Errorf("save the rules of rows: %w", err)
		}
	}

	j.rules, j.names = rules, names
	j.judgedBy = scopes
	return nil
}

// missingIn returns the scopes that are in the second map but not in the first.
func missingIn(set, others map[string]bool) (list []string) {
	for scope := range others {
		if !set[scope] {
			list = append(list, scope)
		}
	}
	return list
}

func (s *Store) replaceScopes(ctx context.Context, came, went []string) error {
	changed := slices.Concat(came, went)
	steps := []struct {
		statement string
		scopes    []string
	}{
		{`INSERT INTO judged_by SELECT unnest(?::VARCHAR[])`, came},
		{`DELETE FROM judged_by WHERE scope IN (SELECT unnest(?::VARCHAR[]))`, went},
		{`INSERT INTO unjudged SELECT unnest(?::VARCHAR[]) EXCEPT FROM unjudged`, changed},
	}

	return s.engine.transact(ctx, func(tx *sql.Tx) error {
		for _, step := range steps {
			if len(step.scopes) == 0 {
				continue
			}
			if _, err := tx.ExecContext(ctx, step.statement, step.scopes); err != nil {
				return err
			}
		}
		return s.opts.reach("rules adopted")
	}, func() {
		j := &s.judging
		j.changes++
		for _, scope := range changed {
			j.unjudged[scope] = j.changes
		}
		loop.Wake(j.wake)
	})
}

// judgeRow judges a row by the rules in use. If no rules are in use, the row stays unchanged.
func (j *judging) judgeRow(r *Row) {
	if j.rules == nil {
		return
	}

	variables := len(r.Variables)
	r.recorded = j.rules.Judge(r.Event, j.names.Owner(r.subject()), r.recorded)

	// Clean the texts again: values from the catalog may not be [clean], and erasing a value from a text may split a UTF-8 character.
	hasNewTexts := r.recorded != "" || len(r.Variables) != variables
	if hasNewTexts {
		r.ReplaceTexts(clean)
	}
}

// Judged reports whether all rows have been judged with the newest rules and names.
func (s *Store) Judged() bool {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	return s.isJudged()
}

// isJudged is [Store.Judged] for a caller that holds mu.
func (s *Store) isJudged() bool {
	j := &s.judging
	if j.wanted.Load() == nil {
		return len(j.judgedBy)+len(j.unjudged) == 0
	}

	usesNewest := j.wanted.Load() == j.rules && s.names.Load() == j.names
	return usesNewest && len(j.unjudged) == 0
}

// catalogVersion returns the version of the rules in use, or zero.
func (j *judging) catalogVersion() uint64 {
	if j.rules == nil {
		return 0
	}
	return j.rules.Version()
}
