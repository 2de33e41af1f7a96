package catalog

import (
	"cmp"
	"iter"
	"strings"
)

// Limits of a login. Lengths are in bytes.
const (
	MaxPasswordHashBytes = 512
	MaxFactorBytes       = 1 << 10
	MaxRecoveryCodes     = 16
)

// Login is how a user signs in. It is a separate object, so that changes to the user can neither reveal nor lose it. A user
// without a login can only sign in with an operator's links. A login has the same ID as its user.
type Login struct {
	ID string `json:"id"`

	// Email is the address that an identity provider must confirm when the user first signs in
	// with it. Only operators can set it; otherwise a user could enter someone else's address
	// and wait for them to sign in. Lower case, unique, may be empty.
	Email string `json:"email,omitempty"`

	// Disabled ends the user's sessions, and prevents signing in. The user's tokens are kept, but are rejected meanwhile.
	Disabled bool `json:"disabled,omitempty"`

	// Password is a hash in the PHC string format, with its parameters, or empty if there is no
	// password.
	Password string `json:"password,omitempty" audit:"secret"`

	Factor   *Factor   `json:"factor,omitempty" audit:"secret"` // nil without a second factor
	Identity *Identity `json:"identity,omitempty"`              // nil if none is linked yet

	Meta
}

// Factor is a second factor: time-based one-time passwords (RFC 6238).
type Factor struct {
	Sealed    []byte   `json:"sealed" audit:"secret"`             // the shared secret, encrypted with a data key
	Confirmed bool     `json:"confirmed"`                         // whether the user has entered a valid code; before that, it isn't required
	Step      uint64   `json:"step,omitempty"`                    // time step of the last code used; codes up to this step are rejected
	Recovery  []string `json:"recovery,omitempty" audit:"secret"` // SHA-256 of the remaining recovery codes, hex
}

// Identity is an account at an OpenID provider. Its issuer and subject together are unique and
// never reused (OpenID Connect Core 1.0, section 2).
type Identity struct {
	Issuer  string `json:"issuer"`
	Subject string `json:"subject"`
}

func (l *Login) kind() Kind    { return KindLogin }
func (l *Login) id() string    { return l.ID }
func (l *Login) label() string { return l.ID }

// cascade deletes the sessions and sign-in links of a user who was disabled.
func (l *Login) cascade(tx *transaction, after object) {
	is, ok := after.(*Login)
	becomesDisabled := ok && is.Disabled && !l.Disabled
	if !becomesDisabled {
		return
	}

	removeAll(tx, tx.SessionsOf(l.ID))
	removeAll(tx, tx.SignInLinksOf(l.ID))
}

func (l *Login) check(c *checker, before object) {
	was, _ := before.(*Login)
	was = cmp.Or(was, &Login{})

	if c.tx.User(l.ID) == nil {
		c.fail("id", CodeUserNotFound, "no user has the ID %s", quoted(l.ID))
	}
	if !c.mayActFor(l.ID) {
		c.fail("id", CodeForbidden, "only the user or an operator can change how a user signs in")
	}

	l.checkEmail(c, was)
	c.operatorOnly("disabled", l.Disabled != was.Disabled)
	c.text("password", l.Password, MaxPasswordHashBytes)

	if f := l.Factor; f != nil {
		c.bytes("factor.sealed", f.Sealed, MaxFactorBytes)
		c.count("factor.recovery", len(f.Recovery), MaxRecoveryCodes, "recovery codes", "create fewer")
		for i, hash := range f.Recovery {
			c.sha256Hex(at("factor.recovery", i, ""), hash)
		}
	}

	if i := l.Identity; i != nil {
		c.operatorOnly("identity", was.Identity == nil || *was.Identity != *i)
		c.required("identity.issuer", i.Issuer, MaxURLBytes)
		c.required("identity.subject", i.Subject, MaxNameBytes)
		if other := c.tx.LoginByIdentity(i.Issuer, i.Subject); other != nil && other.ID != l.ID {
			c.fail("identity.subject", CodeDuplicate, "is already linked to another user")
		}
	}
}

func (l *Login) checkEmail(c *checker, before *Login) {
	if l.Email == "" || !c.text("email", l.Email, MaxNameBytes) {
		return
	}

	l.Email = strings.ToLower(l.Email)
	c.operatorOnly("email", l.Email != before.Email)
	if !isEmailAddress(l.Email) {
		c.fail("email", CodeTextInvalid, "must be an e-mail address, such as kim@example.com")
	}
	if other := c.tx.LoginByEmail(l.Email); other != nil && other.ID != l.ID {
		c.fail("email", CodeDuplicate, "is already used by another user")
	}
}

// checkDelete prevents users from deleting what only operators may change.
func (l *Login) checkDelete(c *checker) { c.operatorOnly("", true) }

func (l *Login) identityKey() string {
	if l.Identity == nil {
		return ""
	}
	return join(l.Identity.Issuer, l.Identity.Subject)
}

// Login returns the login of a user, by the user's ID, or nil.
func (v *View) Login(userID string) *Login { return get[Login](v, byID, userID) }

// LoginByEmail returns the login with an e-mail address, in lower case, or nil.
func (v *View) LoginByEmail(email string) *Login { return get[Login](v, byName, email) }

// LoginByIdentity returns the login with a linked account, or nil.
func (v *View) LoginByIdentity(issuer, subject string) *Login {
	if issuer == "" || subject == "" {
		return nil
	}
	return get[Login](v, byServed, join(issuer, subject))
}

// IsDisabled reports whether an operator has disabled a user. The user's memberships and
// notifications stay for later, but must have no effect.
func (v *View) IsDisabled(userID string) bool {
	l := v.Login(userID)
	return l != nil && l.Disabled
}

// Logins returns all logins, ordered by the user's ID.
func (v *View) Logins() iter.Seq[*Login] { return list[Login](v, byID, "") }
