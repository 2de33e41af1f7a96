package access

import (
	"crypto/hmac"
	"crypto/sha1" // authenticator apps require it, and HMAC doesn't need collision resistance
	"crypto/subtle"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/url"
	"strings"
	"time"
)

// One-time passwords in the form that every authenticator app supports (RFC 6238 with RFC 4226, section 5.3):
// HMAC-SHA-1, 30 s, 6 digits.
const (
	codePeriod      = 30 * time.Second
	codeDigits      = 6
	codeSecretBytes = 20 // RFC 4226, section 4, R6
	codeSkew        = 1  // periods that a clock may be off (RFC 6238, section 6)
)

func newCodeSecret() []byte { return randomBytes(codeSecretBytes) }

func stepAt(t time.Time) uint64 { return uint64(t.Unix()) / uint64(codePeriod/time.Second) }

func codeOf(secret []byte, step uint64) string {
	mac := hmac.New(sha1.New, secret)
	mac.Write(binary.BigEndian.AppendUint64(nil, step))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0xf
	n := binary.BigEndian.Uint32(sum[offset:]) & 0x7fffffff
	return fmt.Sprintf("%0*d", codeDigits, n%1_000_000)
}

// matchCode returns the time step of a code, and whether the code is valid. The last used code and
// older ones are not (RFC 6238, section 5.2).
func matchCode(secret []byte, code string, now time.Time, used uint64) (step uint64, ok bool) {
	middle := stepAt(now)
	for s := middle - codeSkew; s <= middle+codeSkew; s++ {
		if subtle.ConstantTimeCompare([]byte(codeOf(secret, s)), []byte(code)) == 1 && s > used {
			step, ok = s, true
		}
	}
	return step, ok
}

// plainCode removes separators that people type between the digits. isCode reports whether it
// is an app's code instead of a recovery code.
func plainCode(typed string) (code string, isCode bool) {
	code = strings.ToLower(strings.Map(func(r rune) rune {
		if r == ' ' || r == '-' || r == '\u00a0' {
			return -1
		}
		return r
	}, strings.TrimSpace(typed)))
	return code, len(code) == codeDigits && strings.Trim(code, "0123456789") == ""
}

var codeBase32 = base32.StdEncoding.WithPadding(base32.NoPadding)

// codeURI returns the URI that apps read from a QR code (Google Authenticator's Key Uri Format).
func codeURI(issuer, account string, secret []byte) string {
	return "otpauth://totp/" + url.PathEscape(issuer+":"+account) + "?secret=" + codeBase32.EncodeToString(secret) +
		"&issuer=" + url.QueryEscape(issuer) + "&algorithm=SHA1&digits=6&period=30"
}

// recoveryCodes is the number of recovery codes, which replace a lost app. Each has 80 random bits.
const recoveryCodes = 10

func newRecoveryCodes() (codes, hashes []string) {
	for range recoveryCodes {
		plain := strings.ToLower(codeBase32.EncodeToString(randomBytes(10)))
		hashes = append(hashes, Hash(plain))
		codes = append(codes, plain[:4]+"-"+plain[4:8]+"-"+plain[8:12]+"-"+plain[12:])
	}
	return codes, hashes
}
