package store

import (
	"context"
	"database/sql"
	"errors"
)

// job derives something from the rows of one moment, such as totals or month files, while new rows are being written. It has its
// own state, and takes no locks: [Store.runJob] admits it, and stops the writer during its plan and commit methods.
type job interface {
	// needs returns the slots that each step of the job needs.
	needs() needs
	// plan chooses the job's work, and reports whether there is any.
	plan() bool
	// work does the next step, in a transaction that sees the rows as they were during plan.
	work(ctx context.Context, conn *sql.Conn) error
	// commit puts the result of a step into use, unless it depends on a day that has changed since the call of plan.
	commit(ctx context.Context, conn *sql.Conn, changed daySet) (more bool, err error)
}

// daySet is a set of days since 1970.
type daySet map[int64]bool

// hasMonth reports whether the set contains any day of a month.
func (days daySet) hasMonth(month int64) bool {
	for day := range days {
		if monthOf(day*microDay) == month {
			return true
		}
	}
	return false
}

// runningJobs maps each running job to the days that have changed since the job began.
type runningJobs map[job]daySet

// noteChange tells all jobs that the rows or the totals of a day are about to change.
func (jobs runningJobs) noteChange(day int64) {
	for _, changed := range jobs {
		changed[day] = true
	}
}

// runJob runs a job, and reports whether it had anything to do. If the database is closed or read again meanwhile, the
// job ends without an error, because its work stays due.
func (s *Store) runJob(ctx context.Context, j job) (wasDue bool, err error) {
	// Closing the database holds mu and waits for the job's connection. To avoid a deadlock, the job is canceled when closing begins.
	instanceCtx := *s.engine.instanceCtx.Load()
	jobCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(instanceCtx, cancel)()

	r := &jobRun{store: s, job: j, more: true}
	defer r.end(ctx)
	for r.more && err == nil {
		err = s.engine.admit(jobCtx, j.needs(), func() error { return r.step(jobCtx) })
	}

	if instanceCtx.Err() != nil && ctx.Err() == nil {
		return false, lostErr()
	}
	return r.conn != nil && err == nil, errors.Join(err, lostErr())
}

// jobRun is one call of [Store.runJob].
type jobRun struct {
	store *Store
	job   job
	conn  *sql.Conn // nil until the job has a plan
	epoch int
	more  bool
}

func (r *jobRun) step(ctx context.Context) error {
	s := r.store
	r.more = false
	s.engine.checkpointIfDue(ctx) // no checkpoint is possible while a file or totals are being written

	if r.conn == nil {
		if err := r.begin(ctx); err != nil || r.conn == nil {
			return err
		}
	}
	if err := r.job.work(ctx, r.conn); err != nil {
		return err
	}
	return r.commit(ctx)
}

// begin lets the job plan, and begins its transaction before the next write.
func (r *jobRun) begin(ctx context.Context) (err error) {
	s := r.store
	if err := s.engine.mu.LockContext(ctx); err != nil {
		return err
	}
	defer s.engine.mu.Unlock()

	db := s.engine.instance()
	if db == nil || !s.engine.writerIsReady() || !r.job.plan() {
		return nil
	}

	r.conn, err = begin(ctx, db, "BEGIN")
	if err != nil {
		return err
	}
	r.epoch = s.engine.epoch
	s.running[r.job] = daySet{}
	return nil
}

func (r *jobRun) commit(ctx context.Context) (err error) {
	s := r.store
	if err := s.engine.mu.LockContext(ctx); err != nil {
		return err
	}
	defer s.engine.mu.Unlock()

	if s.engine.isCurrent(r.epoch) {
		r.more, err = r.job.commit(ctx, r.conn, s.running[r.job])
	}
	return err
}

// end rolls back what the job hasn't committed.
func (r *jobRun) end(ctx context.Context) {
	if r.conn == nil {
		return
	}
	discard(ctx, r.conn)

	r.store.engine.mu.Lock()
	defer r.store.engine.mu.Unlock()
	delete(r.store.running, r.job)
}
