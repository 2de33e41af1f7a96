package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// chunk selects the rows of an owner's month that go into one file. It covers a range of packages or, if a package has too many
// rows for one file, some hours of that package.
type chunk struct {
	first, last string // package IDs, inclusive
	from, to    int64  // microseconds, [from, to)
	rows        int64
}

// dir returns the directory of the files.
func (p ownerMonth) dir() string {
	owner := "owner=" + NullOwner
	if p.owner.Valid {
		owner = OwnerDir(p.owner.String)
	}
	return owner + "/month=" + monthName(p.month)
}

// OwnerDir returns the name of an owner's directory. Query engines derive the column "owner" from this name.
func OwnerDir(owner string) string { return "owner=" + escape(owner) }

// where returns the condition for the rows of a chunk.
func (p ownerMonth) where(c chunk) string {
	return fmt.Sprintf("%s AND coalesce(package_id, '') BETWEEN %s AND %s", p.between(c.from, c.to), sqltext.Quote(c.first), sqltext.Quote(c.last))
}

// between returns the condition for the owner's rows in [from, to).
func (p ownerMonth) between(from, to int64) string {
	owner := "owner IS NULL"
	if p.owner.Valid {
		owner = "owner = " + sqltext.Quote(p.owner.String)
	}
	return fmt.Sprintf("%s AND time >= %s AND time < %s", owner, timestamp(from), timestamp(to))
}

// chunks divides an owner's month into chunks of at most [Options.FileRows] rows. One hour of a package is never divided, so it
// may exceed that limit.
func (m *monthFolder) chunks(ctx context.Context, conn *sql.Conn, p ownerMonth) (list []chunk, err error) {
	lo, hi := monthBounds(p.month)

	// Hours only matter for packages that are too large for a file. For the others, the hour is NULL.
	query := fmt.Sprintf(`SELECT p, if(total > %d, h, NULL) AS from_hour, sum(n)::BIGINT FROM (
			SELECT coalesce(package_id, '') AS p, epoch_us(date_trunc('hour', time)) AS h, count(*) AS n, sum(n) OVER (PARTITION BY p) AS total
			FROM events_all WHERE %s GROUP BY p, h)
		GROUP BY p, from_hour ORDER BY p, from_hour`, m.opts.FileRows, p.between(lo, hi))

	err = each(ctx, conn, query, func(rows *sql.Rows) error {
		next := chunk{from: lo, to: hi}
		var hour sql.NullInt64
		if err := rows.Scan(&next.first, &hour, &next.rows); err != nil {
			return err
		}
		next.last = next.first
		if len(list) == 0 {
			list = append(list, next)
			return nil
		}

		previous := &list[len(list)-1]
		samePackage := previous.last == next.first
		bothCoverTheMonth := !hour.Valid && previous.from == lo
		canJoin := samePackage || bothCoverTheMonth
		if canJoin && previous.rows+next.rows <= m.opts.FileRows {
			previous.last = next.last
			previous.rows += next.rows
			return nil
		}

		if samePackage {
			previous.to = hour.Int64
			next.from = hour.Int64
		}
		list = append(list, next)
		return nil
	})
	return list, err
}

// writeChunk writes a chunk to a new file.
func (m *monthFolder) writeChunk(ctx context.Context, conn *sql.Conn, p ownerMonth, c chunk) (file, error) {
	f := file{owner: p.owner, month: p.month, rows: c.rows, created: time.Now().UnixMicro()}
	from := "events_all WHERE " + p.where(c)

	err := conn.QueryRowContext(ctx, "SELECT epoch_us(min(time)), epoch_us(max(time)) FROM "+from).Scan(&f.oldest, &f.newest)
	if err != nil {
		return f, fmt.Errorf("read the events for %s: %w", p.dir(), err)
	}
	return m.writeFile(ctx, conn, f, report.Statement{Text: from + " ORDER BY package_id, time"})
}

// writeFile writes the rows that f describes to a new file, and makes it durable. The parameter "from" is a FROM clause without
// the keyword. writeFile returns f with the new path, size, checksum and version.
func (m *monthFolder) writeFile(ctx context.Context, conn *sql.Conn, f file, from report.Statement) (_ file, err error) {
	f.path, err = m.newPath(f)
	if err != nil {
		return f, fmt.Errorf("write month file: %w", err)
	}
	f.version = schemaVersion
	name := m.fileName(f.path)

	defer func() {
		if err != nil {
			err = errors.Join(fileError("write month file", name, err), m.deleteFiles([]file{f}))
		}
	}()
	if err := m.markDeletable(f); err != nil {
		return f, err
	}
	if err := m.opts.reach("writing month file"); err != nil {
		return f, err
	}

	statement := fmt.Sprintf(`COPY (SELECT %s FROM %s) TO %s (%s)`, toFile(), from.Text, sqltext.Quote(name), m.opts.parquetOptions())
	written, err := execCount(ctx, conn, statement, from.Args...)
	if err != nil {
		return f, err
	}
	if written != f.rows {
		return f, fmt.Errorf("%d rows were written, not %d", written, f.rows)
	}

	f.bytes, err = syncFile(name)
	if err != nil {
		return f, err
	}
	if err := run(ctx, conn, readAllOf(name, f.version)); err != nil { // prove it readable before the original rows are deleted
		return f, err
	}
	f.sum, err = checksumOf(name)
	if err != nil {
		return f, err
	}
	for _, dir := range []string{filepath.Dir(name), filepath.Dir(filepath.Dir(name)), m.opts.monthFilesDir()} {
		if err := durable.SyncDir(dir); err != nil {
			return f, err
		}
	}
	return f, m.opts.reach("month file written")
}

// parquetOptions returns the options of COPY for a file of events.
func (o *Options) parquetOptions() string {
	groupSize := max(2048, min(rowGroupSize, o.FileRows/8))
	return fmt.Sprintf("FORMAT parquet, COMPRESSION zstd, ROW_GROUP_SIZE %d", groupSize)
}
