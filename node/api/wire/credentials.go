package wire

import "time"

// Credential has the visible data of a credential for a registry. The password can't be read.
type Credential struct {
	ID           string    `json:"id"`
	Owner        string    `json:"owner,omitempty"` // empty for the operator's
	Registry     string    `json:"registry"`
	Username     string    `json:"username"`
	TokenHost    string    `json:"token_host,omitempty"`
	ServePrivate bool      `json:"serve_private,omitempty"`
	CreatedAt    time.Time `json:"created_at,omitzero"`
	UpdatedAt    time.Time `json:"updated_at,omitzero"`
	Version      uint64    `json:"version,omitempty"` // of the catalog that changed it last
}

// NewCredential is the request body to set a credential.
type NewCredential struct {
	Credential
	Password string `json:"password"`
}
