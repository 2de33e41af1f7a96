package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/event"
)

// A pass takes some scopes from the table "unjudged", judges their rows again, and then deletes the scopes. It finds the rows
// without blocking the writer, and judges them in small transactions between other writes. Rows whose judgement is already right
// aren't written, so after a crash, the pass simply starts again.
//
// If nothing but the column "exclusion" can change, SQL updates it in the table or in a copy of the month file
// (corrections_exclude.go). All other rows are read and judged in Go. Erasures patch copies of month files
// (corrections_erase_files.go), and the remaining rows are written again (corrections_rewrite.go).

const (
	// maxPassScopes limits the size of a pass's condition.
	maxPassScopes = 64
	// scopeMemory is the memory that a DuckDB thread needs for each scope of a pass, because filters may become joins.
	scopeMemory = 32 << 20
)

// threadMemory returns each DuckDB thread's share of [Options.MemoryLimit].
func (s *Store) threadMemory() int64 { return s.opts.MemoryLimit / int64(max(1, s.opts.Threads)) }

// errReloaded ends a pass if the database has failed or was replaced meanwhile. The next pass starts from the beginning.
var errReloaded = errors.New("the database was read again")

// pass is one call of [Store.Rejudge].
type pass struct {
	scopes map[string]int // a part of judging.unjudged
	rules  *corrections.Rules
	names  *report.Names
	epoch  int

	exclusions report.Statement // selects the rows in scopes with [corrections.Scope.OnlyExcludes]
	others     report.Statement // selects the rows in all other scopes
	erasures   report.Statement // selects the subset of others in scopes with [corrections.Scope.Erases]
	erases     bool
	changed    int // number of rows corrected so far
}

