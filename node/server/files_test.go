package server

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCheckFiles(t *testing.T) {
	a := newAuthority(t)
	certPEM, keyPEM := a.issue(t, "get.acme.org", nil)
	otherCert, otherKey := a.issue(t, "get.acme.org", nil)
	authorityPEM := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.root.Raw})
	expiredCert, expiredKey := a.issue(t, "get.acme.org", func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
	})
	futureCert, futureKey := a.issue(t, "get.acme.org", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(30 * time.Minute) })
	namelessCert, namelessKey := a.issue(t, "", func(c *x509.Certificate) { c.DNSNames = nil })
	addressCert, addressKey := a.issue(t, "", func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = nil, []net.IP{net.IPv6loopback} })

	tests := map[string]struct {
		cert, key []byte // nil: no file
		inKey     bool   // the error is in the key's file
		message   string // "": the files are valid
	}{
		"certificate and key":         {cert: certPEM, key: keyPEM},
		"chain":                       {cert: slices.Concat(certPEM, authorityPEM), key: keyPEM},
		"both in one file":            {cert: slices.Concat(keyPEM, certPEM), key: slices.Concat(keyPEM, certPEM)},
		"text around the certificate": {cert: slices.Concat([]byte("subject=get.acme.org\n"), certPEM), key: keyPEM},
		"missing certificate file":    {key: keyPEM, message: "doesn't exist; check the path"},
		"missing key file":            {cert: certPEM, inKey: true, message: "doesn't exist; check the path"},
		"key instead of certificate":  {cert: keyPEM, key: keyPEM, message: "contains no PEM certificate; use a PEM file with the server's certificate"},
		"certificate instead of key":  {cert: certPEM, key: certPEM, inKey: true, message: "contains no PEM private key; use the file that begins with"},
		"truncated certificate":       {cert: truncated(certPEM), key: keyPEM, message: "contains an invalid certificate"},
		"truncated key":               {cert: certPEM, key: truncated(keyPEM), inKey: true, message: "doesn't belong to the certificate in"},
		"key of another certificate":  {cert: certPEM, key: otherKey, inKey: true, message: "use the certificate and key that were created together"},
		"chain in the wrong order":    {cert: slices.Concat(otherCert, certPEM), key: keyPEM, message: "put the server's certificate first"},
		"encrypted key": {
			cert:    certPEM,
			key:     pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}}),
			inKey:   true,
			message: "decrypt it with: openssl pkey",
		},
		"encrypted key in the legacy format": {
			cert:    certPEM,
			key:     pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}, Bytes: []byte{1}}),
			inKey:   true,
			message: "decrypt it with: openssl pkey",
		},
		"expired certificate":                 {cert: expiredCert, key: expiredKey, message: "expired on"},
		"certificate that isn't valid yet":    {cert: futureCert, key: futureKey, message: "is not valid before"},
		"certificate without names":           {cert: namelessCert, key: namelessKey, message: "has no host in its subject alternative names"},
		"certificate for an IP address":       {cert: addressCert, key: addressKey},
		"chain without the key's certificate": {cert: slices.Concat(certPEM, authorityPEM), key: otherKey, inKey: true, message: "created together"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			d := newPairDir(t)
			for path, data := range map[string][]byte{d.cert: tt.cert, d.key: tt.key} {
				if data == nil {
					continue
				}
				require.NoError(t, os.WriteFile(path, data, 0o600))
			}
			_, err := CheckFiles(d.cert, d.key, time.Now())
			if tt.message == "" {
				assert.NoError(t, err)
				return
			}
			var wrong *FileError
			require.ErrorAs(t, err, &wrong)
			assert.Equal(t, tt.inKey, wrong.Key, "whether the error blames the key file: %v", err)
			assert.Contains(t, wrong.Message, tt.message, "Message")

			if want := map[bool]string{false: d.cert, true: d.key}[tt.inKey]; wrong.Path != want {
				t.Errorf("path %s, want %s", wrong.Path, want)
			}
		})
	}
}

