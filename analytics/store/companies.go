package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
)

// Rows and totals store a company's name as it was recorded. The table company_names maps each recorded name to a key that all
// spellings share, the name to show for that key, and the domain of the company's group. Reports join this table.

const companiesTable = `CREATE TABLE IF NOT EXISTS company_names (recorded_name VARCHAR, name_key VARCHAR, shown_name VARCHAR, group_domain VARCHAR);
`

// companies is the table company_names in memory. A write may change it before committing, because the store reloads the table
// after a failed write.
type companies struct {
	keys  map[string]string // by recorded name
	shown map[string]string // by key
}

// add adds a recorded name, and returns its key. The second result is true if the name is a better spelling of a known company.
func (c *companies) add(recorded string) (key string, respelled bool) {
	key, name := company.Key(recorded), company.Name(recorded)
	c.keys[recorded] = key

	before, known := c.shown[key]
	if known && !company.Better(name, before) {
		return key, false
	}
	c.shown[key] = name
	return key, known
}

// spellings returns a function that lists all recorded spellings of a company's name. The function may be used only while the
// caller holds mu.
func (c *companies) spellings() report.Spellings {
	byKey := sync.OnceValue(func() map[string][]string {
		all := map[string][]string{}
		for recorded, key := range c.keys {
			all[key] = append(all[key], recorded)
		}
		return all
	})
	return func(name string) []string { return byKey()[company.Key(name)] }
}

func (c *companies) appendRows(conn *sql.Conn, recorded []string) error {
	return appendTo(conn, "", "company_names", len(recorded), func(i int, buf []driver.Value) []driver.Value {
		key := c.keys[recorded[i]]
		return append(buf, recorded[i], key, c.shown[key], text(company.Domain(recorded[i])))
	})
}

// nameCompanies adds the rows' company names to the table company_names, unless they are listed already.
func (w *write) nameCompanies(ctx context.Context, tx *sql.Tx, rows []*Row) error {
	c := &w.store.companies
	var added []string
	for _, r := range rows {
		if r.Company == "" {
			continue
		}
		if _, ok := c.keys[r.Company]; ok {
			continue
		}

		recorded := strings.Clone(r.Company) // don't keep the whole batch in memory
		added = append(added, recorded)
		key, respelled := c.add(recorded)
		if !respelled {
			continue
		}
		if _, err := tx.ExecContext(ctx, `UPDATE company_names SET shown_name = ? WHERE name_key = ?`, c.shown[key], key); err != nil {
			return fmt.Errorf("name a company: %w", err)
		}
	}
	return c.appendRows(w.store.engine.writer, added)
}

// readCompanies loads the table company_names into memory. It rewrites the table if names are missing, as after a restore, or if
// this release derives other keys, spellings or domains from them.
func (s *Store) readCompanies(ctx context.Context) error {
	type entry struct{ key, shown, domain string }
	stored := map[string]entry{}
	err := each(ctx, s.engine.writer, `FROM company_names`, func(rows *sql.Rows) error {
		var recorded string
		var e entry
		err := rows.Scan(&recorded, &e.key, &e.shown, field(&e.domain))
		stored[recorded] = e
		return err
	})
	if err != nil {
		return err
	}

	rows := "events_raw"
	if len(stored) == 0 { // after an upgrade
		rows = "events_all"
	}
	names, err := column[string](ctx, s.engine.writer, `SELECT company FROM `+rows+` WHERE company IS NOT NULL
		UNION SELECT key FROM rollup_company WHERE key IS NOT NULL UNION SELECT recorded_name FROM company_names`)
	if err != nil {
		return err
	}

	c := companies{keys: map[string]string{}, shown: map[string]string{}}
	for _, name := range names {
		c.add(name)
	}
	s.companies = c

	outdated := func(name string) bool {
		return stored[name] != entry{c.keys[name], c.shown[c.keys[name]], company.Domain(name)}
	}
	if !slices.ContainsFunc(names, outdated) {
		return nil
	}

	tx, err := s.engine.writer.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // after a commit, there is nothing to roll back

	if err := run(ctx, tx, `DELETE FROM company_names`); err != nil {
		return err
	}
	if err := c.appendRows(s.engine.writer, slices.Collect(maps.Keys(c.keys))); err != nil {
		return err
	}
	return tx.Commit()
}