// runJudge judges rows again whenever the rules change.
func (s *Store) runJudge(ctx context.Context) {
	for ctx.Err() == nil {
		more, err := s.Rejudge(ctx)
		if more && err == nil {
			continue
		}

		wake := s.judging.wake
		pause := maintainInterval // poll, because a change of names sends no wake-up
		if err != nil && ctx.Err() == nil {
			s.log.Warn("cannot apply changed exclusions, networks or variables to stored events; retrying", "err", err)
			wake = nil
			pause = 10 * maintainInterval
		}

		select {
		case <-wake:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// Rejudge runs one pass over the stored rows that changed rules may affect. It returns false if there was nothing to do.
// [Store.Serve] calls it.
func (s *Store) Rejudge(ctx context.Context) (more bool, err error) {
	p, err := s.beginPass(ctx)
	if err != nil || p == nil {
		return false, err
	}

	// Holding the rewrite slot prevents moves to month files during the pass. A move could put rows that aren't judged yet into
	// new files, where the pass would miss them.
	start := time.Now()
	err = s.engine.admit(ctx, needsRewrite, func() error {
		if err := s.runPass(ctx, p); err != nil {
			return err
		}
		return s.finishPass(ctx, p)
	})
	if errors.Is(err, errReloaded) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("judge stored events: %w", err)
	}

	if p.changed > 0 {
		s.log.Info("corrected stored events", "events", p.changed, "elapsed", time.Since(start))
	}
	return true, nil
}

// beginPass returns a pass over pending scopes, or nil if no scope is pending.
func (s *Store) beginPass(ctx context.Context) (*pass, error) {
	j := &s.judging
	if j.wanted.Load() == nil || s.engine.instance() == nil {
		return nil, nil
	}
	s.refreshNames(ctx)

	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if s.engine.closed {
		return nil, nil
	}
	if err := s.engine.ensureOpen(ctx); err != nil {
		return nil, err
	}
	if err := s.adoptRules(ctx); err != nil {
		return nil, err
	}
	if len(j.unjudged) == 0 {
		return nil, nil
	}

	j.leftFiles = false
	p := &pass{scopes: map[string]int{}, rules: j.rules, names: j.names, epoch: s.engine.epoch}
	limit := min(maxPassScopes, 1+int(s.threadMemory()/scopeMemory))
	for scope, change := range j.unjudged {
		if len(p.scopes) < limit {
			p.scopes[scope] = change
		}
	}
	return p, nil
}

func (s *Store) runPass(ctx context.Context, p *pass) error {
	if err := s.scan(ctx, func(conn *sql.Conn) error { return p.selectRows(ctx, conn) }); err != nil {
		return err
	}
	if err := s.listUnjudgedDays(ctx, compose("%s OR %s", p.others, p.exclusions)); err != nil {
		return err
	}
	if p.erases {
		if err := s.eraseInFiles(ctx, p); err != nil {
			return err
		}
	}
	if err := s.rewrite(ctx, p, p.others); err != nil {
		return err
	}

	// Exclusions come last, because their filters must see the corrected values.
	owners, err := s.findOwners(ctx, p)
	if err != nil {
		return err
	}
	for _, owner := range owners {
		if err := s.exclude(ctx, p, owner); err != nil {
			return err
		}
	}
	return nil
}

// scan runs statements that may read all rows. It doesn't block the writer.
func (s *Store) scan(ctx context.Context, f func(*sql.Conn) error) error {
	return s.Heavy(ctx, func() error { return report.ReadOnly(ctx, s, f) })
}

// compose replaces each %s in format with the text of a statement, and concatenates the statements' parameters.
func compose(format string, parts ...report.Statement) (whole report.Statement) {
	var texts []any
	for _, part := range parts {
		texts = append(texts, part.Text)
		whole.Args = append(whole.Args, part.Args...)
	}
	whole.Text = fmt.Sprintf(format, texts...)
	return whole
}

// correction changes stored rows, as part of a write that has no messages. If it removes a row from a chain of pulls, it adds the
// chain to the map "touched".
type correction func(w *write, tx *sql.Tx, touched map[pullKey]*span) error

// correct runs one transaction of a pass.
func (s *Store) correct(ctx context.Context, p *pass, change correction) error {
	unlessReloaded := func(w *write, tx *sql.Tx, touched map[pullKey]*span) error {
		if s.engine.epoch != p.epoch {
			return errReloaded
		}
		return change(w, tx, touched)
	}

	result, err := s.apply(ctx, func(w *write) { w.correction = unlessReloaded })
	p.changed += result.Corrected
	return err
}

// selectRows builds p.exclusions, p.others and p.erasures from the conditions of the pass's scopes.
func (p *pass) selectRows(ctx context.Context, db database) error {
	p.exclusions.Add("(false")
	p.others.Add("(false")
	p.erasures.Add("(false")

	networksChanged := false
	for _, text := range slices.Sorted(maps.Keys(p.scopes)) {
		var scope corrections.Scope
		if err := json.Unmarshal([]byte(text), &scope); err != nil {
			return fmt.Errorf("read a rule: %w", err)
		}

		p.erases = p.erases || scope.Erases
		if scope.Networks != "" {
			networksChanged = true
			continue
		}

		if scope.OnlyExcludes {
			addScope(&p.exclusions, scope)
		} else {
			addScope(&p.others, scope)
		}
		if scope.Erases {
			addScope(&p.erasures, scope)
		}
	}

	if networksChanged {
		numbers, err := relabelledNetworks(ctx, db, p.rules)
		if err != nil {
			return err
		}
		if len(numbers) > 0 {
			p.others.Add(" OR asn IN (SELECT unnest(?::UINTEGER[]))", "["+strings.Join(numbers, ",")+"]")
		}
	}

	p.exclusions.Add(")")
	p.others.Add(")")
	p.erasures.Add(")")
	return nil
}

// addScope adds a scope's condition to a statement, as an alternative.
func addScope(rows *report.Statement, scope corrections.Scope) {
	rows.Add(" OR ("+scope.Condition+")", slicesx.Map(scope.Args, func(arg string) any { return arg })...)
}

// relabelledNetworks returns the ASNs of the stored rows whose network type or company the rules would change.
func relabelledNetworks(ctx context.Context, db database, rules *corrections.Rules) ([]string, error) {
	const labels = `SELECT DISTINCT asn, network_owner, network_source, network_type, company, company_domain, confidence, recorded
		FROM events_all WHERE asn IS NOT NULL`

	numbers := map[string]bool{}
	err := each(ctx, db, labels, func(rows *sql.Rows) error {
		var e event.Event
		var recorded string
		err := rows.Scan(&e.ASN, field(&e.NetworkOwner), field(&e.NetworkSource), field(&e.NetworkType),
			field(&e.Company), field(&e.CompanyDomain), field(&e.Confidence), field(&recorded))
		if err == nil && rules.Relabels(&e, recorded) {
			numbers[strconv.FormatUint(uint64(e.ASN), 10)] = true
		}
		return err
	})
	return slices.Collect(maps.Keys(numbers)), err
}

// listUnjudgedDays adds the days of the selected rows to the table unjudged_days, from which reports learn that figures may still
// change. Only a pass writes that table, so the writer needn't be blocked.
func (s *Store) listUnjudgedDays(ctx context.Context, rows report.Statement) error {
	insert := func(conn *sql.Conn) error {
		_, err := conn.ExecContext(ctx, `INSERT INTO unjudged_days
			SELECT time::DATE, owner, package_id, pixel_id FROM events_all WHERE `+rows.Text+` EXCEPT FROM unjudged_days`, rows.Args...)
		return err
	}
	return s.Heavy(ctx, func() error { return s.engine.inTransaction(ctx, insert) })
}

// finishPass removes the scopes that the pass has completed.
func (s *Store) finishPass(ctx context.Context, p *pass) error {
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	if !s.engine.isCurrent(p.epoch) {
		return errReloaded
	}

	// The pass reads the table before the files, so it may have missed rows that moved from a file to the table meanwhile. In that
	// case, all scopes stay for another pass.
	j := &s.judging
	if j.leftFiles {
		return nil
	}

	// A scope that was queued again during the pass, for example because its exclusion was deleted, needs another pass.
	var done []string
	for scope, change := range p.scopes {
		if j.unjudged[scope] == change {
			done = append(done, scope)
		}
	}

	return s.engine.transact(ctx, func(tx *sql.Tx) error {
		// While month files are missing, the scopes stay in the table, so that the files' rows are judged once they are back.
		if len(done) > 0 && !s.Partial() {
			if _, err := tx.ExecContext(ctx, `DELETE FROM unjudged WHERE scope IN (SELECT unnest(?::VARCHAR[]))`, done); err != nil {
				return err
			}
		}
		if p.erases {
			if err := noteErasure(ctx, tx); err != nil {
				return err
			}
		}
		if err := run(ctx, tx, `DELETE FROM unjudged_days`); err != nil {
			return err
		}
		return s.opts.reach("judged")
	}, func() {
		for _, scope := range done {
			delete(j.unjudged, scope)
		}
	})
}
