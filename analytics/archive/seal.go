package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/store"
)

// An archive that keeps rows longer than its node holds the only copy of old months. A seal records which files make up such a
// month. The node deletes a month's rows only as a whole, in these steps:
//
//  1. The month is final in the store, its files are committed to the table, and they read back intact.
//  2. The files are recorded in a pending seal.
//  3. The store deletes the rows, unless they have changed since step 1.
//  4. The new totals are copied and listed, and the seal is confirmed. If the store didn't delete the rows, the seal is dropped.
//
// Sealed files stay until the archive's retention ends, and only [Archive.EraseSealed] replaces them. A restore doesn't read
// them once the totals of their month are in the archive.

// sealsFile stores the seals. The file list (listFile) stores a second copy, so that losing either file doesn't get a
// sealed month deleted.
const sealsFile = restoreDir + "sealed.json.gz"

// seals records how long the archive keeps rows, and which months exist only in the archive.
type seals struct {
	ID        string           `json:"id,omitempty"`        // identifies the archive; set once it keeps rows longer than the node
	Version   int              `json:"version,omitempty"`   // grows with each change
	Retention *time.Duration   `json:"retention,omitempty"` // zero: forever; nil: as long as the node
	Months    map[string]*seal `json:"months,omitempty"`    // by names such as 2026-03

	// Released are the days that had expired in the store before the archive kept rows longer.
	Released []store.Period `json:"released,omitempty"`
}

type seal struct {
	Files   []tableFile `json:"files"`
	Pending bool        `json:"pending,omitempty"`

	// Spares are files with rows that came back to the node after the month was sealed, from a backup or another node. They
	// most likely repeat the rows in Files, so the table omits them. But nothing proves that, so the archive keeps them.
	Spares []tableFile `json:"spares,omitempty"`
}

func (s *seal) all() []tableFile { return slices.Concat(s.Files, s.Spares) }

const monthLayout = "2006-01"

// monthOf returns the month of a file of events, such as 2026-03.
func monthOf(name string) string { return strings.TrimPrefix(path.Base(path.Dir(name)), "month=") }

// has reports whether a file is sealed.
func (s seals) has(name string) bool {
	month := s.Months[monthOf(name)]
	return month != nil && slices.ContainsFunc(month.all(), func(f tableFile) bool { return f.Name == name })
}

// KeepsLonger reports whether an archive's retention is longer than its node's. A zero retention means forever. If archive is
// nil, the archive keeps rows as long as the node.
func KeepsLonger(node time.Duration, archive *time.Duration) bool {
	return archive != nil && retention.IsLonger(*archive, node)
}

// keepsLonger reports whether the archive keeps rows longer than the node. It uses the node's planned retention, so that the
// store starts to hold its rows before a shorter retention takes effect.
func (r *round) keepsLonger() bool { return KeepsLonger(r.opts.Retention.Planned(), r.seals.Retention) }

// retention returns how long the archive keeps rows; zero means forever.
func (r *round) retention() time.Duration {
	if r.keepsLonger() {
		return retention.Longer(*r.seals.Retention, r.nodeRetention)
	}
	return r.nodeRetention
}

// hasExpired reports whether a whole month is beyond the archive's retention. It returns false while the clock may be wrong.
func (r *round) hasExpired(month string) bool {
	start, err := time.Parse(monthLayout, month)
	now, doubt := r.opts.Clock(r.opts.Now())
	return err == nil && doubt == nil && r.retention() > 0 && now.Sub(start.AddDate(0, 1, 0)) > r.retention()
}

// loadSeals reads the seals and brings them up to date. listErr is why the file list couldn't be read, or nil.
func (r *round) loadSeals(ctx context.Context, listErr error) error {
	if err := r.readSeals(ctx, listErr == nil); err != nil {
		return err
	}

	heldFor, err := r.opts.Store.HeldFor()
	if err != nil {
		return err
	}
	if heldFor != "" && heldFor != r.seals.ID {
		return errOtherArchive
	}

	keptLonger := r.keepsLonger()
	r.nodeRetention = r.opts.Retention.InForce()
	r.seals.Retention = r.opts.Retention.OfArchive(r.seals.Retention)
	if r.keepsLonger() && r.seals.ID == "" {
		r.seals.ID = rand.Text()
	}

	r.seals.Months = maps.Clone(r.seals.Months)
	maps.DeleteFunc(r.seals.Months, func(month string, s *seal) bool { return r.hasExpired(month) || r.isUnfulfilled(month, s) })
	if errors.Is(listErr, fs.ErrNotExist) {
		r.forgetLostFiles()
	}

	if err := r.opts.Store.HoldRows(r.keepsLonger()); err != nil {
		return err
	}
	if !keptLonger {
		if err := r.releaseExpiredDays(); err != nil {
			return err
		}
	}

	if err := r.saveSeals(ctx); err != nil {
		return err
	}
	if r.keepsLonger() && heldFor == "" {
		return r.opts.Store.HoldFor(r.seals.ID)
	}
	return nil
}

