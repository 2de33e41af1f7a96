package access

import (
	"context"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"
)

// ErrBusy is returned if too many passwords are being checked. Clients can try again after a moment.
var ErrBusy = errors.New("too many people are signing in; try again in a few seconds")

// The allowed lengths of passwords. NIST SP 800-63B-4, section 3.1.1.2, asks for 15 characters if
// there is no second factor, and for no rules about kinds of characters.
const (
	MinPassword = 12   // characters
	MaxPassword = 1024 // bytes
)

// cost has the parameters of Argon2 (RFC 9106, section 3.1).
type cost struct {
	memory  uint32 // KiB
	passes  uint32
	threads uint8
}

// presentCost is the cost of new hashes. Passwords with an older cost are hashed again at the next
// sign-in. OWASP's Password Storage Cheat Sheet asks for at least 19 MiB and 2 passes.
var presentCost = cost{memory: 32 << 10, passes: 3, threads: 1}

// maxCost limits the cost of stored hashes, so that a damaged one can't use up the memory.
var maxCost = cost{memory: 256 << 10, passes: 16, threads: 16}

const (
	saltBytes = 16
	hashBytes = 32
)

var errHash = errors.New("not an argon2id hash in the PHC string format")

// passwordHash is a parsed password hash.
type passwordHash struct {
	cost
	salt, sum []byte
}

// parseHash parses a hash of the form $argon2id$v=19$m=32768,t=3,p=1$SALT$SUM.
func parseHash(s string) (passwordHash, error) {
	part := strings.Split(s, "$")
	isArgon2id := len(part) == 6 && part[0] == "" && part[1] == "argon2id" && part[2] == "v=19"
	if !isArgon2id {
		return passwordHash{}, errHash
	}

	number := func(field, name string, bits int, most uint64) uint64 {
		text, ok := strings.CutPrefix(field, name+"=")
		n, err := strconv.ParseUint(text, 10, bits)
		if !ok || err != nil || n == 0 || n > most {
			return 0
		}
		return n
	}

	costs := strings.Split(part[3], ",")
	if len(costs) != 3 {
		return passwordHash{}, errHash
	}

	var h passwordHash
	h.memory = uint32(number(costs[0], "m", 32, uint64(maxCost.memory)))
	h.passes = uint32(number(costs[1], "t", 32, uint64(maxCost.passes)))
	h.threads = uint8(number(costs[2], "p", 8, uint64(maxCost.threads)))

	var saltErr, sumErr error
	h.salt, saltErr = base64.RawStdEncoding.DecodeString(part[4])
	h.sum, sumErr = base64.RawStdEncoding.DecodeString(part[5])

	validCost := h.memory != 0 && h.passes != 0 && h.threads != 0
	validSalt := saltErr == nil && len(h.salt) >= 8 && len(h.salt) <= 64
	validSum := sumErr == nil && len(h.sum) >= 16 && len(h.sum) <= 64
	if !validCost || !validSalt || !validSum {
		return passwordHash{}, errHash
	}
	return h, nil
}

func (h passwordHash) String() string {
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2.Version, h.memory, h.passes, h.threads,
		base64.RawStdEncoding.EncodeToString(h.salt), base64.RawStdEncoding.EncodeToString(h.sum))
}

func (h passwordHash) of(password string) []byte {
	// Keyboards may produce different code points for the same password (RFC 8265, section 4.2.2).
	return argon2.IDKey([]byte(norm.NFC.String(password)), h.salt, h.passes, h.memory, h.threads, uint32(len(h.sum)))
}

// hasher hashes passwords and limits how many at once, because each takes 32 MiB and a tenth of a
// second of CPU time.
type hasher struct {
	cost    cost
	unknown chan struct{} // slots for clients that have never signed in from their address
	known   chan struct{} // a slot for clients that have
	waiting atomic.Int32
	dummy   passwordHash // compared for unknown users, so that this takes equally long
}

const (
	hashSlots   = 2
	hashWaiters = 64
	hashWait    = 5 * time.Second
)

