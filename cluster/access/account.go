package access

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Errors of changes to an account.
var (
	// ErrNoSession is returned if the session is invalid or has ended.
	ErrNoSession = errors.New("not signed in")
	// ErrByToken is returned to a session that was started with an API token, because the
	// token's holder must not take over the account.
	ErrByToken = errors.New("your account can't be changed after signing in with an API token; sign in with your password or a sign-in link")
	// ErrUnknown is returned if the user has no such session or token.
	ErrUnknown = errors.New("it no longer exists")
)

// freshLink is how long after signing in with an operator's link a user may set a password or remove the second factor without
// entering the current password or a code, which the user may have lost.
const freshLink = 15 * time.Minute

// freshSignIn is how long a sign-in counts as proof that the user is present.
const freshSignIn = 15 * time.Minute

// Account is the data that users see about their own account.
type Account struct {
	User         *catalog.User
	Email        string
	Provider     string // issuer of the linked identity, or empty
	HasPassword  bool
	NeedsCurrent bool // changes require the current password
	JustSignedIn bool // the sign-in is so recent that creating a token requires no password

	Factor   bool       // signing in requires a second factor
	Recovery int        // number of unused recovery codes
	Enrol    *Enrolment // nil unless an app is being set up

	Session  *catalog.Session
	Sessions []*catalog.Session // valid ones, newest first
	Tokens   []*catalog.Token
	Scopes   []catalog.Scope // allowed for the user's tokens

	ByToken bool // the session was started with a token, so nothing can be changed
}

// Enrolment is the data for setting up an authenticator app.
type Enrolment struct {
	Secret string // base32, to type
	URI    string // to show as a QR code
}

// own holds the state that is needed when users change their own accounts.
type own struct {
	view    *catalog.View
	user    *catalog.User
	session *catalog.Session
	login   *catalog.Login // never nil; a new one has the version 0
}

func (c *Control) own(secret string) (own, error) {
	id, ok := c.Session(secret)
	if !ok {
		return own{}, ErrNoSession
	}
	if id.Token != nil {
		return own{}, ErrByToken
	}

	view := c.catalog.View()
	o := own{view: view, user: id.User, session: id.Session, login: view.Login(id.User.ID)}
	if o.login == nil {
		o.login = &catalog.Login{ID: id.User.ID}
	}
	return o, nil
}

func (o own) actor() catalog.Actor {
	a := actorOf(o.user)
	a.SessionID = o.session.ID
	return a
}

// change returns the operation that stores a changed login, unless it was changed concurrently.
func (o own) change(mutation func(*catalog.Login)) catalog.Op {
	next := *o.login
	if next.Factor != nil {
		f := *next.Factor
		next.Factor = &f
	}
	mutation(&next)
	version := o.login.Version
	return catalog.Op{Login: &next, IfVersion: &version}
}

// endOtherSessions returns operations that end the user's other sessions and delete unused sign-in links.
func (o own) endOtherSessions(view *catalog.View) []catalog.Op {
	return endSessions(view, o.user.ID, o.session.ID)
}

// needsCurrent reports whether changes require the current password.
func (c *Control) needsCurrent(o own) bool {
	fresh := o.session.Method == catalog.SignInByLink && !c.expired(o.session.CreatedAt.Add(freshLink))
	return o.login.Password != "" && !fresh
}

// confirm checks the current password if it is required, so that an unlocked screen isn't enough to take over an account. Users
// without a password must have just signed in.
func (c *Control) confirm(ctx context.Context, v Visit, o own, current string) error {
	if !c.needsCurrent(o) {
		return c.checkPresent(o)
	}
	return c.verifyCurrent(ctx, v, o, current)
}

// checkPresent returns an error if the user has no password and didn't just sign in.
func (c *Control) checkPresent(o own) error {
	switch {
	case o.login.Password != "" || !c.expired(o.session.CreatedAt.Add(freshSignIn)):
		return nil
	case o.login.Identity == nil: // without a password or a provider, the user couldn't sign back in
		return &FieldError{Message: "You signed in more than 15 minutes ago. Open a new sign-in link, then repeat this. An operator creates one with “tallygate user sign-in-link " + o.user.Name + "”."}
	}
	return &FieldError{Message: "You signed in more than 15 minutes ago. Sign out and in again, then repeat this."}
}

