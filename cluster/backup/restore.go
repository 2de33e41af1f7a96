package backup

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
)

// Backup is a complete and verified backup.
type Backup struct {
	Header
	view *catalog.View

	// dataKeys decrypt the secrets, by ID. They are nil without a passphrase, until Unlock.
	dataKeys map[string][]byte

	// Attachments are the secrets from outside the catalog, by name, or nil; see [Options.Attachments].
	Attachments map[string][]byte
}

// Is reports whether a file is a backup, by its first bytes.
func Is(data []byte) bool { return bytes.HasPrefix(data, []byte(magic)) }

// View returns the catalog in the backup.
func (b *Backup) View() *catalog.View { return b.view }

// Read reads a whole backup. It allocates memory only as data arrives, because a damaged length may be far too large. passphrase
// is empty for a backup without one. Errors: [ErrDamaged], [ErrFormat], catalog.ErrSnapshotFormat; keys.ErrPassphrase for a wrong
// or missing passphrase; [ErrUnsealed] if a passphrase is given for an unprotected backup, because somebody may have swapped a
// protected backup for this file; and errors of r.
func Read(r io.Reader, passphrase string) (*Backup, error) {
	b, err := read(r, passphrase)
	if err != nil {
		return nil, fmt.Errorf("read a backup: %w", err)
	}
	return b, nil
}

func read(r io.Reader, passphrase string) (*Backup, error) {
	hash := sha256.New()
	buffered := bufio.NewReaderSize(r, pieceBytes)
	in := io.TeeReader(buffered, hash) // the functions below read no more than they need

	b := new(Backup)
	if err := b.readHeader(in); err != nil {
		return nil, err
	}
	if err := checkSealed(b.Sealed, passphrase); err != nil {
		return nil, err
	}
	if err := b.readSnapshot(in); err != nil {
		return nil, err
	}
	sum := hash.Sum(nil)
	sealed, err := readBlock(in, maxSealBytes)
	if err != nil {
		return nil, err
	}
	whole := hash.Sum(nil)
	var checksum [sha256.Size]byte
	if err := readFull(buffered, checksum[:]); err != nil {
		return nil, err
	}
	if !bytes.Equal(checksum[:], whole) {
		return nil, fmt.Errorf("%w: wrong checksum; copy the file again", ErrDamaged)
	}
	if _, err := buffered.ReadByte(); !errors.Is(err, io.EOF) {
		return nil, errors.Join(fmt.Errorf("%w: unexpected data after the end", ErrDamaged), err)
	}
	return b, b.unseal(sealed, sum, passphrase)
}

// checkSealed returns an error if the file needs a passphrase and none is given, or the other way round.
func checkSealed(sealed bool, passphrase string) error {
	switch {
	case sealed && passphrase == "":
		return fmt.Errorf("%w required: set TALLYGATE_PASSPHRASE to the one that the backup was made with, or --passphrase-file to a file with it in the first line", keys.ErrPassphrase)
	case !sealed && passphrase != "":
		return fmt.Errorf("%w; check that it is the right file, or restore it without a passphrase", ErrUnsealed)
	}
	return nil
}

func (b *Backup) readHeader(in io.Reader) error {
	var start [len(magic) + 1]byte
	if err := readFull(in, start[:]); err != nil {
		return err
	}
	if string(start[:len(magic)]) != magic {
		return fmt.Errorf("%w: it is not a backup file; check the path, and unpack the file if it is compressed", ErrDamaged)
	}
	if f := start[len(magic)]; f != format {
		if f > monthFilesFormat {
			return fmt.Errorf("%w: format %d, but this version reads up to %d; install a newer version", ErrFormat, f, monthFilesFormat)
		}
		return fmt.Errorf("%w: format %d", ErrDamaged, f)
	}
	head, err := readBlock(in, maxHeaderBytes)
	if err != nil {
		return err
	}
	if err := decodeCBOR(head, &b.Header); err != nil {
		return fmt.Errorf("%w: its header: %w", ErrDamaged, err)
	}
	return b.check()
}

// readSnapshot reads the catalog into a new store that isn't shared yet.
func (b *Backup) readSnapshot(in io.Reader) error {
	// The store uses a large buffered reader directly, without another buffer that would read
	// beyond the snapshot.
	snapshot := bufio.NewReaderSize(&blockReader{r: in}, 2*pieceBytes)
	store := catalog.NewStore()
	switch err := store.Restore(snapshot); {
	case errors.Is(err, catalog.ErrSnapshotDamaged):
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return err
	}
	n, err := io.Copy(io.Discard, snapshot)
	if err != nil {
		return err
	}
	b.view = store.View()
	digest := b.view.Digest()
	if n > 0 || b.view.Version() != b.Version || !bytes.Equal(digest[:], b.Digest) {
		return fmt.Errorf("%w: its catalog doesn't match its header", ErrDamaged)
	}
	return nil
}

