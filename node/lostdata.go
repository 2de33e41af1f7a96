package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/datadir"
)

// occupantTimeout is how long an archive that doesn't respond delays the creation of a cluster.
const occupantTimeout = 10 * time.Second

// checkLostData returns an error if the node would create a cluster although another node has claimed its archive. That happens
// to a container that has lost its volume. The empty node would report ready, and respond with 404 to all published URLs.
//
// It must run before the node writes to its data directory, so that the next start and a restore find the directory empty.
func (n *process) checkLostData(ctx context.Context) error {
	s := n.settings
	if s.ArchiveURL == "" || s.Manifest != "" || hasRestoredStatistics(s.DataDir) {
		return nil
	}
	if !cluster.WouldCreate(cluster.Options{Dir: s.DataDir, KeyFile: s.Cluster.KeyFile, Join: s.Cluster.Join}) {
		return nil
	}

	limited, cancel := context.WithTimeoutCause(ctx, occupantTimeout, fmt.Errorf("no response within %s", occupantTimeout))
	defer cancel()
	occupant, err := archive.FindOccupant(limited, s.ArchiveURL, s.ArchiveCredentials)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		n.logger.Warn("cannot check whether the archive belongs to another node; creating a new cluster. "+
			"If this node has lost its data, stop it and restore the archive with --replace", "err", err)
		return nil
	case occupant == nil:
		return nil
	}

	// The claim may be this node's own: its first start may have claimed the archive and then failed.
	if datadir.HasNodeID(s.DataDir) {
		id, err := datadir.NodeID(s.DataDir)
		if err != nil || id == occupant.Node {
			return err
		}
	}
	return lostDataError(s, occupant)
}

// hasRestoredStatistics reports whether a restore has prepared a data directory to continue an archive.
func hasRestoredStatistics(dir string) bool {
	succession, _ := archive.ReadSuccession(filepath.Join(dir, "analytics")) // the next restore replaces a damaged file
	return !succession.IsEmpty()
}

// lostDataError returns the refusal, with a line for each remedy.
func lostDataError(s *config.Settings, occupant *archive.Occupant) error {
	return errors.New(strings.Join([]string{
		fmt.Sprintf("refusing to create an empty cluster: %s has no catalog, but another node has written the archive %s", absolute(s.DataDir), s.ArchiveURL),
		"If the data still exists, mount its volume or correct --data-dir.",
		"If other members still run, start with --join, their cluster.key and an empty place for --archive-url.",
		restoreAdvice(s, occupant),
		"To begin anew, set --archive-url to an empty directory or prefix. The old archive stays as it is.",
	}, "\n"))
}

// restoreAdvice returns the commands that restore a node from its archive, and explains how to recover what the archive lacks.
func restoreAdvice(s *config.Settings, occupant *archive.Occupant) string {
	target := pathFlag("--data-dir", s.DataDir)
	fromArchive := "\n  tallygate restore " + shell.Quote(s.ArchiveURL) + target + pathFlag("--archive-credentials", s.ArchiveCredentials)

	var replace string
	if cluster.CheckRestore(s.DataDir, false) != nil { // a failed first start has left keys
		replace = " --replace"
	}
	const unknownPassphrase = " --passphrase-file PASSPHRASE_FILE"
	fromFile := "\n  tallygate restore BACKUP_FILE" + target + unknownPassphrase + replace

	if errors.Is(occupant.ListErr, archive.ErrDamaged) {
		return fmt.Sprintf("If the data is lost, you need a backup file, because %v. Restore the file, and start again:%s", occupant.ListErr, fromFile)
	}
	if occupant.ListErr == nil && !occupant.HasCatalog {
		// Restore the backup file first, because it contains the catalog, and a supervisor may start the node between the two
		// commands.
		return "The archive has statistics, but no catalog. If the data is lost, restore a backup file and the archive, and start again:" +
			fromFile + fromArchive +
			"\nWithout a backup file, run only the second command, start again, and create your packages. Their reports won't show earlier downloads."
	}

	passphrase := cmp.Or(pathFlag("--passphrase-file", s.ArchivePassphraseFile), unknownPassphrase)
	advice := "If the data is lost, restore it, and start again:" + fromArchive + passphrase + replace
	if occupant.ListErr != nil {
		advice += fmt.Sprintf("\nThis node couldn't check what the archive contains: %v.", occupant.ListErr)
	}
	return advice
}

// pathFlag returns a flag to append to a command, or "" without a path.
func pathFlag(flag, path string) string {
	if path == "" {
		return ""
	}
	return " " + flag + " " + shell.Quote(absolute(path))
}

// absolute returns path as an absolute path, or unchanged if the working directory is unknown.
func absolute(path string) string {
	full, _ := filepath.Abs(path) // empty after an error
	return cmp.Or(full, path)
}
