package access

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/text"
)

// NewUser has the data of a user to create.
type NewUser struct {
	Name     string
	Email    string // empty if no identity provider is used for the user
	Operator bool
	Password string // if empty, the user sets one with a sign-in link
}

// CreateUser creates a user on behalf of an operator. Errors: *[FieldError], a [catalog.Refusal].
func (c *Control) CreateUser(ctx context.Context, actor catalog.Actor, in NewUser) (*catalog.User, error) {
	user := &catalog.User{ID: catalog.NewID(), Name: in.Name, Operator: in.Operator}
	ops := []catalog.Op{{User: user, IfVersion: new(uint64)}}
	if err := checkEmail(in.Email); err != nil {
		return nil, err
	}
	if in.Email != "" || in.Password != "" {
		login := &catalog.Login{ID: user.ID, Email: in.Email}
		if in.Password != "" {
			if err := checkPassword(in.Name, in.Password); err != nil {
				return nil, err
			}
			var err error
			if login.Password, err = c.passwords.hash(ctx, true, in.Password); err != nil {
				return nil, err
			}
		}
		ops = append(ops, catalog.Op{Login: login, IfVersion: new(uint64)})
	}
	return user, c.propose(ctx, c.Command(actor, ops...))
}

// checkEmail rejects addresses that the catalog accepts but that nobody has.
func checkEmail(address string) error {
	if address == "" || text.IsAddress(address) {
		return nil
	}
	return &FieldError{"email", "must be an e-mail address without quotes and spaces, such as kim@example.com"}
}

// ErrNoUser is returned if no user has the given name.
var ErrNoUser = errors.New("user not found")

// ErrDisabled is returned if the user is disabled, so that a sign-in link wouldn't work.
var ErrDisabled = errors.New("the user is disabled")

// LoginChange has an operator's changes to how a user signs in. Nil fields stay unchanged.
type LoginChange struct {
	Email    *string // by which the identity provider identifies the user, or empty; unlinks the present account there
	Password *string // ends the user's sessions; the second factor stays
	Disabled *bool   // ends every session and invitation and refuses the tokens, or lets the user in again
}

// ChangeLogin changes how a user signs in, atomically and on behalf of an operator. Errors:
// [ErrNoUser], *[FieldError], a [catalog.Refusal].
func (c *Control) ChangeLogin(ctx context.Context, actor catalog.Actor, name string, change LoginChange) error {
	if change.Email != nil {
		if err := checkEmail(*change.Email); err != nil {
			return err
		}
	}
	hash := ""
	if change.Password != nil {
		if err := checkPassword(name, *change.Password); err != nil {
			return err
		}
		var err error
		if hash, err = c.passwords.hash(ctx, true, *change.Password); err != nil {
			return err
		}
	}
	end := nothing
	if change.Password != nil {
		end = sessions
	}
	return c.change(ctx, actor, name, end, func(l *catalog.Login) {
		if change.Email != nil {
			l.Email, l.Identity = *change.Email, nil
		}
		if change.Password != nil {
			l.Password = hash
		}
		if change.Disabled != nil {
			l.Disabled = *change.Disabled
		}
	})
}

// Reset removes a user's password, second factor and identity, and ends every session, token
// and invitation, for accounts that were taken over. The user continues with a sign-in link.
// Error: [ErrNoUser].
func (c *Control) Reset(ctx context.Context, actor catalog.Actor, name string) error {
	return c.change(ctx, actor, name, sessionsAndTokens, func(l *catalog.Login) { l.Password, l.Factor, l.Identity = "", nil, nil })
}

// ending selects what a change of a login revokes.
type ending int

const (
	nothing  ending = iota
	sessions        // and sign-in links
	sessionsAndTokens
)

// change changes a user's login on behalf of an operator, and revokes the credentials that end
// selects.
func (c *Control) change(ctx context.Context, actor catalog.Actor, name string, end ending, change func(*catalog.Login)) error {
	view := c.catalog.View()
	user := view.UserByName(name)
	if user == nil {
		return fmt.Errorf("%w: %s", ErrNoUser, name)
	}
	next, version := &catalog.Login{ID: user.ID}, uint64(0)
	if login := view.Login(user.ID); login != nil {
		clone := *login
		next, version = &clone, login.Version
	}
	change(next)
	left := func(view *catalog.View) (ops []catalog.Op) {
		if end != nothing {
			ops = endSessions(view, user.ID, "")
		}
		if end == sessionsAndTokens {
			for t := range view.TokensOf(user.ID) {
				if t.MadeBy == "" { // others are deleted with the token that created them
					ops = append(ops, remove(catalog.KindToken, t.ID))
				}
			}
		}
		if end == sessionsAndTokens || next.Disabled {
			// Someone who had access to the account could return with an invitation.
			for i := range view.Invitations() {
				if i.InvitedBy == user.ID {
					ops = append(ops, remove(catalog.KindInvitation, i.ID))
				}
			}
		}
		return ops
	}
	return c.changeAndEnd(ctx, actor, left, catalog.Op{Login: next, IfVersion: &version})
}

// endSessions returns operations that end a user's sessions, except for the one with the ID but, and
// delete unused sign-in links.
func endSessions(view *catalog.View, userID, but string) (ops []catalog.Op) {
	for s := range view.SessionsOf(userID) {
		if s.ID != but {
			ops = append(ops, remove(catalog.KindSession, s.ID))
		}
	}
	for l := range view.SignInLinksOf(userID) {
		ops = append(ops, remove(catalog.KindSignInLink, l.ID))
	}
	return ops
}

