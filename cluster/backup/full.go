package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/tallygate/tallygate/cluster/keys"
)

// The formats of a backup with statistics.
const (
	fullFormat       = 2
	monthFilesFormat = 3 // see [Full.HasMonthFiles]
)

// The byte after the format.
const (
	plainContent     = 'p'
	encryptedContent = 'e'
)

// Full is a backup of the catalog together with the statistics. The file is written and read as a stream:
//
//	magic        8 bytes, one for the format, and a flag for whether the rest is encrypted
//	catalog      a backup of format 1, in pieces as its snapshot is
//	description  in pieces
//	database     in pieces
//	checksum     SHA-256 of the three before; in format 3, the number of the format precedes them
//
// All after the magic is compressed with zstd and, with a passphrase, encrypted with age
// (https://age-encryption.org/v1). The passphrase opens age's file key by [keys.OpenWithPassphrase].
type Full struct {
	Catalog     []byte    // what [Write] writes, with the same passphrase
	Description []byte    // of the database, for the package that made it
	Database    io.Reader // the statistics

	// HasMonthFiles is true if month files follow the database. The backup then has a format that 0.9.0 refuses, because that
	// version would look for all events in the database.
	HasMonthFiles bool
}

func (f Full) format() byte {
	if f.HasMonthFiles {
		return monthFilesFormat
	}
	return fullFormat
}

// newChecksum returns the hash for the file's checksum. Formats 2 and 3 differ in one bit, so the checksum tells them apart.
func (f Full) newChecksum() hash.Hash {
	sum := sha256.New()
	if f.HasMonthFiles {
		sum.Write([]byte{monthFilesFormat})
	}
	return sum
}

// WriteFull writes a full backup. It is encrypted unless the passphrase is empty.
func WriteFull(w io.Writer, passphrase string, f Full) error {
	if passphrase == "" {
		if _, err := w.Write(append([]byte(magic), f.format(), plainContent)); err != nil {
			return err
		}
		return f.writeContent(w)
	}

	if _, err := w.Write(append([]byte(magic), f.format(), encryptedContent)); err != nil {
		return err
	}
	encrypted, err := age.Encrypt(w, passphraseKey(passphrase))
	if err != nil {
		return err
	}
	if err := f.writeContent(encrypted); err != nil {
		return err // not closed, so that the file stays incomplete
	}
	return encrypted.Close()
}

func (f Full) writeContent(w io.Writer) error {
	// One goroutine, because downloads need the other processors.
	compressed, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}

	sum := f.newChecksum()
	out := io.MultiWriter(compressed, sum)
	for _, part := range []io.Reader{bytes.NewReader(f.Catalog), bytes.NewReader(f.Description), f.Database} {
		if _, err := io.Copy(blockWriter{out}, part); err != nil {
			return err
		}
		if err := writeBlock(out, nil); err != nil {
			return err
		}
	}

	if _, err := compressed.Write(sum.Sum(nil)); err != nil {
		return err
	}
	return compressed.Close()
}

// IsFull reports whether a file is a full backup, by its first bytes. It leaves them in r.
func IsFull(r *bufio.Reader) bool {
	start, _ := r.Peek(len(magic) + 1) // the next read returns the error, too
	return bytes.Equal(start, append([]byte(magic), fullFormat)) || bytes.Equal(start, append([]byte(magic), monthFilesFormat))
}

// maxWindow limits the memory that a damaged file can ask for.
const maxWindow = 64 << 20

// OpenFull reads a full backup up to the start of its database. The file is only known to be intact once [Full.Database] has
// returned [io.EOF]. OpenFull and the database's reader return the same errors as [Read].
func OpenFull(r io.Reader, passphrase string) (*Full, error) {
	var start [len(magic) + 2]byte
	if err := readFull(r, start[:]); err != nil {
		return nil, err
	}
	kind := start[len(start)-1]
	if kind != plainContent && kind != encryptedContent {
		return nil, fmt.Errorf("%w: its header is invalid; copy the file again", ErrDamaged)
	}
	if err := checkSealed(kind == encryptedContent, passphrase); err != nil {
		return nil, err
	}

	var err error
	if kind == encryptedContent {
		if r, err = age.Decrypt(r, passphraseKey(passphrase)); err != nil {
			return nil, damage(err)
		}
	}
	content, err := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return nil, damage(err)
	}

	f := &Full{HasMonthFiles: start[len(magic)] == monthFilesFormat}
	sum := f.newChecksum()
	in := io.TeeReader(content, sum)
	f.Database = &lastPart{blockReader{r: in}, content, sum, nil}
	for _, part := range []*[]byte{&f.Catalog, &f.Description} {
		if *part, err = io.ReadAll(&blockReader{r: in}); err != nil {
			return nil, damage(err)
		}
	}
	return f, nil
}

// lastPart reads the database, and then checks the end of the file.
type lastPart struct {
	part    blockReader
	content io.Reader
	sum     hash.Hash
	end     error
}

func (l *lastPart) Read(b []byte) (int, error) {
	if l.end != nil {
		return 0, l.end
	}
	n, err := l.part.Read(b)
	switch {
	case errors.Is(err, io.EOF):
		l.end = l.checkEnd()
	case err != nil:
		l.end = damage(err)
	}
	return n, l.end
}

// checkEnd returns [io.EOF] if only the right checksum follows.
func (l *lastPart) checkEnd() error {
	rest, err := io.ReadAll(io.LimitReader(l.content, sha256.Size+1))
	if err != nil {
		return damage(err)
	}
	if !bytes.Equal(rest, l.sum.Sum(nil)) {
		return fmt.Errorf("%w: wrong checksum; copy the file again", ErrDamaged)
	}
	return io.EOF
}

// damage returns the error for a failure to decrypt or decompress.
func damage(err error) error {
	switch {
	case errors.Is(err, ErrDamaged), errors.Is(err, keys.ErrPassphrase):
		return err
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF):
		return fmt.Errorf("%w: the file is incomplete; copy it again", ErrDamaged)
	}
	// Don't wrap err: callers would mistake io.EOF and similar errors for the regular end of the file.
	return fmt.Errorf("%w: the file is incomplete or was changed (%s); copy it again", ErrDamaged, err.Error())
}

// passphraseKey implements age's Recipient and Identity. It encrypts age's file key with [keys.SealForPassphrase].
type passphraseKey string

const passphraseStanza = "tallygate-passphrase"

func (p passphraseKey) Wrap(fileKey []byte) ([]*age.Stanza, error) {
	sealed, err := keys.SealForPassphrase(string(p), passphraseStanza, fileKey)
	return []*age.Stanza{{Type: passphraseStanza, Body: sealed}}, err
}

func (p passphraseKey) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	if len(stanzas) != 1 || stanzas[0].Type != passphraseStanza {
		return nil, age.ErrIncorrectIdentity
	}
	return keys.OpenWithPassphrase(string(p), passphraseStanza, stanzas[0].Body)
}
