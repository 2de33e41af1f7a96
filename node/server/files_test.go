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
		"certificate and key":                 {certPEM, keyPEM, false, ""},
		"chain":                               {slices.Concat(certPEM, authorityPEM), keyPEM, false, ""},
		"both in one file":                    {slices.Concat(keyPEM, certPEM), slices.Concat(keyPEM, certPEM), false, ""},
		"text around the certificate":         {slices.Concat([]byte("subject=get.acme.org\n"), certPEM), keyPEM, false, ""},
		"missing certificate file":            {nil, keyPEM, false, "doesn't exist; check the path"},
		"missing key file":                    {certPEM, nil, true, "doesn't exist; check the path"},
		"key instead of certificate":          {keyPEM, keyPEM, false, "contains no PEM certificate; use a PEM file with the server's certificate"},
		"certificate instead of key":          {certPEM, certPEM, true, "contains no PEM private key; use the file that begins with"},
		"truncated certificate":               {truncated(certPEM), keyPEM, false, "contains an invalid certificate"},
		"truncated key":                       {certPEM, truncated(keyPEM), true, "doesn't belong to the certificate in"},
		"key of another certificate":          {certPEM, otherKey, true, "use the certificate and key that were created together"},
		"chain in the wrong order":            {slices.Concat(otherCert, certPEM), keyPEM, false, "put the server's certificate first"},
		"encrypted key":                       {certPEM, pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte{1}}), true, "decrypt it with: openssl pkey"},
		"encrypted key in the legacy format":  {certPEM, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}, Bytes: []byte{1}}), true, "decrypt it with: openssl pkey"},
		"expired certificate":                 {expiredCert, expiredKey, false, "expired on"},
		"certificate that isn't valid yet":    {futureCert, futureKey, false, "is not valid before"},
		"certificate without names":           {namelessCert, namelessKey, false, "has no host in its subject alternative names"},
		"certificate for an IP address":       {addressCert, addressKey, false, ""},
		"chain without the key's certificate": {slices.Concat(certPEM, authorityPEM), otherKey, true, "created together"},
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
			if !errors.As(err, &wrong) {
				t.Fatalf("got %v", err)
			}
			if wrong.Key != tt.inKey || !strings.Contains(wrong.Message, tt.message) {
				t.Errorf("got key %v, %q; want key %v, %q", wrong.Key, wrong.Message, tt.inKey, tt.message)
			}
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
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("got %v, want %q", err, tt.err)
				}
				return
			}
			require.NoError(t, err)
			if len(pair.Certificate) != 2 || !bytes.Equal(pair.Certificate[1], a.root.Raw) {
				t.Errorf("got %d certificates, want the leaf and its issuer", len(pair.Certificate))
			}
			certPEM, keyPEM, err := EncodePair(pair)
			if err != nil || !bytes.Equal(certPEM, slices.Concat(leaf, issuer)) {
				t.Errorf("EncodePair returned %s, %v", certPEM, err)
			}
			_, err = tls.X509KeyPair(certPEM, keyPEM)
			assert.NoError(t, err)
		})
	}
}

func TestMissingIssuer(t *testing.T) {
	a := newAuthority(t)
	leaf, key := a.issue(t, "get.acme.org", nil)
	issuer := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: a.root.Raw})
	for _, tt := range []struct {
		cert []byte
		want string
	}{{leaf, "test authority"}, {slices.Concat(leaf, leaf), "test authority"}, {slices.Concat(leaf, issuer), ""}} {
		pair, err := CheckPair("c", "k", tt.cert, key, time.Now())
		require.NoError(t, err)
		if got := MissingIssuer(pair); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("got %q, want %q", got, tt.want)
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
				t.Errorf("got %q, want %q", got, tt.want)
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
