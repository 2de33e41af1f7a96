package config

import (
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/node/server"
)

// GatewayTLS configures the public HTTPS listener.
type GatewayTLS struct {
	Listen      string
	Certificate string // path of a PEM file; empty: only the cluster's certificates are used
	Key         string // path of a PEM file; empty if Certificate is
	HTTP3       bool
}

// gatewayTLS checks the flags of the HTTPS listener. It also reads the certificate and
// its key, because otherwise a wrong key would only show at the first handshake, when
// the node already receives traffic.
func (v *validator) gatewayTLS(c *Config) *GatewayTLS {
	const listen, cert, key = "gateway-tls-listen", "gateway-tls-cert", "gateway-tls-key"
	if c.HSTS < 0 {
		v.wrong("hsts", c.HSTS.String(), "must not be negative; use a duration such as 720h, or 0s to disable it")
	}
	if c.GatewayTLSListen == "" || c.GatewayTLSListen == "off" || c.GatewayTLSListen == "auto" {
		const unused = "has no effect because the HTTPS listener is off; set --" + listen + ", for example to :8443"
		later := slices.Contains(laterPorts(c), 443)
		if c.HTTPSRedirect && !later {
			v.wrong("https-redirect", "true", unused)
		}
		if c.HTTP3 {
			v.wrong("http3", "true", unused)
		}
		if c.HSTS > 0 && !later && len(c.Proxies) == 0 {
			v.wrong("hsts", c.HSTS.String(), unused)
		}
		v.unused(unused, map[string]string{cert: c.GatewayTLSCert, key: c.GatewayTLSKey})
		return nil
	}
	s := &GatewayTLS{
		Listen:      v.address(listen, c.GatewayTLSListen),
		Certificate: c.GatewayTLSCert,
		Key:         c.GatewayTLSKey,
		HTTP3:       c.HTTP3,
	}
	v.pair(cert, s.Certificate, key, s.Key)
	return s
}

// laterPorts returns the ports that the gateway opens once it has an address. It returns no ports if the flags show that
// something else, such as a proxy, serves them. Cloudflare doesn't count as such a proxy, because it connects to these ports.
func laterPorts(c *Config) (ports []int) {
	const usual = ":8080"
	hasOwnProxy := slices.ContainsFunc(c.Proxies, func(proxy string) bool { return !isCloudflare(proxy) })
	if hasOwnProxy || len(c.ProxyProtocol) > 0 || c.GatewayTLSListen == "off" {
		return nil
	}
	if c.GatewayListen == usual {
		ports = append(ports, 80)
	}
	if c.GatewayTLSListen == "auto" && (c.GatewayListen == usual || strings.HasSuffix(c.GatewayListen, ":80")) {
		ports = append(ports, 443)
	}
	return ports
}

// AdminTLS configures the admin listener for HTTPS.
type AdminTLS struct {
	Listen      string
	Certificate string // path of a PEM file; empty: the cluster's certificates
	Key         string // path of a PEM file; empty if Certificate is
}

// adminTLS checks the flags of the admin listener for HTTPS.
func (v *validator) adminTLS(c *Config) *AdminTLS {
	const listen, cert, key = "admin-tls-listen", "admin-tls-cert", "admin-tls-key"
	if c.AdminTLSListen == "" || c.AdminTLSListen == "off" {
		const unused = "has no effect because the HTTPS listener is off; set --" + listen + ", for example to :8443"
		v.unused(unused, map[string]string{cert: c.AdminTLSCert, key: c.AdminTLSKey})
		return nil
	}
	s := &AdminTLS{Listen: v.address(listen, c.AdminTLSListen), Certificate: c.AdminTLSCert, Key: c.AdminTLSKey}
	if s.Certificate == "" && s.Key == "" && c.AdminURL == "" {
		v.wrong(listen, c.AdminTLSListen, "has no certificate; set --"+cert+" and --"+key+", or set --admin-url to a host for which the cluster has a certificate")
	}
	v.pair(cert, s.Certificate, key, s.Key)
	return s
}

// pair checks a certificate and its key. Both may be empty.
func (v *validator) pair(cert, certFile, key, keyFile string) {
	switch {
	case certFile == "" && keyFile == "":
		return // the cluster's certificates are used
	case certFile == "":
		v.wrong(cert, "", "is required by --"+key+"; set it to the PEM file of the certificate, or set neither to use the cluster's certificates")
		return
	case keyFile == "":
		v.wrong(key, "", "is required by --"+cert+"; set it to the PEM file of the certificate's private key")
		return
	}
	if _, err := server.CheckFiles(certFile, keyFile, time.Now()); err != nil {
		field, value, message := cert, certFile, err.Error()
		if wrong, ok := errors.AsType[*server.FileError](err); ok {
			message = wrong.Message
			if wrong.Key {
				field, value = key, keyFile
			}
		}
		v.wrong(field, value, message)
	}
}