var errOtherArchive = errors.New("this isn't the archive for which the node holds its old events; is its disk mounted? " +
	"To change the archive, stop the node, remove analytics/" + store.HoldFile + " from its data directory, and set --archive-retention again")

// refuseEmptyPlace returns an error if the store holds its rows for an archive, but the destination contains no archive. Otherwise,
// the mount point of an unmounted disk would be claimed as a new archive, and rows sealed there would be lost with that directory.
func (r *round) refuseEmptyPlace(ctx context.Context) error {
	heldFor, err := r.opts.Store.HeldFor()
	if err != nil || heldFor == "" {
		return err
	}

	files, err := r.opts.Destination.List(ctx, restoreDir)
	if err == nil && len(files) == 0 {
		return errOtherArchive
	}
	return fileError("list", restoreDir, err)
}

// readSeals reads the seals from sealsFile or from the file list, whichever holds the higher version.
func (r *round) readSeals(ctx context.Context, listFound bool) error {
	err := readPacked(ctx, r.opts.Destination, sealsFile, &r.savedSeals)
	isLost := errors.Is(err, errDamagedFile) || errors.Is(err, fs.ErrNotExist)

	r.seals = r.savedSeals
	switch {
	case isLost && !listFound && r.claimed.Sealed:
		return fmt.Errorf("%s and %s are both missing or damaged, so it isn't known which files only the archive has, and nothing there is changed. "+
			"Put the latest copy of either there, or give the archive a new prefix and keep this one for its table", sealsFile, listFile)
	case err != nil && !isLost:
		return err
	case isLost || r.earlier.Seals.Version > r.seals.Version:
		r.seals, r.savedSeals = r.earlier.Seals, seals{}
	}
	return nil
}

// wasDeleted reports whether the store has deleted a month's rows and keeps only its totals. It is false for a new database,
// which must still get the totals from the archive's files.
func (a *Archive) wasDeleted(month string) bool {
	start, err := time.Parse(monthLayout, month)
	return err == nil && a.opts.Store.MonthHasExpired(start)
}

// isUnfulfilled reports whether a month's seal is pending, and the store still has its rows.
func (a *Archive) isUnfulfilled(month string, s *seal) bool {
	return s.Pending && !a.wasDeleted(month)
}

// forgetLostFiles removes missing files from the seals. It runs when listFile is missing, because operators remove listFile to
// accept the loss of files.
func (r *round) forgetLostFiles() {
	isLost := func(f tableFile) bool { return r.present[f.Name] == Object{} }
	for month, s := range r.seals.Months {
		r.seals.Months[month] = &seal{Files: slices.DeleteFunc(slices.Clone(s.Files), isLost), Spares: slices.DeleteFunc(slices.Clone(s.Spares), isLost), Pending: s.Pending}
	}
}

// settlePendingSeals confirms each pending seal whose month the store has deleted, and drops the other pending seals. The
// archive's file list must already include the store's current totals.
func (r *round) settlePendingSeals(ctx context.Context) error {
	settled := false
	for month, s := range r.seals.Months {
		switch {
		case !s.Pending:
			continue
		case r.wasDeleted(month):
			r.seals.Months[month] = &seal{Files: s.Files, Spares: s.Spares}
		default:
			delete(r.seals.Months, month)
		}
		settled = true
	}

	if !settled {
		return nil
	}
	return r.saveSealsAndList(ctx)
}

