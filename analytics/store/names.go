package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Rows are not rewritten after a rename or a transfer. Instead, the table "names" lists each combination of owner, package and
// pixel in the rows, with today's names from the catalog. Reports and views translate the names that have changed.

// namesTable creates the table "names".
const namesTable = `CREATE TABLE IF NOT EXISTS names (owner VARCHAR, package_id VARCHAR, package VARCHAR, pixel_id VARCHAR, pixel VARCHAR,
	owner_today VARCHAR, package_today VARCHAR, pixel_today VARCHAR);
`

// subjects maps recorded owners and names to today's. Deleted packages keep their last owner and name.
type subjects map[report.Subject]report.Subject

// identities collects changes of the catalog that aren't in the table "names" yet.
type identities struct {
	mu      sync.Mutex
	view    *catalog.View   // nil if not known yet
	changed map[string]bool // packages and pixels changed since the last check
	all     bool            // all names must be checked, for example because an owner has changed
	waiting atomic.Bool     // whether there are changes
}

// Identify gives the store a new state of the catalog, and the changes since the previous state. If changes is nil, everything may
// have changed. Identify never blocks, because it leaves updating the names to the next reader.
func (s *Store) Identify(view *catalog.View, changes []catalog.Change) {
	c := &s.identities
	c.mu.Lock()
	defer c.mu.Unlock()

	c.view = view
	if changes == nil {
		c.all = true
	}
	if c.changed == nil {
		c.changed = map[string]bool{}
	}

	for _, ch := range changes {
		if ch.Kind == catalog.KindPackage || ch.Kind == catalog.KindPixel {
			c.changed[ch.ID] = true
		}
		c.all = c.all || ch.ConcernsOwners()
	}

	if c.all || len(c.changed) > 0 {
		c.waiting.Store(true)
	}
}

// take returns the changes since the last call.
func (c *identities) take() (view *catalog.View, changed map[string]bool, all bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	changed, all = c.changed, c.all
	c.changed = nil
	c.all = false
	return c.view, changed, all
}

// done ends the update that [identities.take] began. Until then, c.waiting stays set, so that other readers wait for the new
// names too.
func (c *identities) done() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting.Store(c.all || len(c.changed) > 0)
}

// updateAll makes the next reader update all names.
func (c *identities) updateAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = true
	c.waiting.Store(true)
}

func (c *identities) present() *catalog.View {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.view
}

// Names returns the mapping from the names recorded in rows to the names in the latest catalog.
func (s *Store) Names(ctx context.Context) *report.Names {
	s.refreshNames(ctx)
	return s.names.Load()
}

// Catalog returns the last catalog that [Store.Identify] got, or nil.
func (s *Store) Catalog() *catalog.View { return s.identities.present() }

// CurrentNames returns today's owner and names for each combination in the rows, including those that have expired.
func (s *Store) CurrentNames(ctx context.Context) (map[report.Subject]report.Subject, error) {
	s.refreshNames(ctx)
	if err := s.engine.mu.LockContext(ctx); err != nil {
		return nil, err
	}
	defer s.engine.mu.Unlock()

	names := s.names.Load()
	today := subjects{}
	for was := range s.subjects {
		is := was
		is.Owner = names.Owner(was)
		is.Package = names.Package(was.PackageID, was.Package)
		is.Pixel = names.Pixel(was.PixelID, was.Pixel)
		today[was] = is
	}
	return today, nil
}

// refreshNames updates the names from the catalog. If that fails, the old names stay in use and the
// next reader tries again.
func (s *Store) refreshNames(ctx context.Context) {
	if !s.identities.waiting.Load() {
		return
	}

	if err := s.engine.mu.LockContext(ctx); err != nil {
		return
	}
	defer s.engine.mu.Unlock()
	if !s.engine.isReady() {
		return
	}

	if err := s.updateNames(ctx); err != nil {
		s.log.Warn("cannot save the current names of packages and owners; retrying", "err", err)
	}
}

// updateNames is refreshNames for a caller that holds mu.
func (s *Store) updateNames(ctx context.Context) error {
	if !s.identities.waiting.Load() {
		return nil
	}

	view, changed, all := s.identities.take()
	defer s.identities.done()

	renamed := subjects{}
	ids := sync.OnceValue(view.IDs)
	for was, is := range s.subjects {
		mayHaveChanged := all || changed[was.PackageID] || changed[was.PixelID]
		if !mayHaveChanged {
			continue
		}

		today := currentSubject(view, ids, was, is)
		if today != is {
			renamed[was] = today
		}
	}
	if len(renamed) == 0 && !all {
		return nil
	}

	next := maps.Clone(s.subjects)
	maps.Copy(next, renamed)
	names := namesOf(view, next)
	if len(renamed) == 0 && reflect.DeepEqual(names, s.names.Load()) {
		return nil
	}

	if err := s.saveNames(ctx, next, names); err != nil {
		s.identities.updateAll()
		return err
	}
	return nil
}

