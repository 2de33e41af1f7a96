package access

import (
	"context"
	"encoding/binary"
	"errors"
	"net/netip"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Source is a client's address. It is only kept in memory.
type Source = netip.Addr

// ErrRefused is returned for a wrong name, password or code. Clients must not learn which is wrong.
var ErrRefused = errors.New("the username, password or code is incorrect")

// DeviceLifetime is how long a browser is recognized after signing in.
const DeviceLifetime = 180 * 24 * time.Hour

// userNamed finds a user by name or by e-mail address.
func userNamed(view *catalog.View, name string) *catalog.User {
	name = strings.ToLower(strings.TrimSpace(name))
	if strings.Contains(name, "@") {
		if login := view.LoginByEmail(name); login != nil {
			return view.User(login.ID)
		}
		return nil
	}
	return view.UserByName(name)
}

// SignIn checks a password for a user name or e-mail address. If the user has a second factor, the
// session is pending until [Control.SecondFactor]. Errors: [ErrRefused], *[WaitError], [ErrBusy].
func (c *Control) SignIn(ctx context.Context, v Visit, name, password string) (opened Opened, err error) {
	defer func() { c.metrics.signIn(catalog.SignInByPassword, err) }()

	view := c.catalog.View()
	user := userNamed(view, name)
	login := &catalog.Login{}
	account := "nobody/" + Hash(strings.ToLower(strings.TrimSpace(name)))
	if user != nil {
		account = user.ID
		stored := view.Login(user.ID)
		if stored != nil {
			login = stored
		}
	}

	device := c.device(view, user, v.Device)
	try, err := c.guard.password(account, v.Source, device)
	if err != nil {
		return Opened{}, err
	}

	ok, stale, err := c.passwords.verify(ctx, device != "", login.Password, password)
	if err != nil {
		try.cancel()
		return Opened{}, err
	}
	if !ok || user == nil || login.Disabled {
		return Opened{}, ErrRefused
	}
	try.succeeded()

	var ops []catalog.Op
	if stale {
		next := *login
		next.Password, err = c.passwords.hash(ctx, device != "", password)
		if err != nil {
			return Opened{}, err
		}
		version := login.Version
		ops = append(ops, catalog.Op{Login: &next, IfVersion: &version})
		login = &next
	}

	return c.createSession(ctx, view, user, login, v, catalog.SignInByPassword, ops...)
}

// createSession creates a session for a user whose first factor was correct.
func (c *Control) createSession(ctx context.Context, view *catalog.View, user *catalog.User, login *catalog.Login, v Visit, method catalog.SignInMethod, ops ...catalog.Op) (Opened, error) {
	opened, session := c.begin(user, v, method)
	if login.Factor != nil && login.Factor.Confirmed {
		session.Pending = true
		session.ExpiresAt = c.now().Add(PendingLifetime).UTC()
		opened.Pending = true
		opened.Expires = session.ExpiresAt
	} else {
		c.knowDevice(view, login, &opened)
	}

	ops = append(ops, catalog.Op{Session: session})
	if err := c.commit(ctx, view, actorOf(user), user.ID, ops...); err != nil {
		return Opened{}, err
	}

	// Checking credentials takes a while, and the login may have changed in the meantime. Such a change ends the user's existing
	// sessions, but may have missed this new session.
	current := c.catalog.View().Login(user.ID)
	if current == nil || !stillSufficient(login, current) {
		return Opened{}, errors.Join(ErrRefused, c.SignOut(ctx, opened.Secret))
	}
	return opened, nil
}

// stillSufficient reports whether credentials are still enough to sign in. They were checked against the login in "shown"; "now"
// is the current version of that login.
func stillSufficient(shown, now *catalog.Login) bool {
	asksCode := func(l *catalog.Login) bool { return l.Factor != nil && l.Factor.Confirmed }
	return now.Password == shown.Password && asksCode(now) == asksCode(shown) && (now.Identity != nil || shown.Identity == nil)
}

// Pending returns the user of a session that waits for the second factor.
func (c *Control) Pending(secret string) (*catalog.User, bool) {
	view, s := c.find(secret)
	if s == nil || !s.Pending {
		return nil, false
	}
	user := c.enabled(view, s.UserID)
	return user, user != nil
}

// SecondFactor checks a code of the user's app, or a recovery code, for a pending session, and
// starts the real one. A code is valid once in the whole cluster, because using it and creating
// the session are one change. Errors: [ErrUnknownSecret] if the session doesn't exist or took
// too long, [ErrRefused], *[WaitError].
func (c *Control) SecondFactor(ctx context.Context, v Visit, secret, typed string) (opened Opened, err error) {
	defer func() { c.metrics.signIn(byFactor, err) }()

	view, pending := c.find(secret)
	if pending == nil || !pending.Pending {
		return Opened{}, ErrUnknownSecret
	}
	user := c.enabled(view, pending.UserID)
	login := view.Login(pending.UserID)
	if user == nil || login == nil || login.Factor == nil {
		return Opened{}, ErrUnknownSecret
	}

	next, try, err := c.useCode(view, user, login, v, typed)
	if err != nil {
		return Opened{}, err
	}

	opened, session := c.begin(user, v, pending.Method)
	c.knowDevice(view, login, &opened)
	version := login.Version
	err = c.propose(ctx, c.Command(actorOf(user),
		catalog.Op{Login: next, IfVersion: &version},
		catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSession, ID: pending.ID}},
		catalog.Op{Session: session}))
	if _, ok := errors.AsType[catalog.Refusal](err); ok {
		return Opened{}, ErrRefused // the code was used elsewhere at this moment
	}
	if err != nil {
		try.cancel()
		return Opened{}, err
	}

	try.succeeded()
	return opened, nil
}

