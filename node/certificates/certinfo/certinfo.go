// Package certinfo defines the types in which a node describes certificates. The command line decodes them without the code that
// orders and stores certificates.
package certinfo

import "time"

// Info describes a certificate.
type Info struct {
	Domain    string    `json:"domain"`
	Owner     string    `json:"owner,omitempty"`
	Kind      string    `json:"source"` // "own": uploaded; "acme": issued for the cluster; "files": from --gateway-tls-cert of the node
	Names     []string  `json:"names,omitempty"`
	Issuer    string    `json:"issuer,omitempty"`
	Serial    string    `json:"serial,omitempty"` // hexadecimal
	NotBefore time.Time `json:"not_before,omitzero"`
	NotAfter  time.Time `json:"not_after,omitzero"`
	UpdatedAt time.Time `json:"updated_at,omitzero"`

	// Warning explains why clients may reject the certificate.
	Warning string `json:"warning,omitempty"`

	// Nodes has the certificate that each node serves, after a change.
	Nodes []Served `json:"nodes,omitempty"`

	// Problem explains why the certificate isn't served or is missing, and the remedy. It is empty if
	// there is no problem.
	Problem string `json:"problem,omitempty"`
}

// Served is the certificate that clients get from one node.
type Served struct {
	Node    string `json:"node"`
	Serial  string `json:"serial,omitempty"` // hexadecimal; empty if the node serves no certificate, or the serial is unknown
	Current bool   `json:"current"`          // the node serves the new certificate
	Text    string `json:"text"`             // description, with the remedy if it serves another one
}

// certificateWarning is how long before its expiry a certificate is reported as expiring. The period is capped at a sixth of the
// certificate's lifetime. Automatic renewal begins when a third is left, so by then it should have succeeded.
const certificateWarning = 14 * 24 * time.Hour

// WarnAt returns when to report that the certificate expires.
func (i Info) WarnAt() time.Time {
	return i.NotAfter.Add(-min(certificateWarning, i.NotAfter.Sub(i.NotBefore)/6))
}

// ExpiresSoon reports whether the certificate should have been replaced already.
func (i Info) ExpiresSoon(now time.Time) bool { return !now.Before(i.WarnAt()) }