// unseal loads the data keys, after the passphrase has proved that the file was not modified.
func (b *Backup) unseal(sealed, sum []byte, passphrase string) error {
	if !b.Sealed {
		if len(sealed) > 0 {
			return fmt.Errorf("%w: it has a seal, but its header doesn't mention one", ErrDamaged)
		}
		return nil
	}
	plain, err := keys.OpenWithPassphrase(passphrase, b.purpose(), sealed)
	if err != nil {
		return err
	}
	var s seal
	if err := decodeCBOR(plain, &s); err != nil {
		return fmt.Errorf("%w: its seal: %w", ErrDamaged, err)
	}
	if !bytes.Equal(s.Sum, sum) {
		return fmt.Errorf("%w: it was modified after it was made", ErrDamaged)
	}
	b.dataKeys, b.Attachments = s.DataKeys, s.Attachments
	if b.dataKeys == nil {
		b.dataKeys = map[string][]byte{}
	}
	return nil
}

// Unlock decrypts the data keys of a backup without a passphrase, with the cluster key of that
// time. Errors: keys.ErrOtherCluster, keys.ErrNoKey, keys.ErrSealed.
func (b *Backup) Unlock(k *keys.Key) error {
	if k.ClusterID != b.ClusterID {
		return fmt.Errorf("unlock a backup: the key %w: %s, but the backup is from %s", keys.ErrOtherCluster, k.ClusterID, b.ClusterID)
	}
	dataKeys, err := k.DataKeys(b.view)
	if err != nil {
		return fmt.Errorf("unlock a backup: %w", err)
	}
	b.dataKeys = dataKeys
	return nil
}

// Restored is the initial state of a new cluster.
type Restored struct {
	// View is the state of the catalog: the first snapshot of the cluster's first
	// node, written by [catalog.View.WriteSnapshot].
	View *catalog.View

	// Lost describes each secret that could not be decrypted, with its consequence and the
	// remedy, in the order of the catalog.
	Lost []string
}

// Restore returns the initial state of a new cluster, whose sealer encrypts the data keys. It omits the old
// cluster's own object, its nodes, sessions and sign-in links. Secrets that can't be decrypted are omitted and
// listed; a backup without a passphrase loses its secrets unless [Backup.Unlock] was called. Second factors
// are always kept, because a password alone would be sufficient otherwise.
func (b *Backup) Restore(sealer *keys.Sealer) (*Restored, error) {
	wrapped := make(map[string]*catalog.DataKey, len(b.dataKeys))
	for dk := range b.view.DataKeys() {
		secret, ok := b.dataKeys[dk.ID]
		if !ok {
			continue
		}
		next, err := sealer.WrapDataKey(dk.ID, secret)
		if err != nil {
			return nil, fmt.Errorf("restore a backup: %w", err)
		}
		next.Meta = dk.Meta
		wrapped[dk.ID] = next
	}
	// Two clusters that were restored from one backup must not share a history, and neither must
	// two attempts.
	seed := make([]byte, 16)
	rand.Read(seed)
	seed = append(seed, sealer.ClusterID()...)

	r := new(Restored)
	r.View = b.view.Branch(seed, func(object any) any {
		switch o := object.(type) {
		case *catalog.Cluster, *catalog.Node, *catalog.Session, *catalog.SignInLink:
			return nil
		case *catalog.Secret:
			if o.Name == catalog.AnnouncedChanges {
				return nil // so that changes which the old cluster has announced aren't announced again
			}
		case *catalog.DataKey:
			if next, ok := wrapped[o.ID]; ok {
				return next
			}
			return nil
		}
		sealed, name, ok := sealedFields(object)
		if !ok {
			return object
		}
		if id, err := keys.SealedBy(sealed); err == nil && wrapped[id] != nil {
			return object
		}
		login, ok := object.(*catalog.Login)
		if !ok {
			r.Lost = append(r.Lost, name+" could not be decrypted and was not restored; set it again")
			return nil
		}
		if user := b.view.User(login.ID); user != nil && login.Factor.Confirmed {
			r.Lost = append(r.Lost, fmt.Sprintf("%s of %s could not be decrypted, so only recovery codes work; remove it with `tallygate user password %s --reset`",
				name, user.Name, user.Name))
		}
		return object
	})
	return r, nil
}

// sealedFields returns the encrypted fields of an object.
func sealedFields(object any) (sealed []byte, name string, ok bool) {
	switch o := object.(type) {
	case *catalog.Secret:
		return o.Sealed, "secret " + o.Name, true
	case *catalog.Credential:
		owner := cmp.Or(o.Owner, "the operator")
		return o.Sealed, fmt.Sprintf("credential of %s for %s at %s", owner, o.Username, o.Registry), true
	case *catalog.Login:
		if o.Factor != nil {
			return o.Factor.Sealed, "second factor", true
		}
	}
	return nil, "", false
}
