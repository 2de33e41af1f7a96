// Package backup writes the whole catalog of a cluster to one file, alone or with the statistics,
// and restores it as the initial state of a new cluster.
//
// # What is in a backup
//
// One version of the catalog, as every node has it: owners, users, packages, domains, pixels,
// collections, tokens (as hashes), the objects' part of the audit log, and secrets (registry
// credentials, TLS keys) in encrypted form. The data keys that decrypt the secrets are added
// under a passphrase (Argon2id, RFC 9106), because the cluster key that encrypts them in the
// catalog is lost with its cluster. Attachments, which are secrets that other parts of the node
// keep outside the catalog, are encrypted with the data keys. This part contains no events.
//
// # Without a passphrase
//
// A passphrase is required unless the caller opts out. Without one, the backup can't decrypt
// its secrets: a restore leaves them out and lists them, unless it gets the cluster key file of
// that time ([Backup.Unlock]). Changes to the file can't be detected either: anyone who can
// write to it could add an operator's token.
//
// In both cases, anyone with the file can read the rest of the catalog (names, users' e-mail
// addresses). Protect it like the data directory.
//
// # The file
//
//	magic      8 bytes, and one for the format
//	header     length (4 bytes, big endian), CBOR: [Header]
//	snapshot   the catalog's own snapshot, in pieces: length (4 bytes), bytes; a
//	           piece of length zero ends it
//	seal       length (4 bytes), and what the passphrase opens: the SHA-256 of all
//	           before, the data keys and the attachments; length zero without a passphrase
//	checksum   SHA-256 of all before
//
// It is written and read as a stream. No content is returned before the whole file was read and
// the checksum, the seal and the catalog's own digest were verified.
//
// A file with the statistics has format 2 or 3, and contains one of format 1; see [Full].
//
// # Restore
//
// [Backup.Restore] returns a view of the catalog that starts a new history
// ([catalog.View.Branch]). It has the same version, so that clients' cached objects stay valid,
// but a new digest. It leaves out the old cluster's own object, its nodes, sessions and sign-in
// links, and encrypts the data keys with the new cluster's key. It becomes the first snapshot
// of the new cluster's first node (consensus.Begin), before the node adds its own cluster
// object and node. This preserves the times and versions of objects, which replaying commands
// would reset.
package backup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
)

// Errors that callers can check for, in addition to keys.ErrPassphrase (a passphrase is
// missing, too short or wrong) and catalog.ErrSnapshotFormat (a newer version wrote the
// catalog).
var (
	// ErrDamaged is returned if the file is not a backup, is incomplete, or was changed.
	ErrDamaged = errors.New("backup is damaged")
	// ErrFormat is returned for a backup of a newer version.
	ErrFormat = errors.New("backup was made by a newer version")
	// ErrNoPassphrase is returned if there is no passphrase, and NoPassphrase is not set.
	ErrNoPassphrase = errors.New("a backup needs a passphrase")
	// ErrUnsealed is returned if there is a passphrase, but the backup has none.
	ErrUnsealed = errors.New("backup was made without a passphrase")
)

// Options configure how a backup is written.
type Options struct {
	// Passphrase encrypts the keys of the backup's secrets, and protects the backup against
	// changes. It has at least [keys.MinPassphrase] characters.
	Passphrase string

	// NoPassphrase allows a backup without a passphrase. The package's documentation describes the
	// consequences.
	NoPassphrase bool

	// Attachments are secrets outside the catalog that a restore needs, by name. They are
	// encrypted, and omitted without a passphrase.
	Attachments map[string][]byte

	Now   time.Time // time of the backup
	Build string    // version of Tallygate
}

// Write writes a backup of the view. sealer must belong to the same cluster. The view doesn't
// change, so writing blocks no one, and memory use doesn't grow with the catalog. Errors:
// [ErrNoPassphrase]; keys.ErrPassphrase if it is too short; keys.ErrNoKey and keys.ErrSealed if
// this node can't decrypt a data key, because secrets would be missing; and errors of w.
func Write(w io.Writer, view *catalog.View, sealer *keys.Sealer, opts Options) (Header, error) {
	digest := view.Digest()
	h := Header{
		ClusterID: sealer.ClusterID(),
		Version:   view.Version(),
		Digest:    digest[:],
		Created:   opts.Now.UTC().Round(0),
		Build:     opts.Build,
		Sealed:    opts.Passphrase != "",
	}
	if err := write(w, view, sealer, h, opts); err != nil {
		return Header{}, fmt.Errorf("write a backup: %w", err)
	}
	return h, nil
}

// CheckPassphrase returns the error that [Write] would return for these [Options].
func CheckPassphrase(passphrase string, noPassphrase bool) error {
	switch {
	case passphrase == "" && !noPassphrase:
		return fmt.Errorf("%w; without one, its secrets (registry passwords, TLS keys) can't be restored, and changes to the file can't be detected", ErrNoPassphrase)
	case passphrase != "" && noPassphrase:
		return errors.New("a passphrase can't be used with --no-passphrase")
	case passphrase != "":
		return keys.CheckPassphrase(passphrase)
	}
	return nil
}

func write(w io.Writer, view *catalog.View, sealer *keys.Sealer, h Header, opts Options) error {
	var dataKeys map[string][]byte
	if err := CheckPassphrase(opts.Passphrase, opts.NoPassphrase); err != nil {
		return err // before the catalog is written
	}
	if h.Sealed {
		var err error
		if dataKeys, err = sealer.DataKeys(view); err != nil {
			return err
		}
	}
	hash := sha256.New()
	out := io.MultiWriter(w, hash)
	if _, err := out.Write(append([]byte(magic), format)); err != nil {
		return err
	}
	head, err := encodeCBOR(h)
	if err != nil {
		return err
	}
	if err := writeBlock(out, head); err != nil {
		return err
	}
	if err := view.WriteSnapshot(blockWriter{out}); err != nil {
		return err
	}
	if err := writeBlock(out, nil); err != nil {
		return err
	}
	var sealed []byte
	if h.Sealed {
		plain, err := encodeCBOR(seal{Sum: hash.Sum(nil), DataKeys: dataKeys, Attachments: opts.Attachments})
		if err != nil {
			return err
		}
		if sealed, err = keys.SealForPassphrase(opts.Passphrase, h.purpose(), plain); err != nil {
			return err
		}
		if len(sealed) > maxSealBytes {
			return fmt.Errorf("too many data keys for a backup: %d", len(dataKeys))
		}
	}
	if err := writeBlock(out, sealed); err != nil {
		return err
	}
	_, err = w.Write(hash.Sum(nil))
	return err
}
