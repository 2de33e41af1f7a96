package imports

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/klauspost/compress/s2"

	"github.com/tallygate/tallygate/routing/event"
)

// Held is a body that waits on the disk for its key. Its lines have the addresses of clients, so the file has no name, and is
// encrypted with a key that exists only in memory.
type Held struct {
	file  *os.File
	block cipher.Block
}

// Hold reads a body to its end. The error is an [ErrBody] if the body broke off, and an [event.ErrUnavailable] if the disk failed.
func (m *Manager) Hold(body io.Reader) (*Held, error) {
	h := new(Held)
	key := make([]byte, 32)
	rand.Read(key)
	h.block, _ = aes.NewCipher(key) // fails only for a key of another size

	var err error
	if h.file, err = os.CreateTemp(m.opts.Dir, "held-"); err == nil {
		err = errors.Join(os.Remove(h.file.Name()), h.write(body))
	}
	if err == nil {
		return h, nil
	}

	_ = h.Close()
	if _, ofDisk := errors.AsType[*os.PathError](err); ofDisk {
		return nil, fmt.Errorf("hold the body of an import: %w", errors.Join(err, event.ErrUnavailable))
	}
	return nil, bodyError(err)
}

func (h *Held) write(body io.Reader) error {
	out := s2.NewWriter(cipher.StreamWriter{S: h.stream(), W: h.file}, s2.WriterConcurrency(1))
	_, err := io.Copy(struct{ io.Writer }{out}, body) // without ReadFrom, which takes a body that breaks off for a whole one
	return errors.Join(err, out.Close())
}

// stream returns the cipher for the file's beginning. The key is used for one file, so the counter can start at zero.
func (h *Held) stream() cipher.Stream { return cipher.NewCTR(h.block, make([]byte, aes.BlockSize)) }

// Open returns a reader of the whole body.
func (h *Held) Open() io.Reader {
	return s2.NewReader(cipher.StreamReader{S: h.stream(), R: io.NewSectionReader(h.file, 0, math.MaxInt64)})
}

// Close frees the file's space.
func (h *Held) Close() error { return h.file.Close() }
