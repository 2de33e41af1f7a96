package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

// round is one attempt to bring the archive up to date. The node may die at any time, so the file list must be
// valid after each of these steps:
//
//  1. Files that aren't listed yet are written.
//  2. The new files are added to the list, and the checksums of changed days are removed from it.
//  3. The files of the changed days are replaced.
//  4. If all days were written, obsolete files are removed from the list. They are deleted, or retired if the table may need
//     them. Until they are gone, programs that read the folders directly see their rows twice.
//  5. The list's time is set to the start of the round.
//  6. The tables are committed (table.go), and final months are sealed (seal.go).
type round struct {
	*Archive
	began time.Time

	claimed    claim
	succession Succession
	suffix     string            // this database's suffix in file names
	present    map[string]Object // the files found at the start of the round, and the files uploaded since
	earlier    *fileList         // the list at the start of the round; empty if it was missing or damaged
	list       fileList

	storeErr  error // why the store may not be copied now
	wentBack  bool  // the database has taken a new ID in this round
	verifies  bool  // this round verifies the next share of the files
	announced bool  // see announceFormat

	positions       []store.Position // the store's stream positions before any event file was written
	shortfall       status.Shortfall // what the store lacked at these positions
	lost            []string         // missing or damaged files that the node can't write again
	months          []store.MonthFile
	current         map[string]bool // names of the files that the database has now
	copied, pending int             // numbers of month files

	nodeRetention     time.Duration // the node's retention at the start of the round
	seals, savedSeals seals
	copies            map[string]Object // the files in daysDir at the start of the round
	dayRows           map[string]int64  // row counts of the day files that this round wrote, by name
	tableErr          error             // stops the work on the tables, but not the backup
}

func (r *round) run(ctx context.Context) error {
	r.watchdog.start()
	defer r.watchdog.stop()

	err := r.begin(ctx)
	if err == nil {
		err = checkPrivate(ctx, r.opts.Destination, privacyLifetime)
	}
	if errors.Is(err, ErrPublic) {
		return errors.Join(ErrPublic, r.removeExpired(ctx))
	}
	if err != nil {
		return err
	}

	// A failure to copy the catalog and the salts doesn't stop the copy of the events, and vice versa.
	secretsErr := r.copySecrets(ctx)
	return errors.Join(r.copyEvents(ctx), secretsErr)
}

// begin claims the prefix, and reads the archive's list, table and seals.
func (r *round) begin(ctx context.Context) (err error) {
	if err := r.refuseEmptyPlace(ctx); err != nil {
		return err
	}
	if r.succession, err = ReadSuccession(r.opts.Dir); err != nil {
		return err
	}
	if r.claimed, err = r.claim(ctx, &r.succession); err != nil {
		return err
	}
	if r.claimed.Database != r.opts.Database {
		r.suffix = "-" + r.opts.Database
	}

	r.earlier, err = readList(ctx, r.opts.Destination)
	listErr := err
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errListDamaged) {
		r.earlier, err = new(fileList), nil
	}
	if err != nil {
		return err
	}
	if r.present, err = listObjects(ctx, r.opts.Destination); err != nil {
		return err
	}

	r.list = *r.earlier
	r.list.FirstDatabase = r.claimed.Database

	r.storeErr = r.yieldToNewerFiles(ctx)
	listIsNewer := r.earlier.Suffix != r.suffix || errors.Is(r.storeErr, errCatchingUp)
	// Inherit the earlier database's retention. Otherwise, a forgotten retention setting would delete that database's files.
	if listIsNewer && r.earlier.Retention != nil {
		r.opts.Retention.Inherit(*r.earlier.Retention)
	}

	r.tableErr = r.loadTable(ctx)
	return r.loadSeals(ctx, listErr)
}

func (r *round) copyEvents(ctx context.Context) error {
	if r.storeErr != nil {
		return r.storeErr
	}
	if err := r.verifyFiles(ctx); err != nil {
		return err
	}
	r.shortfall = r.await(ctx)

	var err error
	if r.positions, err = r.opts.Store.Positions(ctx); err != nil {
		return fmt.Errorf("begin the copy of events: %w", err)
	}

	days, err := r.copyMonths(ctx)
	if err != nil {
		return err // obsolete files stay until their replacements exist
	}
	// Copy the totals after listing the days. A day that expired before the listing is then sure to be in the totals.
	if err := r.copyTotals(ctx); err != nil {
		return err
	}

	if err := r.copyChangedDays(ctx, days); err != nil {
		return err // delete nothing: an obsolete file may hold the rows or totals of a day that wasn't written
	}

	obsolete, err := r.listTheRest(ctx)
	if err != nil {
		return err
	}
	obsolete = r.retire(obsolete)
	if !r.earlier.Time.IsZero() && len(obsolete) > 0 {
		if err := r.saveList(ctx); err != nil {
			return err
		}
	}

	removeErr := r.remove(ctx, obsolete)
	if err := r.finish(ctx); err != nil {
		return errors.Join(err, removeErr)
	}

	if r.tableErr == nil {
		r.tableErr = r.updateTables(ctx, days)
	}
	return removeErr
}

