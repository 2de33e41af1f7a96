package server

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/big"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// lookInterval is the minimum time between checks for changed files.
const lookInterval = time.Second

// FilesOptions configure [Files].
type FilesOptions struct {
	Certificate string // path of a PEM file: the server's certificate, then intermediate ones
	Key         string // path of a PEM file: the certificate's private key, not encrypted
	Logger      *slog.Logger
	Registerer  prometheus.Registerer // may be nil

	now func() time.Time
}

// Files is a certificate in two PEM files that are maintained externally: by an operator, an
// ACME client, or an orchestrator that mounts a secret. A handshake checks at most once a
// second whether the files have changed, and loads a valid new pair. An invalid one is logged,
// and the last valid one stays in use.
//
// Every ClientHello gets the certificate, whatever name it contains, if any. A client that
// reports "valid for get.acme.org, not for X" is more helpful than a failed handshake (RFC
// 6066, section 3, allows both), and the routing table decides about hosts, not the handshake.
type Files struct {
	opts    FilesOptions
	current atomic.Pointer[tls.Certificate]
	metrics filesMetrics

	mu      sync.Mutex // guards what follows
	looked  time.Time
	read    pairInfo // the files as they were last read
	failure string   // what was wrong with them then
}

type filesMetrics struct {
	reloads *prometheus.CounterVec
}

// OpenFiles reads the pair. Its error is a [*FileError].
func OpenFiles(opts FilesOptions) (*Files, error) {
	if opts.now == nil {
		opts.now = time.Now
	}
	f := &Files{opts: opts}
	set := metric.NewSet("server")
	f.metrics.reloads = set.CounterVec("certificate_reloads_total", "Reloads of changed certificate files, by result: used or refused.", "result")
	set.GaugeFunc("certificate_expiry_timestamp_seconds", "Expiry time of the certificate of the gateway's HTTPS listener, as a Unix timestamp.",
		func() float64 { return float64(f.current.Load().Leaf.NotAfter.Unix()) })
	f.looked = opts.now()
	f.read = stat(opts.Certificate, opts.Key)
	pair, err := CheckFiles(opts.Certificate, opts.Key, f.looked)
	if err != nil {
		return nil, err
	}
	f.current.Store(pair)
	set.MustRegister(opts.Registerer)
	f.tell("read", pair)
	return f, nil
}

// GetCertificate is a [Certificates]. It never fails.
func (f *Files) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	// One handshake checks the files; concurrent ones use the current certificate.
	if f.mu.TryLock() {
		f.look()
		f.mu.Unlock()
	}
	return f.current.Load(), nil
}

func (f *Files) look() {
	now := f.opts.now()
	if since := now.Sub(f.looked); since >= 0 && since < lookInterval {
		return
	}
	f.looked = now
	found := stat(f.opts.Certificate, f.opts.Key)
	// After a failure, read the files again even if they are unchanged. The certificate may have become valid, or a file's mode
	// may have been corrected.
	if found.same(f.read) && f.failure == "" {
		return
	}
	f.read = found
	pair, err := CheckFiles(f.opts.Certificate, f.opts.Key, now)
	if err != nil {
		if f.failure != err.Error() {
			f.failure = err.Error()
			f.metrics.reloads.WithLabelValues("refused").Inc()
			f.opts.Logger.Error("changed certificate files are invalid; the previous certificate stays in use",
				"err", err, "not_after", f.current.Load().Leaf.NotAfter)
		}
		return
	}
	f.failure = ""
	if old := f.current.Load(); bytes.Equal(old.Leaf.Raw, pair.Leaf.Raw) && len(old.Certificate) == len(pair.Certificate) {
		return // the content is the same
	}
	f.current.Store(pair)
	f.metrics.reloads.WithLabelValues("used").Inc()
	f.tell("changed", pair)
}

func (f *Files) tell(event string, pair *tls.Certificate) {
	f.opts.Logger.Info("certificate of the HTTPS listener", "event", event, "names", pair.Leaf.DNSNames, "not_after", pair.Leaf.NotAfter)
	if warning := MissingIssuer(pair); warning != "" {
		f.opts.Logger.Warn("incomplete certificate file", "file", f.opts.Certificate, "problem", warning)
	}
	if info, err := os.Stat(f.opts.Key); err == nil && info.Mode().Perm()&0o007 != 0 {
		f.opts.Logger.Warn("every user of this machine can read the private key; run chmod o= on it",
			"file", f.opts.Key, "mode", info.Mode().Perm().String())
	}
}

// pairInfo detects changes of two files. Either may be nil if it could not be read.
type pairInfo struct{ certificate, key fs.FileInfo }

func stat(certificate, key string) (p pairInfo) {
	// Stat follows links: orchestrators swap a link to a whole directory.
	p.certificate, _ = os.Stat(certificate)
	p.key, _ = os.Stat(key)
	return p
}

func (p pairInfo) same(q pairInfo) bool {
	return sameFile(p.certificate, q.certificate) && sameFile(p.key, q.key)
}