// authorities returns the system's certificate authorities plus those in a PEM file, or
// nil if path is empty.
func (v *validator) authorities(field, path string) *x509.CertPool {
	if path == "" {
		return nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		v.wrong(field, path, unreadable(err))
		return nil
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool() // the system has none; use only those in the file
	}
	certificates, rejected, err := server.ReadAuthorities(data)
	for _, problem := range rejected {
		v.warn(field, path, problem.Error()+"; it is not trusted")
	}
	switch {
	case err != nil:
		v.wrong(field, path, err.Error())
		return nil
	case len(certificates) == 0 && len(rejected) == 0:
		v.wrong(field, path, "contains no certificate; use a PEM file with a BEGIN CERTIFICATE line")
		return nil
	}
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// systemAuthorities warns about an SSL_CERT_FILE without effect, which crypto/x509 ignores silently.
func (v *validator) systemAuthorities() {
	path := os.Getenv(trust.Variable)
	if path == "" {
		return
	}
	if data, err := os.ReadFile(path); err != nil {
		v.warnings = append(v.warnings, fmt.Errorf("%s %q: %s", trust.Variable, path, unreadable(err)))
	} else if !x509.NewCertPool().AppendCertsFromPEM(data) {
		v.warnings = append(v.warnings, fmt.Errorf("%s %q: contains no certificate; use a PEM file in UTF-8 with a BEGIN CERTIFICATE line", trust.Variable, path))
	}
}

// ACME configures the issuers of certificates.
type ACME struct {
	Directories []string // URLs in order of preference; none: certificates are only uploaded
	LetsEncrypt string   // directory URL to use once Let's Encrypt's terms are accepted; empty if --acme-directory is set
	Email       string
	Bindings    map[string]Binding // by directory URL, for issuers that require one
	DNSHook     string             // path of a program; empty: none
}

// Binding is an external account binding: the credentials of an account that already
// exists at the issuer (RFC 8555, section 7.3.4).
type Binding struct {
	KeyID string
	Key   string // MAC key in base64url without padding
}

// letsEncrypt is the directory URL of Let's Encrypt (https://letsencrypt.org/docs/acme-protocol-updates/).
const letsEncrypt = "https://acme-v02.api.letsencrypt.org/directory"

// acme checks the flags for certificate issuers.
func (v *validator) acme(c *Config) (s ACME) {
	const directory, email = "acme-directory", "acme-email"
	if strings.Join(c.ACMEDirectory, "") == "" {
		s.LetsEncrypt = letsEncrypt
	}
	for _, text := range c.ACMEDirectory {
		switch text {
		case "", "off":
			continue
		case "letsencrypt":
			text = letsEncrypt
		}
		switch u := webURL(text); {
		case u == nil || u.Scheme != "https" || u.User != nil || u.Fragment != "":
			v.wrong(directory, text, "must be letsencrypt or the https URL of an ACME directory, such as "+letsEncrypt) // RFC 8555, section 6.1
		case slices.Contains(s.Directories, text):
			v.wrong(directory, text, "is given twice; remove one")
		default:
			s.Directories = append(s.Directories, text)
		}
	}
	s.Bindings = v.bindings("acme-credentials", c.ACMECredentials, s.Directories)
	s.DNSHook = v.program("acme-dns-hook", c.ACMEHook)
	if s.Email = c.ACMEEmail; s.Email != "" && !text.IsAddress(s.Email) {
		v.wrong(email, s.Email, "must be an e-mail address, such as certificates@example.org")
	}
	return s
}

// bindings reads a file with lines of the form DIRECTORY KEY-ID KEY. Errors give only the
// number of a line, because its content is secret.
func (v *validator) bindings(field, path string, directories []string) map[string]Binding {
	if path == "" {
		return nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		v.wrong(field, path, unreadable(err))
		return nil
	}
	content := text.Secret(data)
	if strings.Contains(content, "\x00") {
		v.wrong(field, path, text.ZeroBytes)
		return nil
	}

	all := make(map[string]Binding)
	number := 0
	for line := range strings.Lines(content) {
		number++
		f := strings.Fields(line)
		if len(f) == 0 || strings.HasPrefix(f[0], "#") {
			continue
		}
		at := path + ":" + strconv.Itoa(number)
		if len(f) != 3 {
			v.wrong(field, at, "must have the form DIRECTORY KEY-ID HMAC-KEY, such as https://ca.example/directory kid-1 c2VjcmV0")
			continue
		}
		key := strings.TrimRight(f[2], "=")
		if _, err := base64.RawURLEncoding.DecodeString(key); err != nil {
			v.wrong(field, at, "the HMAC key is not base64url; copy it exactly as the issuer shows it")
		}
		if !slices.Contains(directories, f[0]) {
			v.wrong(field, at, "the issuer is not in --acme-directory; add it there, or remove this line")
		}
		all[f[0]] = Binding{KeyID: f[1], Key: key}
	}
	return all
}
