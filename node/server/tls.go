package server

import "crypto/tls"

// Certificates provides the certificate of a TLS listener. It is called for each handshake,
// from many goroutines, so that a certificate can change while connections continue.
type Certificates interface {
	// GetCertificate returns the certificate for a ClientHello. An error ends the handshake. It
	// is not logged, because net/http would add the client's address.
	GetCertificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error)
}

// tlsConfig returns the configuration of a listener: TLS 1.3, or 1.2 with forward secrecy (RFC
// 9325, sections 3.1.1 and 4.1; Go's default cipher suites), HTTP/2 and HTTP/1.1. It also accepts
// the ALPN protocol acme-tls/1, by which a certificate authority validates a name (RFC 8737,
// section 3); net/http then closes the connection.
func tlsConfig(certificates Certificates) *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"h2", "http/1.1", "acme-tls/1"},
		GetCertificate: certificates.GetCertificate,
	}
}