func sameFile(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
}

// FileError describes a problem with the certificate or key file, and its remedy.
type FileError struct {
	Path    string
	Key     bool // true for the key file, false for the certificate file
	Message string
	Err     error // may be nil
}

func (e *FileError) Error() string { return fmt.Sprintf("%s: %s", e.Path, e.Message) }

func (e *FileError) Unwrap() error { return e.Err }

// CheckFiles reads a certificate and its key and checks that they are PEM, belong together and are
// valid at the given time. Its error is a [*FileError].
func CheckFiles(certificate, key string, now time.Time) (*tls.Certificate, error) {
	certPEM, err := os.ReadFile(certificate)
	if err != nil {
		return nil, &FileError{Path: certificate, Message: unreadable(err), Err: err}
	}
	keyPEM, err := os.ReadFile(key)
	if err != nil {
		return nil, &FileError{Path: key, Key: key != certificate, Message: unreadable(err), Err: err}
	}
	return CheckPair(certificate, key, certPEM, keyPEM, now)
}

// CheckPair is like [CheckFiles] for PEM data in memory. Its error is a [*FileError]. The parameters "certificate" and "key" are
// the names that the error uses for certPEM and keyPEM.
func CheckPair(certificate, key string, certPEM, keyPEM []byte, now time.Time) (*tls.Certificate, error) {
	wrong := func(path string, err error, format string, args ...any) error {
		return &FileError{Path: path, Key: path == key && path != certificate, Message: fmt.Sprintf(format, args...), Err: err}
	}
	chain, _, err := ReadPEM(certPEM)
	if err != nil {
		return nil, wrong(certificate, err, "%v", err)
	}
	if len(chain) == 0 {
		return nil, wrong(certificate, nil, "contains no PEM certificate; use a PEM file with the server's certificate, followed by the intermediate ones")
	}
	_, keys, err := ReadPEM(keyPEM)
	if err != nil {
		return nil, wrong(key, err, "%v", err)
	}
	if len(keys) == 0 {
		return nil, wrong(key, nil, "contains no PEM private key; use the file that begins with -----BEGIN PRIVATE KEY----- or similar")
	}
	pair, err := matching(chain, keys)
	if errors.Is(err, errEncrypted) {
		return nil, wrong(key, err, "is encrypted, and a node can't ask for its passphrase; decrypt it with: openssl pkey -in FILE -out NEWFILE")
	}
	if err != nil {
		for _, later := range chain[1:min(len(chain), longestChain)] {
			if _, err := matching([]*x509.Certificate{later}, keys); err == nil {
				return nil, wrong(certificate, err, "doesn't begin with the certificate that belongs to the key in %s; put the server's certificate first", key)
			}
		}
		return nil, wrong(key, err, "doesn't belong to the certificate in %s (%v); use the certificate and key that were created together", certificate, err)
	}
	const day = "2006-01-02 15:04 MST"
	switch leaf := pair.Leaf; {
	case now.After(leaf.NotAfter):
		return nil, wrong(certificate, nil, "expired on %s; renew it", leaf.NotAfter.UTC().Format(day))
	case now.Before(leaf.NotBefore):
		return nil, wrong(certificate, nil, "is not valid before %s; check the clock of this machine", leaf.NotBefore.UTC().Format(day))
	case len(leaf.DNSNames) == 0 && len(leaf.IPAddresses) == 0:
		// Clients have ignored the common name for years (RFC 9525, section 6.1).
		return nil, wrong(certificate, nil, "has no host in its subject alternative names, so clients would reject it; issue it with -addext subjectAltName=DNS:NAME or similar")
	}
	return pair, nil
}

// unreadable returns why a file can't be read, and the remedy.
func unreadable(err error) string {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "doesn't exist; check the path"
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf("can't be read by user %d, which runs this process; change the file's owner with chown, or allow its group to read it with chmod g+r", os.Geteuid())
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}
	return fmt.Sprintf("can't be read: %v; use a PEM file", err)
}

// unknownBlocks hold certificates in forms that crypto/x509 doesn't read, with the command
// that converts them.
var unknownBlocks = map[string]string{
	"PKCS7":               "openssl pkcs7 -print_certs -in FILE -out NEWFILE",
	"TRUSTED CERTIFICATE": "openssl x509 -in FILE -out NEWFILE",
	"X509 CERTIFICATE":    "openssl x509 -in FILE -out NEWFILE",
}

var indented = regexp.MustCompile(`(?m)^[ \t]+`)

// ReadPEM returns every certificate and private key of a PEM file, or an error that
// begins with a verb. Other blocks, such as parameters, are skipped. Files that were joined
// without a line break between them are read like others.
func ReadPEM(data []byte) (certificates []*x509.Certificate, keys []*pem.Block, err error) {
	return readPEM(data, func(_ []byte, err error) error {
		return fmt.Errorf("contains an invalid certificate: %w; copy it again", err)
	})
}

