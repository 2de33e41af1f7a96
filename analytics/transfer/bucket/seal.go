package bucket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
)

// An archive that keeps rows longer than its node has the only copy of old months. So the node deletes a month's rows only as a
// whole, in these steps:
//
//  1. The month is final in the store, and the table has its files.
//  2. The files are sealed, and the seal is pending.
//  3. The store deletes the rows, unless they have changed since step 1.
//  4. The seal is confirmed. If the rows weren't deleted, it is dropped instead. After a crash, the next round does this.
//
// Sealed files stay as they are until the archive's retention ends. No restore reads them, once the totals of their month
// are in the archive.

// sealsFile has the seals. The list has them too, so that losing one file deletes no month.
const sealsFile = restoreDir + "sealed.json.gz"

// seals says how long the archive keeps rows, and which only it has.
type seals struct {
	Retention *time.Duration   `json:"retention,omitempty"` // zero: forever; nil: as long as the node
	Months    map[string]*seal `json:"months,omitempty"`    // by names such as 2026-03
}

type seal struct {
	Files   []tableFile `json:"files"`
	Pending bool        `json:"pending,omitempty"`
}

const monthLayout = "2006-01"

// monthOf returns the month of a file of events, such as 2026-03.
func monthOf(name string) string { return strings.TrimPrefix(path.Base(path.Dir(name)), "month=") }

// has reports whether a file is sealed.
func (s seals) has(name string) bool {
	month := s.Months[monthOf(name)]
	return month != nil && slices.ContainsFunc(month.Files, func(f tableFile) bool { return f.Name == name })
}

// retention returns how long the archive keeps rows; zero means forever.
func (r *round) retention() time.Duration {
	node, own := r.opts.Retention, r.seals.Retention
	switch {
	case own == nil:
		return node
	case node == 0 || *own == 0:
		return 0
	}
	return max(node, *own)
}

// keepsLonger reports whether the archive keeps rows longer than the node.
func (r *round) keepsLonger() bool { return r.retention() != r.opts.Retention }

// hasExpired reports whether the archive's retention has ended for all of a month. It hasn't while the clock is in doubt.
func (r *round) hasExpired(month string) bool {
	start, err := time.Parse(monthLayout, month)
	now, doubt := r.opts.Clock(r.opts.Now())
	return err == nil && doubt == nil && r.retention() > 0 && now.Sub(start.AddDate(0, 1, 0)) > r.retention()
}

// loadSeals reads the seals and brings them up to date. listFound tells whether the list could be read.
func (r *round) loadSeals(ctx context.Context, listFound bool) error {
	err := readPacked(ctx, r.opts.Destination, sealsFile, &r.savedSeals)
	isDamaged := errors.Is(err, errDamagedFile)
	if isDamaged && !listFound {
		return fmt.Errorf("%s is damaged, and so is or was %s. Put an intact copy of either there; or remove both, and set --archive-retention first, "+
			"or the events that only the archive has are deleted", sealsFile, listFile)
	}

	r.seals = r.savedSeals
	switch {
	case isDamaged || errors.Is(err, fs.ErrNotExist):
		r.seals, r.savedSeals = r.earlier.Seals, seals{}
	case err != nil:
		return fmt.Errorf("read %s: %w", sealsFile, err)
	}

	if r.opts.ArchiveRetention != nil {
		r.seals.Retention = r.opts.ArchiveRetention
	}
	r.seals.Months = maps.Clone(r.seals.Months)
	maps.DeleteFunc(r.seals.Months, func(month string, _ *seal) bool { return r.hasExpired(month) })
	if !listFound {
		r.forgetLostFiles()
	}
	if err := r.settleSeals(ctx); err != nil {
		return err
	}

	r.opts.Store.HoldRows(r.keepsLonger())
	return nil
}

// forgetLostFiles takes the files that don't exist out of the seals. Removing the list is how operators do without lost files.
func (r *round) forgetLostFiles() {
	for month, s := range r.seals.Months {
		isLost := func(f tableFile) bool { return r.present[f.Name] == Object{} }
		r.seals.Months[month] = &seal{Files: slices.DeleteFunc(slices.Clone(s.Files), isLost), Pending: s.Pending}
	}
}

// settleSeals confirms the pending seals of the months whose rows the store has deleted, drops the others, and saves the result.
func (r *round) settleSeals(ctx context.Context) error {
	expired, ok := r.opts.Store.ExpiredPeriods()
	for month, s := range r.seals.Months {
		if !s.Pending {
			continue
		}
		if !ok {
			return store.ErrUnavailable
		}

		start, _ := time.Parse(monthLayout, month) // invalid: in no period
		covers := func(p store.Period) bool { return !p.From.After(start) && !p.To.Before(start.AddDate(0, 1, 0)) }
		if slices.ContainsFunc(expired, covers) {
			r.seals.Months[month] = &seal{Files: s.Files}
		} else {
			delete(r.seals.Months, month)
		}
	}
	return r.saveSeals(ctx)
}

// saveSeals writes the seals if they have changed, and gives them to the list.
func (r *round) saveSeals(ctx context.Context) error {
	if len(r.seals.Months) == 0 {
		r.seals.Months = nil
	}
	if !reflect.DeepEqual(r.seals, r.savedSeals) {
		if err := r.checkClaim(ctx); err != nil {
			return err
		}
		if err := writePacked(ctx, r.opts.Destination, sealsFile, r.seals); err != nil {
			return err
		}
	}

	r.savedSeals = seals{Retention: r.seals.Retention, Months: maps.Clone(r.seals.Months)}
	r.list.Seals, r.list.Format = r.savedSeals, listFormat
	if len(r.seals.Months) > 0 {
		r.list.Format = sealedListFormat
	}
	return nil
}

// sealMonths seals the months that are final, and lets the store delete their rows. The table must have the round's files.
func (r *round) sealMonths(ctx context.Context) error {
	if !r.keepsLonger() {
		return nil
	}
	final, err := r.opts.Store.FinalMonths(ctx, r.opts.Now())
	if err != nil {
		return err
	}

	// A month that has changed during the round waits for the next one.
	final = slices.DeleteFunc(final, func(m store.FinalMonth) bool {
		return slices.ContainsFunc(m.Files, func(f store.ArchivedFile) bool { return !slices.Contains(r.months, f) })
	})
	if len(final) == 0 {
		return nil
	}

	for _, m := range final {
		r.addSeal(m.Start.Format(monthLayout))
	}
	if err := r.saveSealsAndList(ctx); err != nil {
		return err
	}

	for _, m := range final {
		if err := r.opts.Store.ExpireMonth(ctx, m, r.opts.Now()); err != nil {
			return err
		}
	}
	if err := r.settleSeals(ctx); err != nil {
		return err
	}
	return r.saveList(ctx)
}

// addSeal adds a pending seal. If a restored database has rows of a month that is sealed already, the earlier files stay.
func (r *round) addSeal(month string) {
	if r.seals.Months[month] != nil {
		return
	}
	if r.seals.Months == nil {
		r.seals.Months = map[string]*seal{}
	}

	files := slices.DeleteFunc(r.monthFiles(), func(f tableFile) bool { return monthOf(f.Name) != month })
	r.seals.Months[month] = &seal{Files: files, Pending: true}
}

func (r *round) saveSealsAndList(ctx context.Context) error {
	if err := r.saveSeals(ctx); err != nil {
		return err
	}
	return r.saveList(ctx)
}

// sealedMonths returns the months whose seals are confirmed, in order.
func (r *round) sealedMonths() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.seals.Months)), func(month string) bool { return r.seals.Months[month].Pending })
}
