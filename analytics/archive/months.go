package archive

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/tallygate/tallygate/analytics/store"
)

// copyMonths copies the month files that the archive lacks. It returns the days whose events are in no month file.
func (r *round) copyMonths(ctx context.Context) ([]store.Day, error) {
	for {
		r.months = r.opts.Store.MonthFiles()
		r.copied, r.pending = 0, len(r.months)
		r.current, r.list.Files = map[string]bool{}, map[string]listedFile{}

		var errs []error
		for _, f := range r.months {
			if err := r.copyMonth(ctx, f); err != nil {
				errs = append(errs, fileError("copy", f.Path, err))
			}
		}
		if len(errs) > 0 {
			return nil, errors.Join(errs...)
		}

		// Start over if the month files have changed meanwhile: events moved from the days to new files, or a
		// file was healed or found damaged.
		days, err := r.opts.Store.RecentDays(ctx)
		if err != nil {
			return nil, fmt.Errorf("find the days to copy: %w", err)
		}
		if slices.Equal(r.months, r.opts.Store.MonthFiles()) {
			return r.withoutOnlyCopies(days), nil
		}
	}
}

// copyMonth copies a month file unless the archive already contains it. Verifying or healing the file may change its entry in
// [Store.MonthFiles]. copyMonth then returns early, and copyMonths starts over.
func (r *round) copyMonth(ctx context.Context, f store.MonthFile) error {
	name := withSuffix(f.Path, r.suffix)
	r.current[name] = true

	isToBeWritten := !f.Missing && !r.hasCopy(f)
	if isToBeWritten || f.SHA256 == "" {
		err := r.opts.Store.VerifyFile(ctx, f.Path, r.earlier.Files[name].SHA256)
		if err != nil || !slices.Contains(r.opts.Store.MonthFiles(), f) {
			return err
		}
	}
	if f.Missing {
		r.healMonth(ctx, f)
		return nil
	}

	listed := r.earlier.Files[name]
	if isToBeWritten || listed.SHA256 == "" {
		listed = listedFile{Bytes: f.Bytes, SHA256: f.SHA256}
	}
	if isToBeWritten {
		if _, err := r.upload(ctx, name, filepath.Join(r.opts.Store.MonthFilesDir(), filepath.FromSlash(f.Path))); err != nil {
			return err
		}
		r.metrics.files.Inc()
		r.metrics.bytes.Add(float64(f.Bytes))
		r.log.Info("month file copied to the bucket", "file", f.Path, "bytes", f.Bytes)
	}

	r.known[name], r.list.Files[name] = true, listed
	r.copied++
	r.pending--
	return nil
}

// hasCopy reports whether the archive contains a copy of a month file, judging by name and size.
func (r *round) hasCopy(f store.MonthFile) bool {
	return r.present[withSuffix(f.Path, r.suffix)].Size == f.Bytes
}

// uncopiedMonths returns the [monthDir] of each month file that the store has lost and the archive lacks too. It ignores months
// beyond the archive's retention.
func (r *round) uncopiedMonths() (dirs []string) {
	for _, f := range r.months {
		if f.Missing && !r.hasCopy(f) && !r.hasExpired(monthOf(f.Path)) {
			dirs = append(dirs, monthDir(f.Path))
		}
	}
	return dirs
}

// withoutOnlyCopies removes the days whose archived file may be the only copy of a lost month file's rows. The store holds only
// the late events of such a day, and writing the day again would overwrite the other rows.
func (r *round) withoutOnlyCopies(days []store.Day) []store.Day {
	uncopied := r.uncopiedMonths()
	return slices.DeleteFunc(days, func(day store.Day) bool {
		_, exists := r.present[r.dayName(day)]
		return exists && slices.Contains(uncopied, monthDir(day.Path))
	})
}