// await calls [Options.Await] with the watchdog stopped. Await takes long only while events are arriving, which isn't a stall.
func (r *round) await(ctx context.Context) status.Shortfall {
	if r.opts.Await == nil {
		return status.Shortfall{}
	}

	r.watchdog.stop()
	defer r.watchdog.start()
	return r.opts.Await(ctx)
}

// copyChangedDays writes the days that the archive lacks, and then performs steps 2 and 3 of a [round]. If some days fail, the
// days that were written are still listed.
func (r *round) copyChangedDays(ctx context.Context, days []store.Day) error {
	added, changed := r.divide(days)
	addErr := r.copyDays(ctx, added)
	if errors.Is(addErr, store.ErrMoved) {
		return addErr
	}

	if len(changed) > 0 {
		if err := r.saveInterimList(ctx); err != nil {
			return errors.Join(addErr, err)
		}
	}

	err := errors.Join(addErr, r.copyDays(ctx, changed))
	if err == nil || errors.Is(err, store.ErrMoved) {
		return err
	}
	return errors.Join(err, r.saveInterimList(ctx))
}

// saveInterimList saves a list with both the earlier files and this round's files. It does nothing if no earlier
// round has left a complete list.
func (r *round) saveInterimList(ctx context.Context) error {
	if r.earlier.Time.IsZero() {
		return nil
	}

	interim := r.list
	interim.Files = maps.Clone(r.earlier.Files)
	maps.Copy(interim.Files, r.list.Files)
	return r.writeList(ctx, &interim)
}

// updateTables commits the files of a complete round.
func (r *round) updateTables(ctx context.Context, days []store.Day) error {
	if err := r.commitEvents(ctx, days); err != nil {
		return err
	}
	return errors.Join(r.commitNames(ctx), r.sealMonths(ctx))
}

// copyTotals copies the totals of expired days, unless the archive's copy is up to date.
func (r *round) copyTotals(ctx context.Context) (err error) {
	stamp, err := r.opts.Store.TotalsStamp(ctx)
	if err != nil {
		return fmt.Errorf("check the totals for changes: %w", err)
	}
	name := withSuffix(restoreDir+"totals-"+stamp+".duckdb", r.suffix)
	r.current[name] = true
	if listed := r.earlier.Files[name]; listed.matches(r.present[name]) {
		r.list.Files[name] = listed
		return nil
	}

	local, err := r.opts.Store.WriteTotals(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(local)) }()

	r.list.Files[name], err = r.upload(ctx, name, local)
	return fileError("write", name, err)
}

// divide returns the days that have no listed file yet, and the days whose file must be replaced. It carries the existing files
// over to r.list, without a checksum if they must be replaced.
func (r *round) divide(days []store.Day) (added, changed []store.Day) {
	for _, day := range days {
		name := r.dayName(day)
		r.current[name], r.known[name] = true, true

		object, exists := r.present[name]
		listed, isListed := r.earlier.Files[name]
		switch {
		case !exists || !isListed:
			added = append(added, day)
		case listed.matches(object) && r.isUpToDate(day, object) && !r.lacksCopy(day, listed):
			r.list.Files[name] = listed
		default:
			r.list.Files[name] = listedFile{}
			changed = append(changed, day)
		}
	}
	return added, changed
}

// isUpToDate reports whether a day is unchanged since its file was written. The archive's file list must also be newer than the
// day's last change, because an old copy of the archive may have been put back with new modification times.
func (r *round) isUpToDate(day store.Day, file Object) bool {
	return file.writtenAfter(day.Changed) && r.earlier.Time.After(day.Changed)
}

// clockSkew is how much the clocks of a node and of a service may differ.
const clockSkew = time.Hour

// writtenAfter reports whether a file is certainly newer than a time. It is false for the zero time.
func (o Object) writtenAfter(t time.Time) bool {
	return !t.IsZero() && o.Modified.After(t.Add(clockSkew))
}