func newHasher(c cost) *hasher {
	h := &hasher{cost: c, unknown: make(chan struct{}, hashSlots), known: make(chan struct{}, 1)}
	h.dummy = passwordHash{cost: c, salt: make([]byte, saltBytes), sum: make([]byte, hashBytes)}
	return h
}

// in waits for a slot and calls f. Errors: [ErrBusy], the context's.
func (h *hasher) in(ctx context.Context, known bool, f func()) error {
	slots := h.unknown
	if known {
		slots = h.known
	} else {
		if h.waiting.Add(1) > hashWaiters {
			h.waiting.Add(-1)
			return ErrBusy
		}
		defer h.waiting.Add(-1)
	}

	timeout := time.NewTimer(hashWait)
	defer timeout.Stop()
	select {
	case slots <- struct{}{}:
	case <-timeout.C:
		return ErrBusy
	case <-ctx.Done():
		return ctx.Err()
	}
	defer func() { <-slots }()

	f()
	return nil
}

func (h *hasher) hash(ctx context.Context, known bool, password string) (string, error) {
	fresh := passwordHash{cost: h.cost, salt: randomBytes(saltBytes), sum: make([]byte, hashBytes)}
	err := h.in(ctx, known, func() { fresh.sum = fresh.of(password) })
	return fresh.String(), err
}

// verify reports whether a password matches the stored hash. stale is true if it should be
// hashed again with the current parameters. An empty stored hash takes as long to check as a
// real one, and never matches.
func (h *hasher) verify(ctx context.Context, known bool, stored, password string) (ok, stale bool, err error) {
	want, parseErr := parseHash(stored)
	if parseErr != nil {
		want = h.dummy
	}
	if len(password) > MaxPassword {
		password = "" // an empty password is rejected below
	}

	stale = want.cost != h.cost
	err = h.in(ctx, known, func() {
		ok = subtle.ConstantTimeCompare(want.of(password), want.sum) == 1
		if !ok {
			// If a password file began with a byte order mark, 0.1.0 hashed the mark as part of the password.
			ok = subtle.ConstantTimeCompare(want.of("\uFEFF"+password), want.sum) == 1
			stale = stale || ok
		}
	})
	return ok && parseErr == nil && password != "", stale, err
}

// checkPassword rejects passwords that are easy to guess. Its error is a *[FieldError].
func checkPassword(userName, password string) error {
	lower := strings.ToLower(password)
	kinds := map[rune]bool{}
	for _, r := range lower {
		kinds[r] = true
	}

	var message string
	switch {
	case !utf8.ValidString(password):
		message = "is not valid UTF-8"
	case len(password) > MaxPassword:
		message = fmt.Sprintf("is longer than %d bytes", MaxPassword)
	case utf8.RuneCountInString(norm.NFC.String(password)) < MinPassword:
		message = fmt.Sprintf("is too short; use at least %d characters, such as a few random words", MinPassword)
	case len(kinds) < 5:
		message = "has too few different characters; use a few random words"
	case isEasyToGuess(userName, lower):
		message = "is too easy to guess; use a few random words"
	default:
		return nil
	}
	return &FieldError{Field: "password", Message: message}
}

// isEasyToGuess expects the password in lower case.
func isEasyToGuess(userName, password string) bool {
	if userName != "" {
		rest := strings.ReplaceAll(password, strings.ToLower(userName), "")
		isMostlyName := len(password)-len(rest) > len(password)/2
		if isMostlyName {
			return true
		}
	}

	const sequences = "01234567890123456789 abcdefghijklmnopqrstuvwxyz qwertyuiopasdfghjklzxcvbnm"
	hasCommonPrefix := strings.HasPrefix(password, "tallygate") || strings.HasPrefix(password, "password")
	return hasCommonPrefix || strings.Contains(sequences, password)
}

// FieldError describes an invalid field of a form, and the remedy.
type FieldError struct {
	Field   string // "name", "password", "current", "code", "token_name", "scopes"
	Message string // follows the field's name: "is too short: …"
}

func (e *FieldError) Error() string { return e.Field + " " + e.Message }
