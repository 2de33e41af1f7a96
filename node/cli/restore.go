//go:build cgo && unix

package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/schollz/progressbar/v3"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/datadir/restore"
)

func (c *restoreCommand) Run(ctx context.Context, env *environment) error {
	if c.Backup == "-" && c.PassphraseFile == "/dev/stdin" {
		return usage("the backup and the passphrase can't both come from standard input; set TALLYGATE_PASSPHRASE")
	}
	secret, former, err := c.read(storedPassphrase)
	if err != nil {
		return err
	}
	memory, err := config.AnalyticsMemory(c.AnalyticsMemory)
	if err != nil {
		return err
	}

	steps := &stepBars{env: env, begun: time.Now()}
	source := restore.Source{
		Location:         c.Backup,
		Stdin:            env.stdin,
		Passphrase:       secret,
		FormerPassphrase: former,
		OldKeyFile:       c.OldKeyFile,
		Credentials:      c.ArchiveCredentials,
		StatisticsOnly:   c.StatisticsOnly,
		SkipDamaged:      c.SkipDamaged,
	}

	// Once the backup is open, a restore notices an interruption itself, and removes its files.
	source.Progress = func(step string, done, total int64, inBytes bool) {
		env.stopsItself.Store(true)
		steps.show(step, done, total, inBytes)
	}

	if c.DryRun {
		contents, err := restore.Check(ctx, source)
		steps.clear()
		if err != nil {
			return explainRestore(ctx, err, secret)
		}
		c.describeCheck(env, contents)
		return nil
	}

	result, err := restore.Run(ctx, source, restore.Target{
		Dir: c.DataDir, Replace: c.Replace, Memory: memory, DiscardDecisions: c.DiscardDecisions, Resume: c.Resume,
	})
	steps.clear()
	if err != nil {
		return explainRestore(ctx, err, secret)
	}
	c.describeRestore(env, result)
	return nil
}

// explainRestore adds the likely cause or the remedy to an error.
func explainRestore(ctx context.Context, err error, secret string) error {
	switch {
	case ctx.Err() != nil:
		return errors.New("interrupted; run the same command again")
	case errors.Is(err, syscall.ENOSPC), strings.Contains(err.Error(), "No space left"):
		return fmt.Errorf("the disk is full (%s); a restore needs free space for a copy of all statistics, which is about three times the size of the backup", err.Error())
	}
	return explainPassphrase(err, secret)
}

func (c *restoreCommand) describeCheck(env *environment, contents *restore.Contents) {
	c.describeContents(env, contents, "statistics")
	if contents.Catalog != nil && len(contents.Salts) == 0 {
		fmt.Fprintln(env.stdout, "salt: none, so a restored node counts the month's visitors again")
	}

	if len(contents.Skipped) > 0 {
		fmt.Fprintln(env.stdout, "a restore would lack the events of the skipped files; nothing was changed")
		return
	}
	if len(contents.UnreadableSalts) > 0 {
		fmt.Fprintln(env.stdout, "the backup can be restored without its salt; nothing was changed")
		return
	}
	fmt.Fprintln(env.stdout, "the backup is intact; nothing was changed")
}

// describeContents prints what a backup contains, and when each part was saved.
func (c *restoreCommand) describeContents(env *environment, b *restore.Contents, statistics string) {
	switch {
	case c.StatisticsOnly:
	case b.Catalog == nil:
		fmt.Fprintln(env.stdout, "catalog: none")
	default:
		var packages int64
		for range b.Catalog.View().Packages() {
			packages++
		}
		fmt.Fprintf(env.stdout, "catalog: %s (version %d), as of %s\n", display.Plural(packages, "package", "packages"), b.Catalog.Version, momentText(b.CatalogTime))
	}

	switch s := b.Statistics; {
	case s == nil:
		fmt.Fprintln(env.stdout, "statistics: none")
	case s.Time.IsZero():
		if s.Events > 0 {
			fmt.Fprintln(env.stdout, statistics+":", statisticsText(s.Summary))
		}
		fmt.Fprintln(env.stderr, "warning: an earlier release wrote this archive: it has no totals of expired days, and missing files can't be noticed")
	default:
		fmt.Fprintf(env.stdout, "%s: %s; backed up at %s\n", statistics, statisticsText(s.Summary), momentText(s.Time))
		warnOfLack(env.stderr, s.Shortfall)
		if s.Lacks != "" {
			fmt.Fprintln(env.stderr, "warning: if you have an older backup that is complete, restore that too, with --statistics-only, before a daily job deletes it")
		}
		if s.MayHaveMore {
			fmt.Fprintln(env.stdout, "a restore may find more events, because the archive also has files of an earlier database")
		}
	}

	for name, written := range b.OtherCatalogs {
		fmt.Fprintf(env.stderr, "tallygate: the archive also has a catalog from before a restore or a return to an older disk, saved %s. To use that, restore the file %s with --replace\n", momentText(written), name)
	}
	for _, damage := range b.Skipped {
		fmt.Fprintln(env.stderr, "warning: skipped:", damage)
	}
	for _, name := range b.UnreadableSalts {
		fmt.Fprintf(env.stderr, "warning: %s is left out, because it has another passphrase or is damaged; no events are lost\n", name)
	}
}

// momentText returns a time with its age.
func momentText(t time.Time) string {
	return fmt.Sprintf("%s (%s ago)", t.Local().Format(time.DateTime+" MST"), display.Duration(max(time.Since(t), time.Second).Round(time.Second)))
}