// verifyCurrent checks the password of a session's user, and counts wrong ones.
func (c *Control) verifyCurrent(ctx context.Context, v Visit, o own, current string) error {
	try, err := c.guard.password(o.user.ID, v.Source, "session/"+o.session.ID)
	if err != nil {
		return err
	}

	ok, _, err := c.passwords.verify(ctx, true, o.login.Password, current)
	if err != nil {
		try.cancel()
		return err
	}
	if !ok {
		return &FieldError{Field: "current", Message: "is not your current password"}
	}

	try.succeeded()
	return nil
}

// Approve applies a [catalog.Approval], [catalog.Erasure] or [catalog.RepositoryKeys], or records a request for a backup,
// if [Control.ConfirmPresence] succeeds. It may also return a [catalog.Refusal].
func (c *Control) Approve(ctx context.Context, v Visit, secret, current string, op catalog.Op) error {
	o, err := c.presentUser(ctx, v, secret, current)
	if err != nil {
		return err
	}
	return c.propose(ctx, c.Command(o.actor(), op))
}

// ConfirmPresence guards changes for which a session isn't enough, because sessions can be stolen. The user must enter the
// password, and a user without a password must have just signed in. During the setup, a recent sign-in with a link also suffices,
// because such a session could replace the password anyway. Errors: *[FieldError], *[WaitError], [ErrBusy], [ErrNoSession].
func (c *Control) ConfirmPresence(ctx context.Context, v Visit, secret, current string) error {
	_, err := c.presentUser(ctx, v, secret, current)
	return err
}

func (c *Control) presentUser(ctx context.Context, v Visit, secret, current string) (own, error) {
	o, err := c.own(secret)
	switch {
	case errors.Is(err, ErrByToken):
		err = &FieldError{Message: "A token can’t do this. Sign in as a person."}
	case err != nil:
	case o.login.Password != "":
		err = c.confirmPassword(ctx, v, o, current)
	default:
		err = c.checkPresent(o)
	}
	return o, err
}

// confirmPassword checks the password, unless the setup accepts a recent sign-in link instead.
func (c *Control) confirmPassword(ctx context.Context, v Visit, o own, current string) error {
	reliesOnLink := v.InSetup && current == "" && o.session.Method == catalog.SignInByLink
	switch {
	case !reliesOnLink:
		return c.verifyCurrent(ctx, v, o, current)
	case c.needsCurrent(o): // the form didn't ask for a password, so this doesn't count as a wrong guess
		return &FieldError{Message: "You signed in more than 15 minutes ago. Enter your password."}
	}
	return nil
}

// Account returns the account of a session's user.
func (c *Control) Account(secret string) (Account, error) {
	id, ok := c.Session(secret)
	if !ok {
		return Account{}, ErrNoSession
	}

	view := c.catalog.View()
	a := Account{User: id.User, Session: id.Session, ByToken: id.Token != nil, Scopes: scopesOf(id.User)}
	if login := view.Login(id.User.ID); login != nil {
		a.Email = login.Email
		a.HasPassword = login.Password != ""
		if login.Identity != nil {
			a.Provider = login.Identity.Issuer
		}

		f := login.Factor
		if f != nil && f.Confirmed {
			a.Factor = true
			a.Recovery = len(f.Recovery)
		} else if f != nil && !a.ByToken {
			if plain, err := c.factorSecret(view, login); err == nil {
				e := enrolment(id.User, plain)
				a.Enrol = &e
			}
		}
		a.NeedsCurrent = c.needsCurrent(own{login: login, session: id.Session})
	}
	a.JustSignedIn = !c.expired(id.Session.CreatedAt.Add(freshSignIn))

	for s := range view.SessionsOf(id.User.ID) {
		if !s.Pending && !c.hasExpired(s) {
			a.Sessions = append(a.Sessions, s)
		}
	}
	slices.SortFunc(a.Sessions, func(x, y *catalog.Session) int { return y.RotatedAt.Compare(x.RotatedAt) })

	for t := range view.TokensOf(id.User.ID) {
		a.Tokens = append(a.Tokens, t)
	}
	slices.SortFunc(a.Tokens, func(x, y *catalog.Token) int { return y.CreatedAt.Compare(x.CreatedAt) })
	return a, nil
}