// dayName returns the name of a day's file. A day that may repeat rows of a month file goes below restoreDir, so that other
// programs don't read these rows twice.
func (r *round) dayName(day store.Day) string {
	if day.Corrects {
		return restoreDir + withSuffix(day.Path, r.suffix)
	}
	return recentDir + withSuffix(day.Path, r.suffix)
}

// copyDays writes the files of days. A day that fails doesn't hold up the others.
func (r *round) copyDays(ctx context.Context, days []store.Day) error {
	var errs []error
	for _, day := range days {
		name := r.dayName(day)
		write := func(f *os.File) (int64, error) { return r.opts.Store.WriteDay(ctx, day, f.Name()) }
		keep := func(ctx context.Context, name string, from io.ReaderAt, size int64) error {
			listed, err := r.uploadFrom(ctx, name, from, size)
			if err == nil {
				r.list.Files[name] = listed
				r.copyForTable(ctx, day, from, listed)
			}
			return err
		}

		rows, _, err := put(ctx, keep, r.opts.Store.ExportDir(), name, write)
		r.dayRows[name] = rows
		if errors.Is(err, store.ErrMoved) || err != nil && ctx.Err() != nil {
			return err
		}
		if err != nil {
			errs = append(errs, fileError("write", name, err))
		}
	}
	return errors.Join(errs...)
}

// upload copies a local file, and returns its entry for the list.
func (r *round) upload(ctx context.Context, name, local string) (listedFile, error) {
	f, err := os.Open(local)
	if err != nil {
		return listedFile{}, err
	}
	defer f.Close()

	info, err := f.Stat()
	if err != nil {
		return listedFile{}, err
	}
	return r.uploadFrom(ctx, name, f, info.Size())
}

func (r *round) uploadFrom(ctx context.Context, name string, from io.ReaderAt, size int64) (listedFile, error) {
	if err := r.opts.Destination.Replace(ctx, name, from, size); err != nil {
		return listedFile{}, err
	}
	r.present[name] = Object{Size: size}
	return describe(copyOf(io.NewSectionReader(from, 0, size)))
}

func copyOf(from io.Reader) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.Copy(w, from)
		return err
	}
}

// remove deletes files from the archive. If a deletion fails, the next round finds the file again.
func (r *round) remove(ctx context.Context, names []string) error {
	var errs []error
	for _, name := range names {
		errs = append(errs, fileError("delete", name, r.opts.Destination.Remove(ctx, name)))
	}
	return errors.Join(errs...)
}

// checkClaim returns an error if a restored node has taken the prefix over during the round.
func (r *round) checkClaim(ctx context.Context) error {
	c, err := readClaim(ctx, r.opts.Destination)
	if err != nil {
		return err
	}
	return c.check(r.opts.Node)
}

// saveList writes the round's list.
func (r *round) saveList(ctx context.Context) error { return r.writeList(ctx, &r.list) }

// writeList writes a list, if the prefix is still this node's.
func (r *round) writeList(ctx context.Context, list *fileList) error {
	if err := r.checkClaim(ctx); err != nil {
		return err
	}
	if err := r.noteReach(ctx, list); err != nil {
		return err
	}

	r.announceFormat()
	return writePacked(ctx, r.opts.Destination, listFile, list)
}

// finish writes the list of a complete round.
func (r *round) finish(ctx context.Context) (err error) {
	if r.list.Summary, err = r.opts.Store.Summary(ctx); err != nil {
		return err
	}
	r.list.Time, r.list.Suffix, r.list.Positions = r.began.UTC(), r.suffix, r.positions
	r.list.Shortfall, r.list.Retention = r.shortfall, &r.nodeRetention
	if len(r.uncopiedMonths()) > 0 {
		r.list.Lacks = cmp.Or(r.list.Lacks, "month files of which the archive has no copy")
	}
	if err := r.saveList(ctx); err != nil {
		return err
	}

	if r.verifies {
		r.verified = r.opts.Now()
	}
	if !r.claimed.Listed {
		r.claimed.Listed = true
		if err := r.claimed.write(ctx, r.opts.Destination); err != nil {
			return err
		}
	}

	if err := r.removeRestoredCatalog(ctx); err != nil {
		return err
	}

	return r.endSuccession()
}

// endSuccession deletes the succession once none of the restored files is left in the archive. The succession stays while
// Merged names an archive that the node may still take over, because the files may be there.
func (r *round) endSuccession() error {
	if len(r.succession.Merged) > 0 || len(r.succession.Files) == 0 {
		return nil
	}

	for name := range r.succession.Files {
		if _, left := r.present[name]; left {
			return nil
		}
	}
	return Succession{}.Save(r.opts.Dir)
}
