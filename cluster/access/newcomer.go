package access

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// newcomer is an account at the identity provider that has passed all checks of a sign-in, but whose subject and e-mail address
// belong to no user. With an invitation, it can become a user.
type newcomer struct {
	Identity catalog.Identity `json:"identity"`
	Email    string           `json:"email"`
	Expires  time.Time        `json:"expires"`
}

// NewcomerError is the *[RefusedError] for an account at the identity provider that belongs to no user, not even
// a disabled one. See [Control.BeginJoin].
type NewcomerError struct{ account newcomer }

func (e *NewcomerError) Error() string { return e.Unwrap().Error() }

func (e *NewcomerError) Unwrap() error { return unknownAddress(e.account.Email) }

// proofName returns the name under which a newcomer is sealed, so that the proof is valid for only one invitation.
func proofName(secret string) string { return "newcomer/" + Hash(secret) }

// BeginJoin returns a proof of a newcomer's sign-in, which the browser keeps while the person chooses a name. It is
// valid on all nodes, for the invitation with the secret. Error: [ErrUnknownSecret].
func (c *Control) BeginJoin(secret string, signIn *NewcomerError) (proof string, expires time.Time, err error) {
	view, i, _ := c.invitation(secret)
	if i == nil {
		return "", time.Time{}, ErrUnknownSecret
	}
	if c.sealer == nil {
		return "", time.Time{}, errNoSealer
	}

	plain, err := json.Marshal(signIn.account)
	if err != nil {
		return "", time.Time{}, err
	}
	sealed, err := c.sealer.Seal(view, proofName(secret), plain)
	return base64of(sealed), signIn.account.Expires, err
}

// NewcomerEmail returns the address in a proof from [Control.BeginJoin], or "" if the proof isn't valid.
func (c *Control) NewcomerEmail(secret, proof string) string {
	who := c.openProof(secret, proof)
	if who == nil {
		return ""
	}
	return who.Email
}

// openProof returns the newcomer in a proof, or nil if the proof is invalid, expired or for another invitation.
func (c *Control) openProof(secret, proof string) *newcomer {
	if c.sealer == nil || proof == "" {
		return nil
	}

	sealed, err := unbase64(proof)
	if err != nil {
		return nil
	}
	plain, err := c.sealer.Open(c.catalog.View(), proofName(secret), sealed)
	if err != nil {
		return nil
	}

	var who newcomer
	if json.Unmarshal(plain, &who) != nil || !c.now().Before(who.Expires) {
		return nil
	}
	return &who
}

// FinishJoin accepts an invitation for the newcomer in a proof. It creates the user with the provider's subject
// and address, its role and a session atomically. Errors: [ErrUnknownSecret], *[FieldError], *[RefusedError].
func (c *Control) FinishJoin(ctx context.Context, v Visit, secret, proof, name string) (opened Opened, err error) {
	defer func() { c.metrics.signIn(catalog.SignInByInvitation, err) }()

	who := c.openProof(secret, proof)
	if who == nil {
		return Opened{}, refuse("Your sign-in at the identity provider has expired, or was made in another browser. Sign in there again.")
	}

	// The command needs the node's rights to set a subject and an address. These rights also allow reserved names, so
	// the name is checked here, with the user's rights and the latest catalog.
	if c.refresh != nil {
		c.getChanges()
	}
	view, i, _ := c.invitation(secret)
	if i == nil {
		return Opened{}, ErrUnknownSecret
	}
	user, err := c.invitedUser(view, name)
	if err != nil {
		return Opened{}, err
	}

	login := &catalog.Login{ID: user.ID, Email: who.Email, Identity: &who.Identity}
	opened, session := c.begin(user, v, catalog.SignInByProvider)
	if err := c.propose(ctx, c.Command(actorOf(user).Delegated(), joining(view, i, user, login, session)...)); err != nil {
		return Opened{}, accountRefused(invitationGone(err))
	}

	c.knowDevice(view, login, &opened)
	return opened, nil
}

// accountRefused converts the catalog's refusal of a newcomer's subject or address to a *[RefusedError].
func accountRefused(err error) error {
	refusal, _ := errors.AsType[catalog.Refusal](err)
	for _, e := range refusal {
		if e.Kind != catalog.KindLogin {
			continue
		}
		if e.Code == catalog.CodeDuplicate {
			return refuse("A user already has this account or its e-mail address. Sign in first, then accept the invitation.")
		}
		return refuse("The identity provider sent an invalid account: " + e.Field + " " + e.Message + ". Ask an operator to check the provider.")
	}
	return err
}
