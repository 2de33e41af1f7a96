package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/archive/delta"
	"github.com/tallygate/tallygate/analytics/archive/engines"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// The archive is also a Delta Lake table. The archive's folders may contain an event several times: in the files of two
// databases, or in files from before and after a rewrite. The table contains each event once. For a sealed month, it uses the
// sealed files. For other months, it uses the files of the node's current database, except day files that correct month files.

// daysDir is the folder for the table's copies of the day files. Query engines fail if a file changes, so the name of each copy
// includes its checksum.
const daysDir = "_days/"

// tables holds the archive's two Delta Lake tables: the events, and the current names of owners, packages and pixels.
type tables struct{ events, names *delta.Table }

func newTables(to Destination, scratch string) tables {
	return tables{
		events: &delta.Table{
			Folder: tableFolder{to, ""}, Scratch: scratch, Partitions: []string{"owner", "month"}, TimeColumn: "time",
			Columns: append(slicesx.Map(store.FileColumns(), func(c store.FileColumn) delta.Column { return delta.Column(c) }), delta.Column{Name: "month", Type: "VARCHAR"}),
		},
		names: &delta.Table{
			Folder: tableFolder{to, engines.NamesDir}, Scratch: scratch,
			Columns: slicesx.Map(engines.NameColumns(), func(name string) delta.Column { return delta.Column{Name: name, Type: "VARCHAR"} }),
		},
	}
}

// loadTable reads the log of the table of events, and lists its copies of days.
func (r *round) loadTable(ctx context.Context) (err error) {
	if err := r.tables.events.Load(ctx); err != nil {
		return err
	}
	r.copies, err = r.opts.Destination.List(ctx, daysDir)
	return fileError("list", daysDir, err)
}

// copyName returns the name of the table's copy of a day's file.
func copyName(name string, content listedFile) string {
	return daysDir + strings.TrimSuffix(strings.TrimPrefix(name, recentDir), ".parquet") + "-" + content.SHA256[:min(len(content.SHA256), 16)] + ".parquet"
}

// belongsInTable reports whether the table should get a copy of a day.
func (r *round) belongsInTable(day store.Day) bool {
	return !day.Corrects && r.tableErr == nil && r.seals.Months[monthOf(day.Path)] == nil
}

// lacksCopy reports whether a day belongs in the table, but the table lacks an intact copy with this content.
func (r *round) lacksCopy(day store.Day, content listedFile) bool {
	name := copyName(r.dayName(day), content)
	return r.belongsInTable(day) && (!r.tables.events.Has(name) || r.copies[name].Size != content.Bytes)
}

// copyForTable writes the table's copy of a day file, if the table lacks it. A failure sets r.tableErr, and doesn't stop the backup.
func (r *round) copyForTable(ctx context.Context, day store.Day, from io.ReaderAt, content listedFile) {
	if !r.lacksCopy(day, content) {
		return
	}

	name := copyName(r.dayName(day), content)
	if err := r.opts.Destination.Replace(ctx, name, from, content.Bytes); err != nil {
		r.tableErr = fileError("write", name, err)
	}
}

// tableFiles returns the files that the table should have after a complete round.
func (r *round) tableFiles(days []store.Day) (files []delta.File) {
	for _, month := range slices.Sorted(maps.Keys(r.seals.Months)) {
		for _, f := range r.seals.Months[month].Files {
			if r.present[f.Name].Size == f.Bytes { // a lost file would make every query fail
				files = append(files, f.inTable())
			}
		}
	}

	for _, f := range r.monthFiles() {
		if r.seals.Months[monthOf(f.Name)] == nil {
			files = append(files, f.inTable())
		}
	}

	for _, day := range days {
		name := r.dayName(day)
		content, exists := r.list.Files[name]
		if exists && content.SHA256 != "" && r.belongsInTable(day) {
			files = append(files, tableFile{
				Name: copyName(name, content), Bytes: content.Bytes, Rows: r.dayRows[name], Oldest: day.Start, Newest: day.Start.Add(24*time.Hour - 1),
			}.inTable())
		}
	}
	return files
}

// tableFile is a file of events, with what the table needs to know about it.
type tableFile struct {
	Name   string    `json:"name"`
	Bytes  int64     `json:"bytes"`
	Rows   int64     `json:"rows"`
	Oldest time.Time `json:"oldest"`
	Newest time.Time `json:"newest"`
	SHA256 string    `json:"sha256"` // set when the file is sealed
}

// monthFiles returns the archive's copies of the database's month files.
func (r *round) monthFiles() (files []tableFile) {
	for _, f := range r.months {
		if r.hasCopy(f) {
			name := withSuffix(f.Path, r.suffix)
			files = append(files, tableFile{Name: name, Bytes: f.Bytes, Rows: f.Rows, Oldest: f.Oldest.UTC(), Newest: f.Newest.UTC()})
		}
	}
	return files
}

