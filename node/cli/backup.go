package cli

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/datadir/disk"
)

// passphrase reads the passphrase of a backup from a file or the environment. A flag
// would show it to other users of the machine.
type passphrase struct {
	PassphraseFile string `name:"passphrase-file" env:"TALLYGATE_PASSPHRASE_FILE" help:"File with the backup's passphrase in its first line. Default: the value of $$TALLYGATE_PASSPHRASE." placeholder:"FILE"`
}

// read returns the passphrase, and also the passphrase as 0.3.0 and older read it. The two differ if the file was saved with a
// byte order mark or in UTF-16, or if the variable ends with a line break.
func (p *passphrase) read(inFile func([]byte) string) (secret, former string, err error) {
	if p.PassphraseFile == "" {
		former = os.Getenv("TALLYGATE_PASSPHRASE")
		return text.SecretVariable(former), former, nil
	}
	data, err := os.ReadFile(p.PassphraseFile)
	if err != nil {
		return "", "", err
	}

	line, _, _ := strings.Cut(string(data), "\n")
	return inFile(data), strings.TrimSuffix(line, "\r"), nil
}

// storedPassphrase is [config.Passphrase] for opening a backup. 0.9.0 also encrypted backups with the text of a file in UTF-16
// without a byte order mark.
func storedPassphrase(data []byte) string {
	if len(data) < 2 || (data[0] == 0) == (data[1] == 0) {
		return config.Passphrase(data)
	}

	mark := "\xFF\xFE"
	if data[0] == 0 {
		mark = "\xFE\xFF"
	}
	if marked := append([]byte(mark), data...); utf8.ValidString(text.Secret(marked)) {
		data = marked
	}
	return config.Passphrase(data)
}

// explainPassphrase adds the likely cause to an error about the passphrase of a backup that was read.
func explainPassphrase(err error, secret string) error {
	switch {
	case errors.Is(err, keys.ErrPassphrase) && config.StartsWithZeroByte(secret):
		return fmt.Errorf("%w; the passphrase %s", err, text.ZeroBytes)
	case errors.Is(err, keys.ErrPassphrase) && config.Quoted(secret):
		return fmt.Errorf("%w; the passphrase %s", err, config.QuotesKept)
	case errors.Is(err, keys.ErrPassphrase) && secret != "":
		return fmt.Errorf("%w; if the backup got its passphrase from docker --env-file, quotes around it there are part of it", err)
	}
	return errors.New(err.Error()) // as one message, although it may wrap several errors
}

type backupCommand struct {
	remote
	passphrase
	File              string `arg:"" help:"File to create, which must not exist, or - for standard output."`
	CatalogOnly       bool   `env:"-" help:"Leave out the statistics."`
	RequireStatistics bool   `env:"-" default:"true" negatable:"" help:"Fail if the statistics can't be copied, are incomplete, or lack events of the previous backup in the folder. What could be saved is then in FILE.incomplete."`
	CopiedElsewhere   bool   `env:"-" help:"Count the file as a backup although it is on the node's disk, because another program copies it off the server."`
	NoSalt            bool   `env:"-" help:"Leave out the key of this month's pseudonyms, so that the file can be kept for long. After a restore, this month's visitors are counted again."`
	NoPassphrase      bool   `env:"-" help:"Don't encrypt the backup. To restore its secrets, you need the current cluster.key."`
}

func (c *backupCommand) Run(ctx context.Context, env *environment) error {
	c.RequireStatistics = c.RequireStatistics && !c.CatalogOnly
	secret, _, err := c.read(config.Passphrase)
	if err != nil {
		return err
	}
	if config.StartsWithZeroByte(secret) {
		return usage("the passphrase %s", text.ZeroBytes)
	}
	if secret == "" && !c.NoPassphrase {
		return usage("a backup needs a passphrase to protect its secrets: set TALLYGATE_PASSPHRASE or --passphrase-file, or use --no-passphrase")
	}
	if config.Quoted(secret) && !c.NoPassphrase {
		fmt.Fprintln(env.stderr, "warning: the passphrase", config.QuotesKept)
	}

	var earlier *status.EarlierBackup
	if !c.CatalogOnly && c.File != "-" { // compare even with --no-require-statistics, because the next backup trusts this backup
		earlier = lastCompleteBackup(c.File, secret)
	}
	var notComparable error
	if c.RequireStatistics && c.File != "-" {
		notComparable = checkOldest(c.File, secret)
	}

	f, err := c.create(env)
	if err != nil {
		return err
	}
	size, copied, err := c.save(ctx, env, f, secret, earlier)
	if err != nil {
		return errors.Join(err, f.discard())
	}

	complete := isComplete(copied)
	c.confirm(ctx, env, complete)

	fmt.Fprintf(f.messages, "%s: %s\n", f.name, bytesText(size))
	describeBackup(f.messages, copied)
	if earlier != nil && !complete {
		fmt.Fprintln(f.messages, "the last complete backup is", earlier.Name)
	}
	if c.RequireStatistics && !complete {
		return incompleteBackup(copied)
	}
	return notComparable
}

