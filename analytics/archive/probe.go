package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/keys"
)

// ErrExportPlace is returned for a prefix that the daily export uses.
var ErrExportPlace = errors.New("the daily export (--export-to) writes to this place, so each event would be there twice; choose another prefix")

var (
	errKeepsLonger = errors.New("this archive keeps events longer than the node; " +
		"choose an empty prefix, or continue it with --archive-url on the node that wrote it or was restored from it")
	errOtherPassphrase = errors.New("the passphrase doesn't open the catalog in this archive, so it may have been changed after your backup was made; " +
		"save the archive with its current passphrase, or choose an empty prefix")
	errOtherBytes = errors.New("the bucket didn't return the test file as it was written; check that the URL leads to the service's S3 API, without a cache")
)

const (
	// probeDir is the folder for the test file of a [Probe].
	probeDir = "_test/"
	// cleanupTimeout limits the removal of the test file, which is tried even after the caller has given up.
	cleanupTimeout = 10 * time.Second
)

// Probe checks that the node can write an archive with the options o. It refuses an archive that keeps events longer than the
// node. It writes, reads, lists and deletes a test file, but doesn't claim the prefix. Errors include *[ClaimError],
// [ErrExportPlace] and [ErrPublic].
func Probe(ctx context.Context, o Options) error {
	if err := probeContents(ctx, o); err != nil {
		return err
	}
	return probeFile(ctx, o.Destination)
}

// probeContents returns an error if the files at the prefix keep the node from using it.
func probeContents(ctx context.Context, o Options) error {
	files, err := o.Destination.List(ctx, "owner=")
	if err != nil {
		return fmt.Errorf("list the bucket: %w", err)
	}
	for name := range files {
		if strings.Contains(name, "/date=") {
			return ErrExportPlace
		}
	}

	list, err := readList(ctx, o.Destination)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errListDamaged) {
		list, err = new(fileList), nil
	}
	if err != nil {
		return err
	}

	// Check the retention before the claim. A claim error advises a restore, after which the node would hold its rows for an
	// archive that probeRetention refuses.
	if err := probeRetention(ctx, o, list); err != nil {
		return err
	}
	if err := probeClaim(ctx, o); err != nil {
		return err
	}
	return probePassphrase(ctx, o, list)
}

// probeClaim returns an error unless the prefix is unclaimed, belongs to this node, or belongs to a node whose
// backup was restored here.
func probeClaim(ctx context.Context, o Options) error {
	// Read the succession before the claim, because a concurrent takeover changes the claim first and ends the succession afterwards.
	succession, err := ReadSuccession(o.Dir)
	if err != nil {
		return err
	}

	c, err := readClaim(ctx, o.Destination)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case succession.inherits(c):
		return nil
	}
	return c.check(o.Node)
}

// probePassphrase refuses to take over another cluster's archive if the passphrase doesn't open the catalog there. Restoring an
// old backup brings back an old passphrase, which may have leaked or been forgotten.
func probePassphrase(ctx context.Context, o Options, list *fileList) error {
	if list.Catalog == "" {
		return nil
	}
	own, err := o.Catalog.State(ctx)
	if err != nil || list.Catalog == catalogName(own.Cluster) {
		return err
	}

	var content bytes.Buffer
	err = o.Destination.Get(ctx, list.Catalog, &content)
	if err == nil {
		_, err = backup.Read(&content, o.Passphrase)
	}

	switch {
	case errors.Is(err, keys.ErrPassphrase):
		return errOtherPassphrase
	case err == nil, errors.Is(err, fs.ErrNotExist), errors.Is(err, backup.ErrDamaged): // no intact catalog to check the passphrase with
		return nil
	}
	return fileError("read", list.Catalog, err)
}

// probeRetention refuses an archive that contains sealed months, or whose retention is longer than the node's.
func probeRetention(ctx context.Context, o Options, list *fileList) error {
	var latest seals
	err := readPacked(ctx, o.Destination, sealsFile, &latest)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, errDamagedFile) {
		return err
	}

	if list.Seals.Version > latest.Version {
		latest = list.Seals
	}

	if len(latest.Months) > 0 || KeepsLonger(o.Retention.Planned(), latest.Retention) {
		return errKeepsLonger
	}
	return nil
}

// probeFile writes a file, reads it back, and deletes it.
func probeFile(ctx context.Context, to Destination) error {
	content := rand.Text()
	name := probeDir + content
	switch err := to.Add(ctx, name, strings.NewReader(content), int64(len(content))); {
	case errors.Is(err, ErrPublic):
		return err
	case err != nil:
		return fmt.Errorf("write a test file: %w", err)
	}

	readErr := readProbe(ctx, to, name, content)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	if err := to.Remove(ctx, name); err != nil {
		return errors.Join(readErr, fmt.Errorf("delete the test file %s: %w", name, err))
	}
	return readErr
}

// readProbe checks that the test file appears in a listing, and reads back with the expected content.
func readProbe(ctx context.Context, from Destination, name, content string) error {
	got, err := from.Read(ctx, name)
	if err != nil {
		return fmt.Errorf("read the test file: %w", err)
	}
	files, err := from.List(ctx, probeDir)
	if err != nil {
		return fmt.Errorf("list the test file: %w", err)
	}

	if _, listed := files[name]; !listed || string(got) != content {
		return errOtherBytes
	}
	return nil
}
