package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog/slicesx"
	"github.com/tallygate/tallygate/cluster/catalog/text"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/node/admin"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/datadir"
)

type membersCommand struct {
	remote
	output
}

func (c *membersCommand) Run(ctx context.Context, env *environment) error {
	var s admin.ClusterStatus
	if err := c.ask(ctx, "GET", "/v1/cluster", nil, nil, &s); err != nil {
		return err
	}
	err := list(c.output, env.stdout, s.Members, "NAME,REGION,ROLE,STATE,VERSION,CATALOG,LAG,ROUND TRIP,UNSHIPPED,CERTIFICATE,CLOCK,SEEN BY,EVENTS", func(m cluster.Member) []any {
		name := m.Name
		if m.Self {
			name += "*"
		}
		state := string(m.State)
		trip, unshipped, certificate, clock := "-", "-", "-", "-"
		if m.RoundTrip > 0 {
			trip = fmt.Sprintf("%.1f ms", m.RoundTrip)
		}
		if r := m.Report; r != nil {
			if m.State == cluster.StateAlive && !r.Vitals.Ready {
				state = "not ready" // `tallygate status` on that node shows why
			}
			unshipped = fmt.Sprint(r.Vitals.Unshipped)
			certificate = fmt.Sprintf("%.0f days", time.Until(r.CertificateExpires).Hours()/24)
			clock = fmt.Sprintf("%+.0f ms", r.ClockOffset)
		}
		return []any{name, m.Region, m.Role, state, m.Version, m.CatalogVersion, m.CatalogLag, trip, unshipped, certificate, clock, m.ObservedBy, cmp.Or(string(m.Events), "-")}
	})
	if err != nil || c.Output != "table" || s.Problem == "" {
		return err
	}
	_, err = fmt.Fprintln(env.stderr, "tallygate: "+s.Problem)
	return err
}

type drainCommand struct {
	remote
	Off bool `env:"-" help:"Undo it: accept new clients again."`
}

func (c *drainCommand) Run(ctx context.Context, env *environment) error {
	if err := c.ask(ctx, "POST", "/v1/cluster/drain", nil, map[string]bool{"off": c.Off}, &struct{}{}); err != nil {
		return err
	}
	message := "node drained: it reports that it is not ready and closes connections after each response, but keeps serving"
	if c.Off {
		message = "the node accepts new clients again"
	}
	_, err := fmt.Fprintln(env.stdout, message)
	return err
}

type leaveCommand struct {
	remote
	Force bool `env:"-" help:"Leave even if some events are stored only on this node. They remain in its data directory."`
}

func (c *leaveCommand) Run(ctx context.Context, env *environment) error {
	stop := afterAWhile(env, "waiting until another node has stored this node's events; `tallygate status` shows how many are left")
	defer stop()
	var gone struct{ Lost string }
	if err := c.ask(ctx, "POST", "/v1/cluster/leave", nil, map[string]bool{"force": c.Force}, &gone); err != nil {
		return err
	}
	warnLost(env, gone.Lost)
	_, err := fmt.Fprintln(env.stdout, "the node has left the cluster and is stopping")
	return err
}

// warnLost warns about events that were stored only on a node that has left. It does
// nothing if lost is empty.
func warnLost(env *environment, lost string) {
	if lost != "" {
		fmt.Fprintf(env.stderr, "tallygate: the cluster has lost events: %s. Keep the data directory of the node that left if you need them\n", lost)
	}
}

type removeCommand struct {
	remote
	Node  string `arg:"" help:"Name or ID of the node."`
	Force bool   `env:"-" help:"Remove the node even if some events are stored only there. They remain in its data directory."`
}

func (c *removeCommand) Run(ctx context.Context, env *environment) error {
	var gone struct{ ID, Name, Lost string }
	if err := c.ask(ctx, "POST", "/v1/cluster/remove", nil, map[string]any{"node": c.Node, "force": c.Force}, &gone); err != nil {
		return err
	}
	warnLost(env, gone.Lost)
	_, err := fmt.Fprintf(env.stdout, "permanently removed node %s (%s). It still has the cluster key; if the machine was stolen, run `tallygate key rotate`\n", gone.Name, gone.ID)
	return err
}