// isComplete reports whether a backup has all statistics. The latest events of a node that is down don't count.
func isComplete(copied *status.CopyInfo) bool { return copied != nil && copied.Lacks == "" }

func incompleteBackup(copied *status.CopyInfo) error {
	if copied == nil {
		return errors.New("the backup failed, because the statistics can't be copied; keep your older backups, and fix the cause above. " +
			"To save only the catalog on purpose, add --catalog-only")
	}
	return errors.New("the backup failed, because its statistics are incomplete; keep your older backups, and run `tallygate health` for the remedy")
}

// confirm tells the node that the backup is saved, and on which disk. It warns if that disk also holds a node's data.
func (c *backupCommand) confirm(ctx context.Context, env *environment, withStatistics bool) {
	query := url.Values{}
	if c.File != "-" && !c.CopiedElsewhere {
		query.Set(wire.BackupDisk, disk.ID(c.File))
	}

	// Ignore errors, because the file is saved. Without the confirmation, the node goes on reporting that a backup is due.
	var receipt wire.BackupReceipt
	_ = c.ask(ctx, "POST", "/v1/cluster/backup/saved", query, wire.BackupSaved{Statistics: withStatistics}, &receipt)

	if receipt.SameDiskAs != "" {
		fmt.Fprintf(env.stderr, "warning: the file is on the same disk as the data of node %s, and would be lost with it. "+
			"Write it to another disk, or add --copied-elsewhere if you copy it off the server\n", receipt.SameDiskAs)
	}
}

// save writes a backup to f and gives the file its final name. copied is nil if the backup contains no statistics.
func (c *backupCommand) save(ctx context.Context, env *environment, f *outputFile, secret string, earlier *status.EarlierBackup) (size int64, copied *status.CopyInfo, err error) {
	request := wire.BackupRequest{
		Passphrase:   secret,
		NoPassphrase: c.NoPassphrase,
		Statistics:   !c.CatalogOnly,
		NoSalt:       c.NoSalt,
		Earlier:      earlier,
		Confirm:      true,
	}
	if !utf8.ValidString(secret) {
		request.RawPassphrase = []byte(secret)
	}

	answer, err := c.request(ctx, env, request)
	if err != nil {
		return 0, nil, err
	}
	defer answer.Body.Close()

	copied = statisticsOf(answer.Header)
	if copied != nil && answer.Header.Get("Warning") == "" { // an incomplete backup must not pass unnoticed if the header is missing
		warnOfLack(env.stderr, copied.Shortfall)
	}

	size, err = receiveBackup(env, f, answer)
	if err != nil {
		return 0, nil, fmt.Errorf("the backup failed: %w", err)
	}
	if c.RequireStatistics && !isComplete(copied) {
		return size, copied, c.keepIncomplete(f)
	}
	return size, copied, c.keep(f, c.File)
}

// partialSuffix is appended to a backup's file name until the backup is complete, so that a killed command leaves no file that
// looks like a finished backup.
const partialSuffix = ".partial"