func (c *restoreCommand) describeRestore(env *environment, r *restore.Result) {
	note := func(format string, args ...any) { fmt.Fprintf(env.stderr, "tallygate: "+format+"\n", args...) }
	if r.Catalog != nil && r.Catalog.View().Count(catalog.KindNode) > 1 {
		note("if only one member of your cluster was lost, don't start this restored node, which would be a second cluster. " +
			"The member only has to join again: start it with an empty data directory, --join and the cluster.key of a running member")
	}

	statistics := "statistics"
	if r.Merged {
		statistics = "statistics, merged with those of the data directory"
	}
	c.describeContents(env, &r.Contents, statistics)

	if r.SetAside != "" {
		note("the database in the data directory can't be read, and was moved to %s", r.SetAside)
	}
	for _, month := range slices.Sorted(maps.Keys(r.GivenUp)) {
		note("a month file for %s is missing, and this backup lacks at least %s of it. Reports may be too low until you restore a backup with that month",
			month, display.Plural(r.GivenUp[month], "event", "events"))
	}
	if r.DamagedFiles != "" {
		note("the files of damaged months may have events that the backup lacks, so they were moved to %s", r.DamagedFiles)
	}
	for _, line := range slices.Concat(r.Histories, r.Corrections) {
		note("%s", line)
	}
	if r.HasStore {
		note("%s", retentionAdvice(r))
	}
	if r.Catalog == nil {
		c.describeStatisticsAlone(env.stdout, r)
		return
	}

	for _, lost := range r.Lost {
		note("%s", lost)
	}
	switch {
	case !r.HasStore:
		note("this backup has no statistics. To keep an old analytics node's statistics, restore with --replace into its data directory instead. " +
			"To add an archive's statistics, restore the archive with --statistics-only")
	case !r.HasSalt:
		note("the backup has no salt for this month, so this month's visitors will be counted again. "+
			"To prevent that, copy salts from the old data directory to %s before you start the node", c.DataDir)
	}

	made := r.CatalogTime.Local().Format(time.DateTime + " MST")
	switch {
	case len(r.Decisions) > 0:
		note("changes after %s are undone, except these. To undo them too, as after a theft, restore again with --discard-decisions\n  %s",
			made, strings.Join(r.Decisions, "\n  "))
		if !r.KnowsLater {
			note("other decisions in the replaced catalog are undone: withdraw versions, revoke tokens and disable users again if you did so there")
		}
	case r.KnowsLater:
		note("changes after %s are undone", made)
	default:
		note("changes after %s are undone: withdraw versions, revoke tokens and disable users again if you did so since then", made)
	}
	switch {
	case r.Paused != "":
		note("the node is a paused copy, because %s: it sends no messages, and writes no archive and no export. "+
			"If it replaces the original, start it, and run `tallygate safeguards resume`", r.Paused)
	case !c.Resume:
		note("the node is not paused, because it was the only server: its messages, archive and export continue when you start it")
	}
	if r.ArchiveToMerge != "" {
		note("the archive may have later events. Add them before you start the node, or it reports archive-unmerged. "+
			"Put the bucket's keys in an AWS credentials file named credentials, and run:\n  %s",
			safeguard.MergeCommand(r.ArchiveToMerge, absolutePath(c.DataDir)))
	}
	fmt.Fprintf(env.stdout, "restored the backup; start the new cluster with: %s\n", c.startCommand(r))
}

func (c *restoreCommand) describeStatisticsAlone(w io.Writer, r *restore.Result) {
	if r.HasCatalog {
		fmt.Fprintf(w, "restored the statistics, and kept the catalog; start the node with: %s\n", c.startCommand(r))
		return
	}
	fmt.Fprintf(w, "restored only the statistics. Reports need the catalog that has their packages, so restore a backup file, too: tallygate restore FILE --data-dir %s\n", c.DataDir)
	if !c.Resume && !c.StatisticsOnly {
		fmt.Fprintln(w, "if you start the node without one, it is a paused copy until you run `tallygate safeguards resume`")
	}
}

// startCommand returns the command that starts the restored node.
func (c *restoreCommand) startCommand(r *restore.Result) string {
	return strings.TrimSpace("tallygate run --data-dir " + shell.Quote(c.DataDir) + " " + retentionFlag(r))
}

// retentionFlag returns the --retention that the restored directory remembers, or "" if it is unknown.
func retentionFlag(r *restore.Result) string {
	if r.Retention == nil {
		return ""
	}
	return "--retention " + retention.Flag(*r.Retention)
}

// retentionAdvice returns a note on how long the restored node keeps events. The flag in the printed start command isn't enough,
// because a node that runs as a service isn't started with that command.
func retentionAdvice(r *restore.Result) string {
	switch {
	case r.Retention == nil || (r.Statistics != nil && r.Statistics.Retention == nil):
		return "start the node with the --retention that it had, which this backup doesn't record; a shorter one deletes older events"
	case retention.IsLonger(retention.Default, *r.Retention):
		return "the node had " + retentionFlag(r) + ". Set that again, or it keeps events for 400 days"
	}
	return "the node remembers " + retentionFlag(r) + ". A shorter setting applies after --retention-delay"
}

// stepBars shows the progress of steps that follow each other.
type stepBars struct {
	env   *environment
	begun time.Time
	step  string
	bar   *progressbar.ProgressBar
}

func (s *stepBars) show(step string, done, total int64, inBytes bool) {
	if time.Since(s.begun) < barDelay {
		return
	}
	if step != s.step {
		s.clear()
		s.step, s.bar = step, newBar(s.env, total, step, inBytes)
	}
	_ = s.bar.Set64(done) // fails only if the terminal is gone
}

func (s *stepBars) clear() {
	if s.bar != nil {
		_ = s.bar.Clear()
	}
}

// absolutePath returns a path for a command that may be run in another directory.
func absolutePath(path string) string {
	full, _ := filepath.Abs(path) // empty after an error
	return cmp.Or(full, path)
}