func (f tableFile) inTable() delta.File {
	partition := map[string]string{"month": monthOf(f.Name)}
	escaped := strings.TrimPrefix(path.Dir(monthDir(f.Name)), "owner=")
	if owner, err := url.PathUnescape(escaped); err == nil && escaped != store.NullOwner {
		partition["owner"] = owner
	}
	return delta.File{Path: f.Name, Bytes: f.Bytes, Rows: f.Rows, Partition: partition, Oldest: f.Oldest, Newest: f.Newest}
}

// commitEvents brings the table of events up to date, and deletes the copies of days that no query reads any more.
func (r *round) commitEvents(ctx context.Context, days []store.Day) error {
	if err := r.tables.events.Commit(ctx, r.tableFiles(days), r.opts.Now()); err != nil {
		return err
	}
	return r.removeUnneeded(ctx, r.tables.events, daysDir)
}

// commitNames brings the table of names up to date. That table consists of one Parquet file.
func (r *round) commitNames(ctx context.Context) error {
	table := r.tables.names
	if err := table.Load(ctx); err != nil {
		return fileError("update", engines.NamesDir, err)
	}

	names, err := r.opts.Store.CurrentNames(ctx)
	if err != nil {
		return fileError("update", engines.NamesDir, err)
	}

	rows := engines.NameRows(names)
	f := delta.File{Path: fmt.Sprintf("%s%.8x.parquet", namesData, sha256.Sum256(fmt.Append(nil, rows))), Rows: int64(len(rows))}
	existing, err := table.Folder.List(ctx, namesData)
	if err != nil {
		return fileError("list", engines.NamesDir+namesData, err)
	}
	if _, exists := existing[f.Path]; !exists || !table.Has(f.Path) {
		content, err := delta.Parquet(ctx, table.Scratch, table.Columns, rows)
		if err == nil {
			err = table.Folder.Replace(ctx, f.Path, content)
		}
		if err != nil {
			return fileError("write", engines.NamesDir+f.Path, err)
		}
		f.Bytes = int64(len(content))
	}

	if err := table.Commit(ctx, []delta.File{f}, r.opts.Now()); err != nil {
		return fileError("update", engines.NamesDir, err)
	}
	return r.removeUnneeded(ctx, table, namesData)
}

// namesData is the subfolder in which the table of names keeps its Parquet files.
const namesData = "data/"

// removeUnneeded deletes the files in folder that left the table at least [delta.Grace] ago, or were never committed. Only the
// table may use the folder.
func (r *round) removeUnneeded(ctx context.Context, table *delta.Table, folder string) error {
	files, err := table.Folder.List(ctx, folder)
	errs := []error{fileError("list", folder, err)}
	for name := range files {
		if !table.Needs(name, r.opts.Now()) {
			errs = append(errs, table.Folder.Remove(ctx, name))
		}
	}
	return errors.Join(errs...)
}

// tableProblem explains why the tables aren't up to date, or returns "".
func (r *round) tableProblem() string {
	switch {
	case r.tableErr == nil:
		return ""
	case errors.Is(r.tableErr, delta.ErrLog):
		return r.tableErr.Error() + "; remove that folder " + delta.LogDir + ", and the next round writes it again"
	}
	return r.tableErr.Error()
}

// tableFolder is a folder of a destination. It implements [delta.Folder].
type tableFolder struct {
	to     Destination
	prefix string
}

func (f tableFolder) Read(ctx context.Context, name string) ([]byte, error) {
	var content bytes.Buffer
	err := f.to.Get(ctx, f.prefix+name, &content)
	return content.Bytes(), err
}

func (f tableFolder) List(ctx context.Context, folder string) (map[string]time.Time, error) {
	objects, err := f.to.List(ctx, f.prefix+folder)
	written := map[string]time.Time{}
	for name, object := range objects {
		written[strings.TrimPrefix(name, f.prefix)] = object.Modified
	}
	return written, err
}

func (f tableFolder) Add(ctx context.Context, name string, content []byte) error {
	return f.to.Add(ctx, f.prefix+name, bytes.NewReader(content), int64(len(content)))
}

func (f tableFolder) Replace(ctx context.Context, name string, content []byte) error {
	return f.to.Replace(ctx, f.prefix+name, bytes.NewReader(content), int64(len(content)))
}

func (f tableFolder) Remove(ctx context.Context, name string) error {
	return fileError("delete", f.prefix+name, f.to.Remove(ctx, f.prefix+name))
}