type keyShowCommand struct {
	DataDir string `name:"data-dir" default:"${data}" help:"Data directory of the node." placeholder:"DIR"`
}

func (c *keyShowCommand) Run(env *environment) error {
	key, err := os.ReadFile(filepath.Join(c.DataDir, "cluster.key"))
	if err != nil {
		return fmt.Errorf("read the cluster key: %w; select the data directory of a node with --data-dir", err)
	}
	_, err = env.stdout.Write(key)
	return err
}

type keyRotateCommand struct {
	remote
	Force bool `env:"-" help:"Rotate the key even if members are down. They need a copy of the new cluster.key to return."`
}

func (c *keyRotateCommand) Run(ctx context.Context, env *environment) error {
	var done struct {
		KeyGeneration int `json:"key_generation"`
	}
	if err := c.ask(ctx, "POST", "/v1/cluster/key/rotate", nil, map[string]bool{"force": c.Force}, &done); err != nil {
		return err
	}
	_, err := fmt.Fprintf(env.stdout, "the cluster key is now generation %d; new nodes need the current cluster.key of a member\n", done.KeyGeneration)
	return err
}

// passphrase reads the passphrase of a backup from a file or the environment. A flag
// would show it to other users of the machine.
type passphrase struct {
	PassphraseFile string `name:"passphrase-file" env:"TALLYGATE_PASSPHRASE_FILE" help:"File with the backup's passphrase in its first line. Default: the value of $$TALLYGATE_PASSPHRASE." placeholder:"FILE"`
}

// read returns the passphrase, and the one that earlier releases read. They differ if it was saved with a
// byte order mark or in UTF-16, or if a variable ends with a line break.
func (p *passphrase) read() (secret, former string, err error) {
	if p.PassphraseFile == "" {
		former = os.Getenv("TALLYGATE_PASSPHRASE")
		return text.SecretVariable(former), former, nil
	}
	data, err := os.ReadFile(p.PassphraseFile)
	return firstLine(text.Secret(data)), firstLine(string(data)), err
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return strings.TrimSuffix(line, "\r")
}

type backupCommand struct {
	remote
	passphrase
	File         string `arg:"" help:"File to create, which must not exist, or - for standard output."`
	NoPassphrase bool   `env:"-" help:"Create a backup without a passphrase. To restore its secrets, you need the current cluster.key."`
}

func (c *backupCommand) Run(ctx context.Context, env *environment) (err error) {
	secret, _, err := c.read()
	if err != nil {
		return err
	}
	if secret == "" && !c.NoPassphrase {
		return usage("a backup needs a passphrase to protect its secrets: set TALLYGATE_PASSPHRASE or --passphrase-file, or use --no-passphrase")
	}
	if config.Quoted(secret) && !c.NoPassphrase {
		fmt.Fprintln(env.stderr, "warning: the passphrase", config.QuotesKept)
	}
	f, err := createOutput(env, c.File, os.O_EXCL)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s already exists, and backups are never overwritten; choose another name, such as catalog-$(date -I).backup", c.File)
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.discard())
		}
	}()
	body, err := json.Marshal(map[string]any{"passphrase": secret, "no_passphrase": c.NoPassphrase})
	if err != nil {
		return err
	}
	answer, err := c.send(ctx, "POST", "/v1/cluster/backup", nil, bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	n, err := io.Copy(f, answer.Body)
	if err != nil {
		return fmt.Errorf("the backup failed: %w", err)
	}
	if failed := answer.Trailer.Get(admin.BackupFailed); failed != "" {
		why, _ := base64.StdEncoding.DecodeString(failed)
		return fmt.Errorf("the backup failed: %s", why)
	}
	if err := f.Close(); err != nil {
		return err
	}
	_, err = fmt.Fprintf(f.messages, "%s: %s\n", f.name, bytesText(n))
	return err
}