// ChangePassword sets a password, ends the user's other sessions, and gives this one a new secret.
// Errors: *[FieldError], *[WaitError], [ErrBusy], [ErrNoSession], [ErrByToken].
func (c *Control) ChangePassword(ctx context.Context, v Visit, secret, current, next string) (Opened, error) {
	o, err := c.own(secret)
	if err != nil {
		return Opened{}, err
	}
	if err := c.confirm(ctx, v, o, current); err != nil {
		return Opened{}, err
	}

	if err := checkPassword(o.user.Name, next); err != nil {
		return Opened{}, err
	}
	hash, err := c.passwords.hash(ctx, true, next)
	if err != nil {
		return Opened{}, err
	}

	fresh, _ := NewSecret(sessionPrefix)
	opened, session := c.rotated(o.session, fresh)
	session.Previous = "" // invalidate it immediately, because others may have a copy
	c.knowDevice(o.view, &catalog.Login{ID: o.user.ID, Password: hash}, &opened)

	setPassword := o.change(func(l *catalog.Login) { l.Password = hash })
	err = c.changeAndEnd(ctx, o.actor(), o.endOtherSessions, setPassword, catalog.Op{Session: session})
	return opened, c.explainConflict(err)
}

// explainConflict returns a message for the user if err is a conflict with a concurrent change.
func (c *Control) explainConflict(err error) error {
	var e *catalog.Error
	if errors.As(err, &e) && (e.Code == catalog.CodeVersionMismatch || e.Code == catalog.CodeNotFound) {
		return &FieldError{Field: "", Message: "Your account was changed at the same time in another session. Reload the page and try again."}
	}
	return err
}

// BeginFactor creates the secret for an authenticator app. Signing in requires a code only after
// [Control.ConfirmFactor].
func (c *Control) BeginFactor(ctx context.Context, v Visit, secret, current string) error {
	o, err := c.own(secret)
	if err != nil {
		return err
	}
	if o.login.Factor != nil && o.login.Factor.Confirmed {
		return &FieldError{Field: "", Message: "Two-step sign-in is already enabled."}
	}
	if err := c.confirm(ctx, v, o, current); err != nil {
		return err
	}

	if c.sealer == nil {
		return errNoSealer
	}
	sealed, err := c.sealer.Seal(o.view, factorName(o.user.ID), newCodeSecret())
	if err != nil {
		return err
	}

	addFactor := o.change(func(l *catalog.Login) { l.Factor = &catalog.Factor{Sealed: sealed} })
	return c.explainConflict(c.propose(ctx, c.Command(o.actor(), addFactor)))
}

func enrolment(u *catalog.User, secret []byte) Enrolment {
	return Enrolment{Secret: codeBase32.EncodeToString(secret), URI: codeURI("Tallygate", u.Name, secret)}
}

// ConfirmFactor enables the second factor, ends the user's other sessions, and returns the recovery
// codes, which can't be read again.
func (c *Control) ConfirmFactor(ctx context.Context, secret, typed string) (recovery []string, err error) {
	o, err := c.own(secret)
	if err != nil {
		return nil, err
	}

	f := o.login.Factor
	if f == nil {
		return nil, &FieldError{Field: "", Message: "No authenticator app is being set up. Reload the page and try again."}
	}
	if f.Confirmed { // usually a reload of the page with the codes
		return nil, &FieldError{Field: "", Message: "Two-step sign-in is already on. Your recovery codes are still valid, but can’t be shown again."}
	}
	if err := c.checkPresent(o); err != nil { // another session of the user may have begun the setup
		return nil, err
	}

	plain, err := c.factorSecret(o.view, o.login)
	if err != nil {
		return nil, err
	}
	code, _ := plainCode(typed)
	step, ok := matchCode(plain, code, c.now(), 0)
	if !ok {
		return nil, &FieldError{Field: "code", Message: "is incorrect. Enter the code that the app shows now. If it is never accepted, check your phone’s clock"}
	}

	recovery, hashes := newRecoveryCodes()
	confirmFactor := o.change(func(l *catalog.Login) {
		l.Factor.Confirmed = true
		l.Factor.Step = step
		l.Factor.Recovery = hashes
	})
	return recovery, c.explainConflict(c.changeAndEnd(ctx, o.actor(), o.endOtherSessions, confirmFactor))
}