// useCode checks a code and returns the login in which it is marked as used.
func (c *Control) useCode(view *catalog.View, user *catalog.User, login *catalog.Login, v Visit, typed string) (*catalog.Login, *try, error) {
	factor := *login.Factor
	next := *login
	next.Factor = &factor

	code, isCode := plainCode(typed)
	if isCode {
		try, err := c.guard.code(user.ID, c.device(view, user, v.Device))
		if err != nil {
			return nil, nil, err
		}

		plain, err := c.factorSecret(view, login)
		if err != nil {
			try.cancel()
			return nil, nil, err
		}
		step, ok := matchCode(plain, code, c.now(), factor.Step)
		if !ok {
			return nil, nil, ErrRefused
		}

		factor.Step = step
		return &next, try, nil
	}

	try, err := c.guard.recovery(user.ID, v.Source)
	if err != nil {
		return nil, nil, err
	}

	left := make([]string, 0, len(factor.Recovery))
	found := false
	for _, hash := range factor.Recovery {
		if hash == Hash(code) { // a code has 80 random bits, so the comparison needn't take constant time
			found = true
		} else {
			left = append(left, hash)
		}
	}
	if !found {
		return nil, nil, ErrRefused
	}

	factor.Recovery = left
	return &next, try, nil
}

func factorName(userID string) string { return "second-factor/" + userID }

var errNoSealer = errors.New("this node has no key to encrypt secrets")

func (c *Control) factorSecret(view *catalog.View, login *catalog.Login) ([]byte, error) {
	if c.sealer == nil {
		return nil, errNoSealer
	}
	return c.sealer.Open(view, factorName(login.ID), login.Factor.Sealed)
}

// deviceName returns the name under which a browser's secret is sealed. It includes the password's hash, so that a new password
// invalidates the secrets of all browsers.
func deviceName(l *catalog.Login) string { return "known-device/" + l.ID + "/" + Hash(l.Password) }

// device returns the key under which a known browser's attempts are counted, or "" if the user
// hasn't signed in with it before. It doesn't authenticate the user.
func (c *Control) device(view *catalog.View, user *catalog.User, shown string) string {
	if c.sealer == nil || user == nil || shown == "" || len(shown) > 1024 {
		return ""
	}

	sealed, err := unbase64(shown)
	if err != nil {
		return ""
	}
	login := view.Login(user.ID)
	if login == nil {
		return ""
	}

	plain, err := c.sealer.Open(view, deviceName(login), sealed)
	if err != nil || len(plain) != 24 {
		return ""
	}

	expired := c.now().Unix() >= int64(binary.BigEndian.Uint64(plain))
	if expired {
		return ""
	}
	return base64of(plain[8:])
}

// knowDevice sets the secret by which the browser is recognized at the next sign-in. Without a data
// key, browsers aren't recognized.
func (c *Control) knowDevice(view *catalog.View, login *catalog.Login, opened *Opened) {
	if c.sealer == nil {
		return
	}
	expires := c.now().Add(DeviceLifetime).UTC()
	plain := binary.BigEndian.AppendUint64(nil, uint64(expires.Unix()))
	plain = append(plain, randomBytes(16)...)
	if sealed, err := c.sealer.Seal(view, deviceName(login), plain); err == nil {
		opened.Device, opened.DeviceExpires = base64of(sealed), expires
	}
}