type restoreCommand struct {
	passphrase
	DataDir    string `name:"data-dir" default:"${data}" help:"Data directory for the first node of the new cluster." placeholder:"DIR"`
	Replace    bool   `env:"-" help:"Keep the events in the data directory and replace its catalog. The old catalog and keys are moved to replaced-TIME there."`
	OldKeyFile string `name:"old-key-file" env:"-" help:"cluster.key of the original cluster, for a backup without a passphrase." placeholder:"FILE"`
	File       string `arg:"" help:"Backup file, or - for standard input."`
}

func (c *restoreCommand) Run(env *environment) error {
	secret, former, err := c.read()
	if err != nil {
		return err
	}
	data, err := readInput(c.File, env.stdin)
	if err != nil {
		return err
	}
	o := cluster.RestoreOptions{Backup: bytes.NewReader(data), Passphrase: secret, OldKeyFile: c.OldKeyFile, Replace: c.Replace}
	made, hasSalt, err := datadir.Restore(c.DataDir, o)
	if errors.Is(err, keys.ErrPassphrase) && former != secret {
		o.Backup, o.Passphrase = bytes.NewReader(data), former
		made, hasSalt, err = datadir.Restore(c.DataDir, o)
	}
	switch {
	case errors.Is(err, keys.ErrPassphrase) && config.Quoted(secret):
		return fmt.Errorf("%w; the passphrase %s", err, config.QuotesKept)
	case errors.Is(err, keys.ErrPassphrase) && secret != "":
		return fmt.Errorf("%w; if the backup got its passphrase from docker --env-file, quotes around it there are part of it", err)
	case err != nil:
		return err
	}
	for _, lost := range made.Lost {
		fmt.Fprintln(env.stderr, "tallygate:", lost)
	}
	if _, err := os.Stat(filepath.Join(c.DataDir, "analytics")); errors.Is(err, os.ErrNotExist) {
		fmt.Fprintf(env.stderr, "tallygate: backups don't contain events. To keep those of an old analytics node, restore with --replace into its data directory instead\n")
	} else if !hasSalt {
		fmt.Fprintf(env.stderr, "tallygate: the backup has no salt for this month, so this month's visitors will be counted again. To prevent that, copy salts from the old data directory to %s before you start the node\n", c.DataDir)
	}
	fmt.Fprintln(env.stderr, "tallygate: if the original cluster still runs, start this one without --acme-directory, or it takes over the account at the certificate issuer")
	_, err = fmt.Fprintf(env.stdout, "restored the catalog of %s (version %d); start the new cluster with: tallygate run --data-dir %s\n",
		made.Created.Local().Format(time.DateTime), made.Version, c.DataDir)
	return err
}

type recoverCommand struct {
	DataDir string   `name:"data-dir" default:"${data}" help:"Data directory of the stopped voter to recover from." placeholder:"DIR"`
	Lost    []string `env:"-" help:"Names or IDs of all other voters. They must be permanently lost, or start again with an empty data directory." placeholder:"NODE"`
	Join    []string `help:"Addresses where lost voters may still run, besides their last known ones: HOST or HOST:PORT. Recovery is refused if one responds." placeholder:"SEED"`
}

func (c *recoverCommand) Run(env *environment) error {
	s, err := datadir.Recover(c.DataDir, c.Lost, c.Join)
	if s != nil {
		fmt.Fprintf(env.stderr, "the log ends at index %d, term %d; voters: %s\n", s.LastIndex, s.LastTerm, slicesx.Join(s.Voters, ", ", s.NodeName))
	}
	if err != nil {
		return err
	}
	if !datadir.HasAllEvents(c.DataDir) {
		fmt.Fprintln(env.stderr, "tallygate: this node doesn't have all events; keep the data directories of the lost nodes, because the analytics folder of one may be the last complete copy")
	}
	_, err = fmt.Fprintf(env.stdout, "this node is now a cluster of its own. No lost voter responded, but one could run at an address that this node doesn't know. Make sure that all are stopped, then start this node with: tallygate run --data-dir %s\n",
		c.DataDir)
	return err
}