// currentSubject returns today's owner and names for a subject. The parameter "was" is the subject as recorded, and "is" holds its
// last known owner and names. The function "ids" is costly, so it is called only for packages and pixels that the catalog lacks.
func currentSubject(view *catalog.View, ids func() *catalog.IDs, was, is report.Subject) report.Subject {
	if view == nil {
		return is
	}
	is.Owner = currentOwner(view, is.Owner)

	pixel := view.Pixel(was.PixelID)
	if pixel != nil {
		is.Pixel = pixel.Name
	}

	// The package determines the owner. For an event without a package, the pixel does.
	pkg := view.Package(was.PackageID)
	switch {
	case pkg != nil:
		is.Owner, is.Package = pkg.Owner, pkg.Name
	case was.PackageID != "":
		is.Owner, is.Package = lastNames(ids(), was.PackageID, is.Owner, is.Package)
	case pixel != nil:
		is.Owner = pixel.Owner
	default:
		is.Owner, is.Pixel = lastNames(ids(), was.PixelID, is.Owner, is.Pixel)
	}
	return is
}

// lastNames returns the owner and name of a package or pixel that the catalog lacks. If the catalog remembers its deletion, they
// come from that record. Otherwise, they are derived from knownOwner and knownName.
func lastNames(ids *catalog.IDs, id, knownOwner, knownName string) (owner, name string) {
	owner, name = ids.Deleted(id)
	if owner == "" {
		return ids.Unknown(knownOwner), knownName
	}
	return owner, name
}

// currentOwner translates an owner's former name to the current name. It returns any other name unchanged.
func currentOwner(view *catalog.View, name string) string {
	former := view.FormerName(name)
	if former == nil {
		return name
	}

	organization := view.OrganizationByID(former.OwnerID)
	if organization != nil {
		return organization.Name
	}
	user := view.User(former.OwnerID)
	if user != nil {
		return user.Name
	}
	return name
}

func namesOf(view *catalog.View, list subjects) *report.Names {
	owners := map[string]string{}
	for was := range list {
		if _, ok := owners[was.Owner]; !ok && view != nil {
			owners[was.Owner] = currentOwner(view, was.Owner)
		}
	}
	return report.NewNames(list, owners)
}

// saveNames stores today's names and recreates the views. The caller holds mu.
func (s *Store) saveNames(ctx context.Context, next subjects, names *report.Names) error {
	return s.engine.transact(ctx, func(tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, "DELETE FROM names"); err != nil {
			return err
		}
		if err := s.appendNames(next); err != nil {
			return err
		}
		return makeReportViews(ctx, tx, names)
	}, func() {
		s.subjects = next
		s.names.Store(names)
	})
}

func (s *Store) appendNames(list subjects) error {
	keys := slices.Collect(maps.Keys(list))
	return appendTo(s.engine.writer, "", "names", len(keys), func(i int, buf []driver.Value) []driver.Value {
		was, is := keys[i], list[keys[i]]
		return append(buf, text(was.Owner), text(was.PackageID), text(was.Package), text(was.PixelID), text(was.Pixel),
			text(is.Owner), text(is.Package), text(is.Pixel))
	})
}

// addNames stores combinations of owner, package and pixel that are new in the rows of this write.
func (w *write) addNames() error {
	view := w.store.identities.present()
	ids := sync.OnceValue(view.IDs)

	added := subjects{}
	for _, r := range w.rows {
		was := r.subject()
		if _, ok := added[was]; ok || !w.hasNewSubject(r) {
			continue
		}

		for _, t := range []*string{&was.Owner, &was.PackageID, &was.Package, &was.PixelID, &was.Pixel} {
			*t = strings.Clone(*t) // don't keep the whole batch in memory
		}
		added[was] = currentSubject(view, ids, was, was)
	}

	w.named = added
	return w.store.appendNames(added)
}

// cacheNames adds the new combinations to memory. They may have old names, from a node whose
// catalog is behind.
func (w *write) cacheNames() {
	for was, is := range w.named {
		w.store.subjects[was] = is
		if was != is {
			w.store.identities.updateAll()
		}
	}
}

// readNames reads the table "names". If it is empty, as after an upgrade, it is first filled from the rows.
func (s *Store) readNames(ctx context.Context) error {
	var hasNames bool
	if err := s.engine.writer.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM names)`).Scan(&hasNames); err != nil {
		return fmt.Errorf("read names: %w", err)
	}

	if !hasNames {
		const fill = `INSERT INTO names SELECT *, owner, package, pixel FROM (
			SELECT owner, package_id, package, pixel_id, pixel FROM events_all UNION
			SELECT owner, package_id, label, pixel_id, NULL FROM rollup_package SEMI JOIN (SELECT day FROM rolled_days WHERE expired) USING (day))`
		if _, err := s.engine.writer.ExecContext(ctx, fill); err != nil {
			return fmt.Errorf("fill names: %w", err)
		}
	}

	const query = `SELECT coalesce(owner, ''), coalesce(package_id, ''), coalesce(package, ''), coalesce(pixel_id, ''), coalesce(pixel, ''),
		coalesce(owner_today, ''), coalesce(package_today, ''), coalesce(pixel_today, '') FROM names`
	s.subjects = subjects{}
	err := each(ctx, s.engine.writer, query, func(rows *sql.Rows) error {
		var was, is report.Subject
		err := rows.Scan(&was.Owner, &was.PackageID, &was.Package, &was.PixelID, &was.Pixel, &is.Owner, &is.Package, &is.Pixel)
		is.PackageID, is.PixelID = was.PackageID, was.PixelID
		s.subjects[was] = is
		return err
	})
	if err != nil {
		return fmt.Errorf("read names: %w", err)
	}

	s.names.Store(namesOf(s.identities.present(), s.subjects))
	return nil
}
