package wire

// NewCertificate is a certificate to upload for a domain, with its key.
type NewCertificate struct {
	Domain      string `json:"domain"`
	Certificate string `json:"certificate"` // PEM: the server's, then intermediate ones
	Key         string `json:"key"`         // PEM, not encrypted
}

// Renewal is a request to replace an issued certificate.
type Renewal struct {
	Revoke bool `json:"revoke"` // ask the issuer to revoke the old certificate, because its key may have leaked
}