// RemoveFactor disables the second factor, or cancels its setup. A user without a password must
// enter a code.
func (c *Control) RemoveFactor(ctx context.Context, v Visit, secret, current, typed string) error {
	o, err := c.own(secret)
	if err != nil {
		return err
	}
	f := o.login.Factor
	if f == nil {
		return nil
	}

	fresh := o.session.Method == catalog.SignInByLink && !c.expired(o.session.CreatedAt.Add(freshLink))
	switch {
	case !f.Confirmed || fresh:
	case o.login.Password != "":
		err = c.confirm(ctx, v, o, current)
	default:
		var try *try
		_, try, err = c.useCode(o.view, o.user, o.login, v, typed)
		if err == nil {
			try.succeeded()
		} else if errors.Is(err, ErrRefused) {
			err = &FieldError{Field: "code", Message: "is incorrect or already used. Wait for the next one"}
		}
	}
	if err != nil {
		return err
	}

	removeFactor := o.change(func(l *catalog.Login) { l.Factor = nil })
	return c.explainConflict(c.propose(ctx, c.Command(o.actor(), removeFactor)))
}

// EndSession ends one of the user's own sessions on every node, or all except the current one if the
// ID is empty.
func (c *Control) EndSession(ctx context.Context, secret, id string) error {
	o, err := c.own(secret)
	if err != nil {
		return err
	}

	var ops []catalog.Op
	for s := range o.view.SessionsOf(o.user.ID) {
		selected := s.ID == id || id == "" && s.ID != o.session.ID
		if selected {
			ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSession, ID: s.ID}})
		}
	}

	switch {
	case len(ops) > 0:
		return c.explainConflict(c.propose(ctx, c.Command(o.actor(), ops...)))
	case id != "":
		return ErrUnknown
	}
	return nil
}

// scopesOf returns the scopes that the user's tokens may have.
func scopesOf(u *catalog.User) []catalog.Scope {
	scopes := []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite, catalog.ScopeExport, catalog.ScopeSQL}
	if u.Operator {
		scopes = append(scopes, catalog.ScopeCluster)
	}
	return scopes
}

// NewOwnToken creates an API token for the session's user or one of the user's organizations. It returns the secret, which can't be
// read again. A token outlives the session, so it needs the current password unless the user has just signed in.
func (c *Control) NewOwnToken(ctx context.Context, v Visit, secret, current string, wanted TokenRequest) (token string, err error) {
	o, err := c.own(secret)
	if err != nil {
		return "", err
	}

	switch {
	case wanted.Name == "":
		return "", &FieldError{Field: "token_name", Message: "must not be empty; enter what the token is for"}
	case len(wanted.Name) > catalog.MaxNameBytes:
		return "", &FieldError{Field: "token_name", Message: "is too long"}
	case wanted.Name != catalog.Cleaned(wanted.Name):
		return "", &FieldError{Field: "token_name", Message: "contains control characters or invisible ones; remove them"}
	case len(wanted.Scopes) == 0:
		return "", &FieldError{Field: "scopes", Message: "must not be empty; select at least one"}
	case c.expired(wanted.ExpiresAt):
		return "", &FieldError{Field: "expires", Message: "must be in the future"}
	}
	if wanted.OrganizationID != "" && slices.Contains(wanted.Scopes, catalog.ScopeCluster) {
		return "", &FieldError{Field: "scopes", Message: "can’t include cluster for the token of an organization"}
	}
	for _, s := range wanted.Scopes {
		if !slices.Contains(scopesOf(o.user), s) {
			return "", &FieldError{Field: "scopes", Message: "include one that your role doesn’t allow"}
		}
	}

	if c.expired(o.session.CreatedAt.Add(freshSignIn)) {
		if err := c.confirm(ctx, v, o, current); err != nil {
			return "", err
		}
	}

	token, _ = NewSecret(tokenPrefix)
	return token, c.propose(ctx, c.Command(o.actor(), catalog.Op{Token: wanted.token(o.user, token)}))
}

// EndOwnToken revokes one of the user's own tokens on every node.
func (c *Control) EndOwnToken(ctx context.Context, secret, id string) error {
	o, err := c.own(secret)
	if err != nil {
		return err
	}
	if t := o.view.Token(id); t == nil || t.UserID != o.user.ID {
		return ErrUnknown
	}
	return c.explainConflict(c.propose(ctx, c.Command(o.actor(), catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindToken, ID: id}})))
}
