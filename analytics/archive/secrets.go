package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/tallygate/tallygate/cluster/keys"
)

// Catalog is the configuration of the cluster.
type Catalog interface {
	State(ctx context.Context) (CatalogState, error)
	// Backup writes the catalog as an encrypted backup, without salts.
	Backup(ctx context.Context, w io.Writer, passphrase string) error
}

// CatalogState identifies a catalog.
type CatalogState struct {
	Cluster string // the cluster's ID
	Version uint64
	Digest  string // changes with the catalog
}

// The file names of catalogs and salts contain the cluster's ID, because a restore creates a new cluster, whose catalog may be
// older and whose salts may differ. Each salt is a separate file, which is deleted when its month ends.
const (
	catalogPrefix = restoreDir + "catalog-"
	catalogSuffix = ".backup"
	saltPrefix    = restoreDir + "salt-"
)

func catalogName(cluster string) string { return catalogPrefix + cluster + catalogSuffix }

func saltName(month, cluster string) string { return saltPrefix + month + "." + cluster }

// parseSaltName is the reverse of saltName.
func parseSaltName(name string) (month, cluster string, ok bool) {
	rest, isSalt := strings.CutPrefix(name, saltPrefix)
	month, cluster, ok = strings.Cut(rest, ".")
	return month, cluster, isSalt && ok
}

// copySecrets brings the catalog and the salts up to date. They are written again after each start, because the
// passphrase may have changed.
func (r *round) copySecrets(ctx context.Context) error {
	// Delete expired salts even without a passphrase, because the node may have had a passphrase before.
	errs := []error{r.removeExpiredSalts(ctx)}
	if r.opts.Passphrase == "" {
		return errors.Join(errs...)
	}

	state, err := r.opts.Catalog.State(ctx)
	if err != nil {
		return errors.Join(append(errs, fmt.Errorf("copy the catalog: %w", err))...)
	}
	errs = append(errs, r.copyCatalog(ctx, state))
	for month, salt := range r.opts.Salts() {
		errs = append(errs, r.copySalt(ctx, saltName(month, state.Cluster), salt))
	}
	return errors.Join(errs...)
}

// removeExpiredSalts deletes the salts of the months that have ended.
func (r *round) removeExpiredSalts(ctx context.Context) error {
	salts := r.opts.Salts()
	var expired []string
	for name := range r.present {
		if month, _, ok := parseSaltName(name); ok && salts[month] == nil {
			expired = append(expired, name)
		}
	}
	return r.remove(ctx, expired)
}

// hasSecret reports whether the named file exists, and this Archive last wrote it from content with the given digest.
func (r *round) hasSecret(name, digest string) bool {
	_, exists := r.present[name]
	return exists && r.secrets[name] == digest
}

func (r *round) copyCatalog(ctx context.Context, state CatalogState) error {
	name := catalogName(state.Cluster)
	if !r.hasSecret(name, state.Digest) {
		if err := r.keepNewerCatalog(ctx, name, state); err != nil {
			return err
		}

		write := func(f *os.File) (int64, error) { return 1, r.opts.Catalog.Backup(ctx, f, r.opts.Passphrase) }
		if _, _, err := put(ctx, r.opts.Destination.Replace, r.opts.Store.ExportDir(), name, write); err != nil {
			return fileError("copy the catalog to", name, err)
		}
		r.secrets[name] = state.Digest
	}

	r.list.Catalog, r.list.CatalogTime = name, r.began.UTC()
	r.list.CatalogVersion, r.list.CatalogDigest = state.Version, state.Digest
	return nil
}

func (r *round) copySalt(ctx context.Context, name string, salt []byte) error {
	digest := fmt.Sprintf("%x", sha256.Sum256(salt))
	if r.hasSecret(name, digest) {
		return nil
	}

	sealed, err := keys.SealForPassphrase(r.opts.Passphrase, name, salt)
	if err != nil {
		return fileError("encrypt", name, err)
	}
	if err := replaceBytes(ctx, r.opts.Destination, name, sealed); err != nil {
		return err
	}
	r.secrets[name] = digest
	return nil
}