// ReadAuthorities returns the certificates of a PEM file like [ReadPEM], except those that crypto/x509 rejects: bundles of
// companies often contain old ones, for example with a negative serial number. The result "rejected" holds an error that names
// each skipped certificate.
func ReadAuthorities(data []byte) (certificates []*x509.Certificate, rejected []error, err error) {
	certificates, _, err = readPEM(data, func(der []byte, err error) error {
		rejected = append(rejected, fmt.Errorf("certificate %s can't be read: %w", subjectOf(der), err))
		return nil
	})
	return certificates, rejected, err
}

// subjectOf returns the name of a certificate that crypto/x509 rejects, or its fingerprint if it has
// no readable name.
func subjectOf(der []byte) string {
	var certificate struct {
		Signed struct {
			Version                     int `asn1:"optional,explicit,default:0,tag:0"`
			Serial                      *big.Int
			Algorithm, Issuer, Validity asn1.RawValue
			Subject                     pkix.RDNSequence
		}
	}
	if _, err := asn1.Unmarshal(der, &certificate); err == nil && len(certificate.Signed.Subject) > 0 {
		return certificate.Signed.Subject.String()
	}
	return fmt.Sprintf("with the SHA-256 fingerprint %x", sha256.Sum256(der))
}

// readPEM implements [ReadPEM]. It passes each certificate that crypto/x509 rejects to the callback "invalid", and fails if the
// callback returns an error.
func readPEM(data []byte, invalid func(der []byte, err error) error) (certificates []*x509.Certificate, keys []*pem.Block, err error) {
	decoded, err := text.Decode(data, "")
	if err != nil && bytes.Contains(bytes.ReplaceAll(data, []byte{0}, nil), []byte("-----BEGIN ")) {
		return nil, nil, fmt.Errorf("isn't UTF-8: %w", err)
	}
	if err != nil {
		return nil, nil, nil // a binary file
	}
	decoded = indented.ReplaceAll(decoded, nil)
	decoded = bytes.ReplaceAll(decoded, []byte("----------BEGIN "), []byte("-----\n-----BEGIN "))
	begun := bytes.Count(decoded, []byte("-----BEGIN "))
	for block, rest := pem.Decode(decoded); block != nil; block, rest = pem.Decode(rest) {
		begun--
		switch command := unknownBlocks[block.Type]; {
		case command != "":
			return nil, nil, fmt.Errorf("contains a block of type %s; convert it with: %s", block.Type, command)
		case block.Type == "CERTIFICATE":
			c, err := x509.ParseCertificate(block.Bytes)
			if err == nil {
				certificates = append(certificates, c)
			} else if err = invalid(block.Bytes, err); err != nil {
				return nil, nil, err
			}
		case strings.HasSuffix(block.Type, "PRIVATE KEY"):
			keys = append(keys, block)
		}
	}
	if begun != 0 {
		return nil, nil, errors.New("contains a damaged PEM block; each needs its -----BEGIN and -----END lines, and base64 between them")
	}
	return certificates, keys, nil
}

// longestChain limits how many certificates and how many keys are tried in the search for a matching pair. Untrusted users can
// upload both, and each try with an enormous key takes a tenth of a second.
const longestChain = 10

var errEncrypted = errors.New("the private key is encrypted")

// matching pairs the chain with the key that belongs to its first certificate.
func matching(chain []*x509.Certificate, keys []*pem.Block) (*tls.Certificate, error) {
	var certPEM []byte
	for _, c := range chain {
		certPEM = append(certPEM, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})...)
	}
	var first error
	for _, key := range keys[:min(len(keys), longestChain)] {
		pair, err := tls.X509KeyPair(certPEM, pem.EncodeToMemory(key))
		if err == nil {
			pair.Leaf = chain[0]
			return &pair, nil
		}
		if key.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(key.Headers["Proc-Type"], "ENCRYPTED") {
			err = errEncrypted
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

// EncodePair returns a certificate with its chain, and its key, in PEM.
func EncodePair(pair *tls.Certificate) (certPEM, keyPEM []byte, err error) {
	for _, c := range pair.Certificate {
		certPEM = append(certPEM, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c})...)
	}
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return certPEM, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), err
}

// MissingIssuer returns a warning if a chain lacks the certificate that issued its first one
// and this machine doesn't trust that issuer. It is empty otherwise.
func MissingIssuer(pair *tls.Certificate) string {
	leaf := pair.Leaf
	if bytes.Equal(leaf.RawIssuer, leaf.RawSubject) {
		return "" // self-signed
	}
	for _, der := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil && bytes.Equal(c.RawSubject, leaf.RawIssuer) {
			return ""
		}
	}
	if _, err := leaf.Verify(x509.VerifyOptions{CurrentTime: leaf.NotBefore}); err == nil {
		return ""
	}
	return fmt.Sprintf("clients that don't trust its issuer %s directly will refuse it; if that is an intermediate authority, append its certificate to the file", leaf.Issuer)
}