func (c *backupCommand) create(env *environment) (*outputFile, error) {
	if c.File == "-" {
		return createOutput(env, c.File, os.O_EXCL)
	}
	if err := c.checkName(); err != nil {
		return nil, err
	}
	if err := os.Remove(c.File + partialSuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return createOutput(env, c.File+partialSuffix, os.O_EXCL)
}

func (c *backupCommand) checkName() error {
	if _, err := os.Lstat(c.File); err != nil {
		return nil // creating the file reports other causes
	}
	return fmt.Errorf("%s already exists, and backups are never overwritten; choose another name, such as tallygate-$(date -I).backup, or - for standard output", c.File)
}

// incompleteSuffix ends the name of a backup that has failed for its statistics, so that no script takes it for a good one.
const incompleteSuffix = ".incomplete"

// keepIncomplete keeps such a backup in place of the earlier ones of its series, which would otherwise fill the disk.
func (c *backupCommand) keepIncomplete(f *outputFile) error {
	name := c.File + incompleteSuffix
	if err := c.keep(f, name); err != nil || c.File == "-" {
		return err
	}

	for _, earlier := range seriesOf(name) {
		if earlier.Name() != filepath.Base(name) {
			_ = os.Remove(filepath.Join(filepath.Dir(name), earlier.Name())) // a failure must not discard the new file
		}
	}
	return nil
}

// keep closes a backup that was received whole, and gives it a name.
func (c *backupCommand) keep(f *outputFile, name string) error {
	if err := f.Close(); err != nil || c.File == "-" {
		return err
	}
	if err := c.checkName(); err != nil {
		return err
	}
	if err := os.Rename(f.name, name); err != nil {
		return err
	}

	f.name = name
	_ = durable.SyncDir(filepath.Dir(c.File)) // some network file systems can't sync a directory
	return nil
}

// request returns the response when the node begins to send the backup.
func (c *backupCommand) request(ctx context.Context, env *environment, r wire.BackupRequest) (*http.Response, error) {
	if r.Statistics && isTerminal(env.stderr) {
		defer afterAWhile(env, "waiting for an analytics node to copy the statistics; it makes one copy at a time")()
	}

	body, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return c.send(ctx, "POST", "/v1/cluster/backup", url.Values{"progress": {"true"}}, bytes.NewReader(body))
}

func receiveBackup(env *environment, to io.Writer, answer *http.Response) (size int64, err error) {
	body, bar := sending(env, answer.Body, -1, "writing")
	defer bar.Clear() //nolint:errcheck // fails only if the terminal is closed

	if size, err = io.Copy(to, body); err != nil {
		return 0, err
	}
	if failed := answer.Trailer.Get(wire.BackupFailed); failed != "" {
		why, _ := base64.StdEncoding.DecodeString(failed)
		return 0, errors.New(string(why))
	}
	return size, nil
}

// statisticsOf returns what a response says about the statistics of its backup, or nil if the backup contains no statistics.
func statisticsOf(header http.Header) *status.CopyInfo {
	var copied status.CopyInfo
	encoded, _ := base64.StdEncoding.DecodeString(header.Get(wire.BackupStatistics))
	if err := json.Unmarshal(encoded, &copied); err != nil {
		return nil
	}
	return &copied
}

// describeBackup describes the contents of a saved backup for the user.
func describeBackup(w io.Writer, copied *status.CopyInfo) {
	if copied == nil {
		fmt.Fprintln(w, "it has the catalog, and no statistics")
		return
	}

	summary := copied.Contents.Summary
	summary.Events = copied.Contents.Rows
	fmt.Fprintf(w, "copying the statistics took %s of temporary disk space on node %s\n", bytesText(copied.Bytes), copied.Node)
	fmt.Fprintln(w, "it has the catalog and the statistics:", statisticsText(summary))
}

func warnOfLack(w io.Writer, s status.Shortfall) {
	for _, warning := range s.Warnings() {
		fmt.Fprintln(w, "warning:", warning)
	}
}

// statisticsText describes a store, such as "9 downloads and 12 events from 2026-01-05 to 2026-12-26".
func statisticsText(s status.Summary) string {
	events := display.Plural(s.Events, "event", "events")
	if s.First.IsZero() {
		return events
	}

	described := fmt.Sprintf("%s and %s from %s to %s", display.Plural(s.Downloads, "download", "downloads"), events,
		s.First.Format(time.DateOnly), s.Last.Format(time.DateOnly))
	if s.ExpiredDays > 0 {
		described += ", with the totals of " + display.Plural(s.ExpiredDays, "expired day", "expired days")
	}
	return described
}
