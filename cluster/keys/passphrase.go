package keys

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"testing"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"

	"github.com/tallygate/tallygate/cluster/lib/memory"
)

// What SealForPassphrase writes: format, the parameters of Argon2id (RFC 9106),
// salt, nonce, AES-256-GCM.
//
//	format       1 byte
//	passes       4 bytes, big endian
//	memory, KiB  4 bytes, big endian
//	lanes        1 byte
//	salt         16 bytes
const (
	passphraseFormat = 1
	passphraseSalt   = 16
	passphraseHead   = 1 + 4 + 4 + 1 + passphraseSalt

	// MinPassphrase is the minimum length of a new passphrase, in characters (NIST SP 800-63B).
	MinPassphrase = 8

	// Limits on the Argon2 parameters that are read from a file. Without them, a file could take minutes or all memory to decrypt.
	maxArgonPasses = 10
	maxArgonMemory = 256 << 10 // KiB
	maxArgonLanes  = 16
)

// argonCost holds the parameters of Argon2id.
type argonCost struct {
	passes uint32
	memory uint32 // KiB
	lanes  uint8
}

// sealingCost is the cost of newly sealed data: the second recommendation of RFC 9106, section 4.
var sealingCost = argonCost{passes: 3, memory: 64 << 10, lanes: 4}

// UseCheapPassphrases gives [SealForPassphrase] the lowest cost, for packages whose tests write many backups. Call it in
// TestMain. It panics outside of tests, because such passphrases are quick to guess.
func UseCheapPassphrases() {
	if !testing.Testing() {
		panic("keys: cheap passphrases are only for tests")
	}
	sealingCost = argonCost{passes: 1, memory: 8, lanes: 1}
}

// SealForPassphrase encrypts data with a passphrase. It can only be decrypted with the same purpose. Errors: [ErrPassphrase] if
// the passphrase is too short.
func SealForPassphrase(passphrase, purpose string, plain []byte) ([]byte, error) {
	if err := CheckPassphrase(passphrase); err != nil {
		return nil, err
	}
	head := []byte{passphraseFormat}
	head = binary.BigEndian.AppendUint32(head, sealingCost.passes)
	head = binary.BigEndian.AppendUint32(head, sealingCost.memory)
	head = append(head, sealingCost.lanes)
	salt := make([]byte, passphraseSalt)
	rand.Read(salt)
	head = append(head, salt...)
	return passphraseKey(passphrase, head).Seal(head, nil, plain, passphraseData(head, purpose)), nil
}

// CheckPassphrase returns an error if a new passphrase is too short. Errors: [ErrPassphrase].
func CheckPassphrase(passphrase string) error {
	if n := utf8.RuneCountInString(passphrase); n < MinPassphrase {
		return fmt.Errorf("%w is too short; use at least %d characters, such as a sentence", ErrPassphrase, MinPassphrase)
	}
	return nil
}

// OpenWithPassphrase decrypts the result of SealForPassphrase. Errors: [ErrSealed] for invalid
// data, and [ErrPassphrase] for a wrong passphrase or damaged data, which can't be distinguished.
func OpenWithPassphrase(passphrase, purpose string, sealed []byte) ([]byte, error) {
	if len(sealed) < passphraseHead+gcmOverhead {
		return nil, fmt.Errorf("%w: it is truncated", ErrSealed)
	}
	head, rest := sealed[:passphraseHead], sealed[passphraseHead:]
	passes, memory, lanes := argonParameters(head)
	switch {
	case head[0] != passphraseFormat:
		return nil, fmt.Errorf("%w: it has format %d, but this version reads %d", ErrSealed, head[0], passphraseFormat)
	case passes < 1 || passes > maxArgonPasses, memory < 8*uint32(lanes) || memory > maxArgonMemory, lanes < 1 || lanes > maxArgonLanes:
		return nil, fmt.Errorf("%w: invalid Argon2 parameters: %d passes, %d KiB, %d lanes", ErrSealed, passes, memory, lanes)
	}
	plain, err := passphraseKey(passphrase, head).Open(nil, nil, rest, passphraseData(head, purpose))
	if err != nil && !utf8.ValidString(passphrase) {
		// Up to 0.9.0, tallygate backup sent the passphrase as text in JSON, which replaces each invalid byte by U+FFFD.
		return OpenWithPassphrase(string([]rune(passphrase)), purpose, sealed)
	}
	if err != nil {
		return nil, fmt.Errorf("%w is wrong, or the data is damaged", ErrPassphrase)
	}
	return plain, nil
}

func argonParameters(head []byte) (passes, memory uint32, lanes uint8) {
	return binary.BigEndian.Uint32(head[1:]), binary.BigEndian.Uint32(head[5:]), head[9]
}

func passphraseKey(passphrase string, head []byte) cipher.AEAD {
	memory.Release() // Argon2 takes 64 MiB
	defer memory.Release()

	passes, kibibytes, lanes := argonParameters(head)
	return newGCM(argon2.IDKey([]byte(passphrase), head[passphraseHead-passphraseSalt:], passes, kibibytes, lanes, 32))
}

func passphraseData(head []byte, purpose string) []byte {
	return appendAll([]byte("tallygate passphrase"), head, []byte(purpose))
}
