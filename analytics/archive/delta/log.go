package delta

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"
)

// LogDir is the folder of the log.
const LogDir = "_delta_log/"

const (
	noVersion = -1

	// checkpointEvery is the number of commits between checkpoints. A checkpoint contains the whole state, so readers can skip
	// the commits before it.
	checkpointEvery = 10
	// logRetention is how long commits stay after a checkpoint has replaced them.
	logRetention = 24 * time.Hour
)

func commitName(version int64) string { return fmt.Sprintf("%s%020d.json", LogDir, version) }

func checkpointName(version int64) string {
	return fmt.Sprintf("%s%020d.checkpoint.parquet", LogDir, version)
}

var logFile = regexp.MustCompile(`^` + LogDir + `(\d{20})\.(json|checkpoint\.parquet)$`)

// listing holds the modification times of the log's files, by version.
type listing struct{ commits, checkpoints map[int64]time.Time }

func listLog(ctx context.Context, folder Folder) (listing, error) {
	l := listing{commits: map[int64]time.Time{}, checkpoints: map[int64]time.Time{}}
	files, err := folder.List(ctx, LogDir)
	if err != nil {
		return l, fmt.Errorf("list %s: %w", LogDir, err)
	}

	for name, written := range files {
		match := logFile.FindStringSubmatch(name)
		if match == nil {
			continue
		}

		version, _ := strconv.ParseInt(match[1], 10, 64) // an overflow yields the highest possible version, which replay rejects
		if match[2] == "json" {
			l.commits[version] = written
		} else {
			l.checkpoints[version] = written
		}
	}
	return l, nil
}

func (l listing) latest() int64 { return max(highest(l.commits), highest(l.checkpoints)) }

func highest(versions map[int64]time.Time) int64 {
	return slices.Max(slices.AppendSeq([]int64{noVersion}, maps.Keys(versions)))
}

// replay reads the last checkpoint and the commits after it.
func (t *Table) replay(ctx context.Context) (*snapshot, error) {
	s := &snapshot{version: highest(t.log.checkpoints), files: map[string]*add{}, removed: map[string]*remove{}}
	if s.version != noVersion {
		if err := t.replayFile(ctx, s, checkpointName(s.version), t.checkpointLines); err != nil {
			return nil, err
		}
	}

	for s.version < t.log.latest() {
		s.version++
		if _, exists := t.log.commits[s.version]; !exists {
			return nil, fmt.Errorf("%w: %s is missing", ErrLog, commitName(s.version))
		}
		if err := t.replayFile(ctx, s, commitName(s.version), nil); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// replayFile applies the actions in a log file to s. toLines converts the file to JSON lines, and is nil if the
// file is in that format already.
func (t *Table) replayFile(ctx context.Context, s *snapshot, name string, toLines func(context.Context, []byte) ([]byte, error)) error {
	content, err := t.Folder.Read(ctx, name)
	if err == nil && toLines != nil {
		content, err = toLines(ctx, content)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}

	var actions []action
	for line := range bytes.Lines(bytes.TrimSpace(content)) {
		var a action
		if err := json.Unmarshal(line, &a); err != nil {
			return fmt.Errorf("%w: %s is damaged: %w", ErrLog, name, err)
		}
		actions = append(actions, a)
	}
	if len(actions) == 0 {
		return fmt.Errorf("%w: %s is empty", ErrLog, name)
	}

	s.apply(actions)
	return nil
}

func (t *Table) checkpointLines(ctx context.Context, parquet []byte) ([]byte, error) {
	if !bytes.HasSuffix(parquet, []byte("PAR1")) {
		return nil, fmt.Errorf("%w: it is cut off", ErrLog)
	}
	return convert(ctx, t.Scratch, parquet, "COPY (FROM read_parquet($in)) TO $out (FORMAT json)")
}

// checkpoint writes the whole state as one file, if a checkpoint is due.
func (t *Table) checkpoint(ctx context.Context) error {
	s := t.state
	if s.version < max(highest(t.log.checkpoints), 0)+checkpointEvery {
		return nil
	}

	actions := []action{{Protocol: s.protocol}, {Metadata: s.metadata}}
	for _, path := range slices.Sorted(maps.Keys(s.files)) {
		actions = append(actions, action{Add: s.files[path]})
	}
	for _, path := range slices.Sorted(maps.Keys(s.removed)) {
		actions = append(actions, action{Remove: s.removed[path]})
	}

	columns := append(slices.Clone(checkpointColumns), s.protocol.checkpointColumn())
	content, err := Parquet(ctx, t.Scratch, columns, actions)
	if err == nil {
		err = t.Folder.Replace(ctx, checkpointName(s.version), content)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", checkpointName(s.version), err)
	}

	last := jsonText(map[string]int64{"version": s.version, "size": int64(len(actions))})
	if err := t.Folder.Replace(ctx, lastCheckpoint, []byte(last)); err != nil {
		return fmt.Errorf("write %s: %w", lastCheckpoint, err)
	}
	return nil
}

// lastCheckpoint names the checkpoint from which readers begin.
const lastCheckpoint = LogDir + "_last_checkpoint"

// removeOldLog finds the newest checkpoint that is older than logRetention, and deletes the commits and
// checkpoints before it, oldest first.
func (t *Table) removeOldLog(ctx context.Context, now time.Time) error {
	keep := int64(noVersion)
	for version, written := range t.log.checkpoints {
		if now.Sub(written) >= logRetention {
			keep = max(keep, version)
		}
	}

	var names []string
	for version := range t.log.commits {
		if version < keep {
			names = append(names, commitName(version))
		}
	}
	for version := range t.log.checkpoints {
		if version < keep {
			names = append(names, checkpointName(version))
		}
	}
	if len(names) == 0 {
		return nil
	}

	// Trino finds checkpoints only through lastCheckpoint. That file is outdated if a writer was killed right after a
	// checkpoint, and Trino then still needs the old log.
	var last struct{ Version int64 }
	text, err := t.Folder.Read(ctx, lastCheckpoint)
	if err != nil || json.Unmarshal(text, &last) != nil || last.Version < keep {
		return nil // the next checkpoint updates lastCheckpoint
	}

	var errs []error
	for _, name := range slices.Sorted(slices.Values(names)) {
		errs = append(errs, t.Folder.Remove(ctx, name))
	}
	return errors.Join(errs...)
}

func jsonLines[T any](rows []T) []byte {
	var lines bytes.Buffer
	for _, row := range rows {
		lines.WriteString(jsonText(row) + "\n")
	}
	return lines.Bytes()
}
