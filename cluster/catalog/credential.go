package catalog

import (
	"bytes"
	"iter"
	"strings"
)

// Credential is a user name and a password for a container registry. The gateway uses it to pull more manifests of public images
// than the registry allows anonymously and, if the owner enables it, to serve private images to clients with a gateway token.
type Credential struct {
	ID       string `json:"id"`
	Owner    string `json:"owner,omitempty"` // empty for the operator's credential, for public images of every owner
	Registry string `json:"registry"`        // host[:port]; an owner has at most one credential for each
	Username string `json:"username"`

	// Sealed is the encrypted password, bound to "credential/ID". Only nodes can read it.
	Sealed []byte `json:"sealed" audit:"secret"`

	// TokenHost is the host[:port] of the token server that gets the password. It may be empty if the token server runs on the
	// registry's host, or is the known token server of a public registry.
	TokenHost string `json:"token_host,omitempty"`

	// ServePrivate allows serving private images to clients with a gateway token who may read the
	// owner's packages. It only applies to images with serve_with_stored_credentials.
	ServePrivate bool `json:"serve_private,omitempty"`

	Meta
}

// SealedName returns the name to which the password of a credential is bound.
func (cr *Credential) SealedName() string { return "credential/" + cr.ID }

func (cr *Credential) kind() Kind    { return KindCredential }
func (cr *Credential) id() string    { return cr.ID }
func (cr *Credential) label() string { return cr.Owner + "@" + cr.Registry }

func (cr *Credential) check(c *checker, before object) {
	if cr.Owner == "" {
		c.operatorOnly("owner", true)
		if cr.ServePrivate {
			// Otherwise, any owner could use a repository that only the operator may read.
			c.fail("serve_private", CodeFieldNotForType, "a credential for private images needs an owner")
		}
	} else {
		cr.Owner = c.owner(cr.Owner)
	}

	cr.Registry = c.registry("registry", cr.Registry)
	if c.required("username", cr.Username, MaxNameBytes) && strings.Contains(cr.Username, ":") {
		c.fail("username", CodeTextInvalid, "must not contain a colon, which separates name and password in HTTP Basic authentication") // RFC 7617 section 2
	}
	c.bytes("sealed", cr.Sealed, MaxSealedPasswordBytes)
	if cr.TokenHost != "" {
		cr.TokenHost = c.registry("token_host", cr.TokenHost)
	}

	// Users who may change a credential must not be able to send its password to another server.
	was, ok := before.(*Credential)
	keepsPassword := ok && bytes.Equal(was.Sealed, cr.Sealed)
	if keepsPassword && !cr.sameUse(was) {
		c.fail("sealed", CodeFieldIsMissing, "changing the registry, token server or owner of a credential requires its password")
	}

	if other := c.tx.CredentialFor(cr.Owner, cr.Registry); other != nil && other.ID != cr.ID {
		c.fail("registry", CodeDuplicate, "credential %s already exists for this registry", quoted(other.ID))
	}
}

// sameUse reports whether two credentials send their passwords to the same servers, for the same owner.
func (cr *Credential) sameUse(other *Credential) bool {
	return cr.Registry == other.Registry && cr.TokenHost == other.TokenHost && cr.Owner == other.Owner
}

// Credential returns the credential with an ID, or nil.
func (v *View) Credential(id string) *Credential { return get[Credential](v, byID, id) }

// CredentialFor returns an owner's credential for a registry, or nil. The operator's has an empty
// owner. The name must be the same: docker.io and registry-1.docker.io are different.
func (v *View) CredentialFor(owner, registry string) *Credential {
	return get[Credential](v, byOwner, join(owner, registry))
}

// Credentials returns all credentials, ordered by owner and registry.
func (v *View) Credentials() iter.Seq[*Credential] { return list[Credential](v, byOwner, "") }

// CredentialsOf returns an owner's credentials, ordered by registry. The operator's have an empty
// owner.
func (v *View) CredentialsOf(owner string) iter.Seq[*Credential] {
	return list[Credential](v, byOwner, join(owner, ""))
}

// DataKey encrypts secrets in the catalog. It is itself encrypted with the cluster key, so that a
// rotation of that key doesn't change the secrets.
type DataKey struct {
	ID            string `json:"id"`             // stored with each secret
	KeyGeneration int    `json:"key_generation"` // of the cluster key that encrypts it
	Wrapped       []byte `json:"wrapped" audit:"secret"`

	Meta
}

// Secret is a value that only nodes can read. It is encrypted with a [DataKey].
type Secret struct {
	ID     string `json:"id"`
	Name   string `json:"name"`                  // unique; what it is for, as "acme/certificates/…"
	Sealed []byte `json:"sealed" audit:"secret"` // contains the ID of its data key, and is bound to Name

	Meta
}

func (k *DataKey) kind() Kind    { return KindDataKey }
func (k *DataKey) id() string    { return k.ID }
func (k *DataKey) label() string { return k.ID }

func (k *DataKey) check(c *checker, _ object) {
	c.operatorOnly("id", true)
	c.bytes("wrapped", k.Wrapped, MaxCertificateBytes)
}

func (s *Secret) kind() Kind    { return KindSecret }
func (s *Secret) id() string    { return s.ID }
func (s *Secret) label() string { return s.Name }

func (s *Secret) check(c *checker, _ object) {
	c.operatorOnly("id", true)
	s.checkContent(c)
}

func (s *Secret) checkContent(c *checker) {
	c.required("name", s.Name, MaxSecretNameBytes)
	c.bytes("sealed", s.Sealed, MaxSecretBytes)
	if other := c.tx.SecretByName(s.Name); other != nil && other.ID != s.ID {
		c.fail("name", CodeDuplicate, "another secret already has this name")
	}
}

// bytes checks required binary data.
func (c *checker) bytes(field string, b []byte, limit int) {
	switch {
	case len(b) == 0:
		c.fail(field, CodeFieldIsMissing, "must not be empty")
	case len(b) > limit:
		c.fail(field, CodeFieldTooLong, "is %d bytes long, but the limit is %d", len(b), limit)
	}
}