func remove(kind catalog.Kind, id string) catalog.Op {
	return catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}}
}

// changeAndEnd changes how a user signs in, and ends everything that was started before,
// including sessions that are started while the change is in progress, because an attacker may
// keep trying. [Control.createSession] rejects later ones.
func (c *Control) changeAndEnd(ctx context.Context, actor catalog.Actor, left func(*catalog.View) []catalog.Op, change ...catalog.Op) error {
	ending := func() []catalog.Op {
		ops := left(c.catalog.View())
		return ops[:min(len(ops), catalog.MaxOps-len(change))]
	}
	err := c.propose(ctx, c.Command(actor, append(ending(), change...)...))
	if gone(err) { // something has expired in the meantime
		err = c.propose(ctx, c.Command(actor, change...))
	}
	for err == nil {
		ops := ending()
		if len(ops) == 0 {
			return nil
		}
		if err = c.propose(ctx, c.Command(actor, ops...)); gone(err) {
			err = nil
		}
	}
	return err
}

// gone reports whether a deletion failed because the object no longer exists.
func gone(err error) bool {
	var refused *catalog.Error
	return errors.As(err, &refused) && refused.Code == catalog.CodeNotFound
}

// Invited is the data of an invitation for people who have its link.
type Invited struct {
	Organization string
	Role         catalog.Role
	Email        string // the invited person's address; may be empty
}

func (c *Control) invitation(secret string) (*catalog.View, *catalog.Invitation, *catalog.Organization) {
	view, i := lookup(c, secret, (*catalog.View).InvitationByHash)
	if i == nil || c.expired(i.ExpiresAt) {
		return view, nil, nil
	}
	return view, i, view.OrganizationByID(i.OrganizationID)
}

// Invitation returns the invitation with a secret. Error: [ErrUnknownSecret].
func (c *Control) Invitation(secret string) (Invited, error) {
	_, i, org := c.invitation(secret)
	if org == nil {
		return Invited{}, ErrUnknownSecret
	}
	return Invited{Organization: org.Name, Role: i.Role, Email: i.Email}, nil
}

// Accept makes the session's user a member of the organization that an invitation is for, and
// deletes the invitation. Errors: [ErrUnknownSecret], [ErrNoSession], [ErrByToken], *[FieldError].
func (c *Control) Accept(ctx context.Context, sessionSecret, secret string) error {
	o, err := c.own(sessionSecret)
	if err != nil {
		return err
	}
	_, i, org := c.invitation(secret)
	if org == nil {
		return ErrUnknownSecret
	}
	if m := o.view.MembershipOf(org.ID, o.user.ID); m != nil {
		return &FieldError{Field: "", Message: "You are already a member of " + org.Name + ". The invitation can still be used."}
	}
	err = c.propose(ctx, c.Command(o.actor(), catalog.Op{Membership: membershipBy(i, o.user.ID)}))
	return invitationGone(err)
}

// Join accepts an invitation for a new user. It creates the user, its password, the membership and a
// session atomically. Errors: [ErrUnknownSecret], *[FieldError], *[WaitError], [ErrBusy].
func (c *Control) Join(ctx context.Context, v Visit, secret, name, password string) (opened Opened, err error) {
	defer func() { c.metrics.signIn(catalog.SignInByInvitation, err) }()
	try, err := c.guard.admitUnknown(v.Source)
	if err != nil {
		return Opened{}, err
	}
	view, i, org := c.invitation(secret)
	if org == nil {
		return Opened{}, ErrUnknownSecret
	}
	try.cancel() // a link contains a secret that can't be guessed
	name = strings.ToLower(strings.TrimSpace(name))
	if view.HasOwner(name) {
		return Opened{}, &FieldError{Field: "name", Message: "is already taken; choose another one, or sign in if it is yours"}
	}
	if err := checkPassword(name, password); err != nil {
		return Opened{}, err
	}
	hash, err := c.passwords.hash(ctx, false, password)
	if err != nil {
		return Opened{}, err
	}
	user := &catalog.User{ID: catalog.NewID(), Name: name}
	login := &catalog.Login{ID: user.ID, Password: hash}
	opened, session := c.begin(user, v, catalog.SignInByInvitation)
	err = c.propose(ctx, c.Command(actorOf(user),
		catalog.Op{User: user, IfVersion: new(uint64)},
		catalog.Op{Login: login, IfVersion: new(uint64)},
		catalog.Op{Membership: membershipBy(i, user.ID)},
		catalog.Op{Session: session}))
	c.knowDevice(view, login, &opened)
	return opened, invitationGone(err)
}

func membershipBy(i *catalog.Invitation, userID string) *catalog.Membership {
	return &catalog.Membership{
		ID: catalog.NewID(), OrganizationID: i.OrganizationID, UserID: userID, Role: i.Role, InvitationID: i.ID,
	}
}

// invitationGone converts the refusal of an invitation to [ErrUnknownSecret] or a *[FieldError].
func invitationGone(err error) error {
	var refusal catalog.Refusal
	if !errors.As(err, &refusal) {
		return err
	}
	for _, e := range refusal {
		switch {
		case e.Code == catalog.CodeInvitationInvalid:
			return ErrUnknownSecret
		case e.Kind == catalog.KindUser && e.Field == "name":
			return &FieldError{Field: "name", Message: e.Message}
		}
	}
	return err
}