func TestCheckPairReadsTheWholeChain(t *testing.T) {
	a := newAuthority(t)
	leaf, key := a.issue(t, "get.acme.org", nil)
	_, otherKey := a.issue(t, "get.acme.org", nil)
	issuer := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.root.Raw})
	parameters := []byte("-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n")
	bom := []byte("\uFEFF")
	utf16 := func(text []byte) []byte {
		out := []byte{0xFF, 0xFE}
		for _, b := range text {
			out = append(out, b, 0)
		}
		return out
	}
	for name, tt := range map[string]struct {
		cert, key []byte
		err       string // empty: both certificates are read
	}{
		"plain PEM":                        {slices.Concat(leaf, issuer), key, ""},
		"joined without a line break":      {slices.Concat(bytes.TrimSpace(leaf), issuer), key, ""},
		"with byte order marks":            {slices.Concat(bom, leaf, bom, issuer), slices.Concat(bom, key), ""},
		"in UTF-16":                        {utf16(slices.Concat(leaf, issuer)), utf16(key), ""},
		"in UTF-16 without a mark":         {utf16(slices.Concat(leaf, issuer))[2:], key, "save the file as UTF-8"},
		"with CR line endings":             {bytes.ReplaceAll(slices.Concat(leaf, issuer), []byte("\n"), []byte("\r")), key, ""},
		"indented, as in a YAML file":      {bytes.ReplaceAll(slices.Concat(leaf, issuer), []byte("\n"), []byte("\n    ")), key, ""},
		"key after EC parameters":          {slices.Concat(leaf, issuer), slices.Concat(parameters, key), ""},
		"key after another key":            {slices.Concat(leaf, issuer), slices.Concat(otherKey, key), ""},
		"truncated second certificate":     {slices.Concat(leaf, issuer[:len(issuer)-30]), key, "contains a damaged PEM block"},
		"second in OpenSSL's trust format": {slices.Concat(leaf, bytes.ReplaceAll(issuer, []byte("CERTIFICATE"), []byte("TRUSTED CERTIFICATE"))), key, "openssl x509"},
		"key without its first line":       {slices.Concat(leaf, issuer), key[30:], "contains no PEM private key"},
	} {
		t.Run(name, func(t *testing.T) {
			pair, err := CheckPair("c", "k", tt.cert, tt.key, time.Now())
			if tt.err != "" {
				assert.ErrorContains(t, err, tt.err)
				return
			}
			require.NoError(t, err)
			require.Equal(t, 2, len(pair.Certificate), "certificates in the chain: want the leaf and its issuer")
			assert.Equal(t, a.root.Raw, pair.Certificate[1], "the second certificate must be the issuer's")

			certPEM, keyPEM, err := EncodePair(pair)
			require.NoError(t, err)
			assert.Equal(t, string(slices.Concat(leaf, issuer)), string(certPEM), "encoded chain")

			_, err = tls.X509KeyPair(certPEM, keyPEM)
			assert.NoError(t, err)
		})
	}
}

func TestMissingIssuer(t *testing.T) {
	a := newAuthority(t)
	leaf, key := a.issue(t, "get.acme.org", nil)
	issuer := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.root.Raw})
	for name, tt := range map[string]struct {
		cert []byte
		want string
	}{
		"leaf alone":      {cert: leaf, want: "test authority"},
		"leaf twice":      {cert: slices.Concat(leaf, leaf), want: "test authority"},
		"leaf and issuer": {cert: slices.Concat(leaf, issuer)},
	} {
		pair, err := CheckPair("c", "k", tt.cert, key, time.Now())
		require.NoError(t, err, name)

		if tt.want == "" {
			assert.Empty(t, MissingIssuer(pair), name)
		} else {
			assert.Contains(t, MissingIssuer(pair), tt.want, name)
		}
	}
}

// truncated returns a PEM block with only the first half of its content.
func truncated(data []byte) []byte {
	block, _ := pem.Decode(data)
	block.Bytes = block.Bytes[:len(block.Bytes)/2]
	return pem.EncodeToMemory(block)
}

func TestUnreadableFileErrors(t *testing.T) {
	tests := map[string]struct {
		err  error
		want string
	}{
		"no permission": {&fs.PathError{Op: "open", Path: "/tls.key", Err: fs.ErrPermission}, "allow its group to read it with chmod g+r"},
		"directory":     {&fs.PathError{Op: "read", Path: "/etc", Err: errors.New("is a directory")}, "can't be read: is a directory; use a PEM file"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			if got := unreadable(tt.err); !strings.Contains(got, tt.want) {
				t.Errorf("message about the unreadable file: got %q, want it to contain %q", got, tt.want)
			}
		})
	}
}

func TestWorldReadableKeyIsLogged(t *testing.T) {
	a := newAuthority(t)
	for mode, want := range map[os.FileMode]bool{0o600: false, 0o640: false, 0o644: true} {
		d := newPairDir(t)
		certPEM, keyPEM := a.issue(t, "get.acme.org", nil)
		d.write(t, certPEM, keyPEM)
		require.NoError(t, os.Chmod(d.key, mode))
		var log logBuffer
		_, err := OpenFiles(FilesOptions{Certificate: d.cert, Key: d.key, Logger: slog.New(slog.NewTextHandler(&log, nil))})
		require.NoError(t, err)
		if got := strings.Contains(log.String(), "can read the private key"); got != want {
			t.Errorf("mode %v: logged %v, want %v\n%s", mode, got, want, log.String())
		}
	}
}