// saveSeals writes sealsFile if the seals have changed, and copies the seals to r.list and to the status.
func (r *round) saveSeals(ctx context.Context) error {
	r.reportSeals(r.seals.Months)

	if len(r.seals.Months) == 0 {
		r.seals.Months = nil
	}
	if !reflect.DeepEqual(r.seals, r.savedSeals) {
		if err := r.checkClaim(ctx); err != nil {
			return err
		}
		r.seals.Version++
		if err := writePacked(ctx, r.opts.Destination, sealsFile, r.seals); err != nil {
			return err
		}
	}
	if r.seals.Months != nil && !r.claimed.Sealed {
		r.claimed.Sealed = true
		if err := r.claimed.write(ctx, r.opts.Destination); err != nil {
			return err
		}
	}

	r.savedSeals = r.seals
	r.savedSeals.Months = maps.Clone(r.seals.Months)
	r.list.Seals, r.list.Format = r.savedSeals, listFormat
	return nil
}

// sealMonths seals the months that are final, and lets the store delete their rows. The round's files must
// already be committed to the table.
func (r *round) sealMonths(ctx context.Context) error {
	if err := r.settlePendingSeals(ctx); err != nil || !r.keepsLonger() {
		return err
	}
	if r.shortfall.Lacks != "" {
		return nil // the missing events may belong to any month, and the table accepts no more events for a sealed month
	}

	final, err := r.opts.Store.FinalMonths(ctx, r.opts.Now())
	if err != nil {
		return fmt.Errorf("find the months to seal: %w", err)
	}

	var sealed []store.FinalMonth
	var errs []error
	for _, m := range final {
		if !r.isReadyToSeal(m) {
			continue
		}

		files, err := r.checkedFiles(ctx, m.Start.Format(monthLayout))
		if errs = append(errs, err); err == nil {
			r.addSeal(m.Start.Format(monthLayout), files)
			sealed = append(sealed, m)
		}
	}
	if len(sealed) > 0 {
		errs = append(errs, r.expireMonths(ctx, sealed))
	}
	return errors.Join(errs...)
}

// isReadyToSeal reports whether this round has committed the current files of a final month, and no other file of
// that month awaits a merge.
func (r *round) isReadyToSeal(m store.FinalMonth) bool {
	hasChanged := slices.ContainsFunc(m.Files, func(f store.MonthFile) bool { return !slices.Contains(r.months, f) })
	return !hasChanged && !slices.Contains(r.unmergedMonths(), m.Start.Format(monthLayout))
}

// checkedFiles reads a month's unsealed files back from the archive, and returns them with their checksums. It fails if a file
// is damaged, and the next round writes that file again.
func (r *round) checkedFiles(ctx context.Context, month string) ([]tableFile, error) {
	files := slices.DeleteFunc(r.monthFiles(), func(f tableFile) bool { return monthOf(f.Name) != month || r.seals.has(f.Name) })
	for i, f := range files {
		listed := r.list.Files[f.Name]
		if err := r.verifyFile(ctx, f.Name, listed); err != nil {
			return nil, errors.Join(err, r.saveList(ctx))
		}
		files[i].SHA256 = listed.SHA256
	}
	return files, nil
}

// addSeal records files in a new pending seal. If the month is sealed already, the files become spares of the existing seal.
func (r *round) addSeal(month string, files []tableFile) {
	if r.seals.Months == nil {
		r.seals.Months = map[string]*seal{}
	}

	s := r.seals.Months[month]
	if s == nil {
		r.seals.Months[month] = &seal{Files: files, Pending: true}
		return
	}
	r.seals.Months[month] = &seal{Files: s.Files, Spares: slices.Concat(s.Spares, files)}
}

// expireMonths performs steps 2 to 4 from the top of this file.
func (r *round) expireMonths(ctx context.Context, months []store.FinalMonth) error {
	if err := r.saveSealsAndList(ctx); err != nil {
		return err
	}

	for _, m := range months {
		if err := r.opts.Store.ExpireMonth(ctx, m, r.opts.Now()); err != nil {
			return fmt.Errorf("delete a sealed month from the node: %w", err)
		}
	}

	// The rows are gone from the store, so a restore needs the totals of these months.
	if err := r.copyTotals(ctx); err != nil {
		return err
	}
	if err := r.saveList(ctx); err != nil {
		return err
	}
	return r.settlePendingSeals(ctx)
}

func (r *round) saveSealsAndList(ctx context.Context) error {
	if err := r.saveSeals(ctx); err != nil {
		return err
	}
	return r.saveList(ctx)
}
