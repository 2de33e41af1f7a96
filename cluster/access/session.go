package access

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// How long sessions live.
const (
	// SessionLifetime is the maximum duration of a session.
	SessionLifetime = 30 * 24 * time.Hour
	// SessionIdle is how long an unused session stays valid.
	SessionIdle = 3 * 24 * time.Hour
	// RotateAfter is the maximum age of the secret of an active session. Each rotation is a
	// change of the catalog, and also records that the session is in use, so SessionIdle has a
	// precision of one hour.
	RotateAfter = time.Hour
	// PendingLifetime is how long users may take to enter the second factor.
	PendingLifetime = 5 * time.Minute

	// maxSessions is the maximum number of sessions per user, and also of those that wait for the second
	// factor. The oldest end first.
	maxSessions = 50

	// rotateWait is how long a page waits for its session's rotation. Without a leader,
	// sessions continue with the old secret.
	rotateWait  = 2 * time.Second
	rotatePause = 30 * time.Second

	// resendAfter is how long after a rotation the browser is expected to send the new secret.
	resendAfter = 5 * time.Second
)

// Visit describes the client of a sign-in attempt.
type Visit struct {
	Source    Source
	Device    string // the browser's last [Opened].Device; not trusted
	UserAgent string
	InSetup   bool // the request is for a page of the setup; see [Control.ConfirmPresence]
}

// Opened is a new session, or one with a new secret.
type Opened struct {
	Secret  string
	Expires time.Time

	// Pending is true if the session is only valid for [Control.SecondFactor].
	Pending bool

	// Device is the secret that the browser sends at its next sign-in, so that other people's
	// failed attempts don't make it wait. Empty means unchanged.
	Device        string
	DeviceExpires time.Time
}

// begin creates a session. Its secret is always new, so that a secret planted in a browser
// never becomes a user's session.
func (c *Control) begin(user *catalog.User, v Visit, method catalog.SignInMethod) (Opened, *catalog.Session) {
	secret, hash := NewSecret(sessionPrefix)
	now := c.now().UTC()
	agent := v.UserAgent
	if len(agent) > 200 {
		agent = agent[:200]
	}
	s := &catalog.Session{
		ID: catalog.NewID(), UserID: user.ID, Hash: hash, UserAgent: catalog.Cleaned(agent), Method: method,
		ExpiresAt: now.Add(SessionLifetime), RotatedAt: now,
	}
	return Opened{Secret: secret, Expires: s.ExpiresAt}, s
}

// deleteExpired returns operations that delete a user's expired sessions and sign-in links. They also delete the oldest sessions
// if the operations in next would exceed the limit. Pending sessions have a separate limit, so that somebody who knows only the
// password can't displace sessions that have passed the second factor.
func (c *Control) deleteExpired(view *catalog.View, userID string, next []catalog.Op) []catalog.Op {
	var ops []catalog.Op
	drop := func(kind catalog.Kind, id string) {
		ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}})
	}

	live := make(map[bool][]*catalog.Session) // by Pending
	for s := range view.SessionsOf(userID) {
		if c.hasExpired(s) {
			drop(catalog.KindSession, s.ID)
		} else {
			live[s.Pending] = append(live[s.Pending], s)
		}
	}

	limit := map[bool]int{false: maxSessions, true: maxSessions}
	for _, op := range next {
		if op.Session != nil && view.Session(op.Session.ID) == nil {
			limit[op.Session.Pending]--
		}
	}

	for pending, same := range live {
		slices.SortFunc(same, func(a, b *catalog.Session) int { return a.RotatedAt.Compare(b.RotatedAt) })
		excess := max(0, len(same)-limit[pending])
		for _, s := range same[:excess] {
			drop(catalog.KindSession, s.ID)
		}
	}

	for l := range view.SignInLinksOf(userID) {
		if c.expired(l.ExpiresAt) {
			drop(catalog.KindSignInLink, l.ID)
		}
	}
	return ops
}

// commit proposes a user's change together with the cleanup operations. If another node deletes the
// same objects at the same time, commit tries again without the cleanup.
func (c *Control) commit(ctx context.Context, view *catalog.View, actor catalog.Actor, userID string, ops ...catalog.Op) error {
	if tidied := c.deleteExpired(view, userID, ops); len(tidied) > 0 {
		err := c.propose(ctx, c.Command(actor, append(tidied, ops...)...))
		var refusal catalog.Refusal
		if err == nil || !errors.As(err, &refusal) {
			return err
		}
	}
	return c.propose(ctx, c.Command(actor, ops...))
}

// Redeem opens a session with a sign-in link and deletes the link. If several clients redeem a link
// at the same time, even on different nodes, only one succeeds, because the deletion requires the
// link's version.
func (c *Control) Redeem(ctx context.Context, secret, userAgent string) (sessionSecret string, expires time.Time, err error) {
	defer func() { c.metrics.signIn(catalog.SignInByLink, err) }()
	if !strings.HasPrefix(secret, linkPrefix) {
		return "", time.Time{}, ErrUnknownSecret
	}

	view, link := lookup(c, secret, (*catalog.View).SignInLinkByHash)
	if link == nil || c.expired(link.ExpiresAt) {
		return "", time.Time{}, ErrUnknownSecret
	}
	user := c.enabled(view, link.UserID)
	if user == nil {
		return "", time.Time{}, ErrUnknownSecret
	}

	version := link.Version
	opened, session := c.begin(user, Visit{UserAgent: userAgent}, catalog.SignInByLink)
	ops := append(endLinks(view, user.ID, link.ID), // 0.9.0 kept a user's earlier links
		catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSignInLink, ID: link.ID}, IfVersion: &version},
		catalog.Op{Session: session})
	err = c.commit(ctx, view, actorOf(user), user.ID, ops...)
	if _, ok := errors.AsType[catalog.Refusal](err); ok {
		return "", time.Time{}, ErrUnknownSecret
	}
	return opened.Secret, opened.Expires, err
}

// RedeemToken opens a session with an operator's API token, which needs the read scope and can't be limited to a package. The session
// has the token's scopes and ends with the token.
func (c *Control) RedeemToken(ctx context.Context, secret, userAgent string) (sessionSecret string, expires time.Time, err error) {
	defer func() { c.metrics.signIn(catalog.SignInByToken, err) }()
	id, ok := c.Token(secret)
	if !ok || !id.Operator() || !id.May(catalog.ScopeRead) {
		return "", time.Time{}, ErrUnknownSecret
	}
	opened, session := c.begin(id.User, Visit{UserAgent: userAgent}, catalog.SignInByToken)
	session.MadeBy = id.Token.ID
	err = c.commit(ctx, c.catalog.View(), id.Actor(""), id.User.ID, catalog.Op{Session: session})
	return opened.Secret, opened.Expires, err
}

// hasExpired reports whether a session has expired, or was unused for too long.
func (c *Control) hasExpired(s *catalog.Session) bool {
	if s.Pending {
		return c.expired(s.ExpiresAt)
	}
	used := s.RotatedAt
	if used.IsZero() {
		used = s.CreatedAt
	}
	return c.expired(s.ExpiresAt) || c.expired(used.Add(SessionIdle))
}

// find returns the view that it searched, and the session that a secret belongs to. The session is nil if the secret isn't valid.
func (c *Control) find(secret string) (*catalog.View, *catalog.Session) {
	view, s := lookup(c, secret, (*catalog.View).SessionByHash)
	if s == nil || !strings.HasPrefix(secret, sessionPrefix) || c.hasExpired(s) {
		return view, nil
	}

	isPreviousSecret := s.Hash != Hash(secret)
	if isPreviousSecret && c.previousSecretExpired(s) {
		return view, nil
	}
	return view, s
}

// previousSecretExpired reports whether a session's previous secret is no longer valid. It expires MayRotate after the first
// use of the new secret. Before that use, the browser may not have received the new secret, because the connection broke, the
// computer was closed, or the user left the page.
func (c *Control) previousSecretExpired(s *catalog.Session) bool {
	return s.Confirmed() && c.expired(c.confirmed.of(s).Add(catalog.MayRotate))
}

// Session returns the identity of a valid session.
func (c *Control) Session(secret string) (Identity, bool) {
	view, s := c.find(secret)
	if s != nil && s.Hash == Hash(secret) && s.Previous != "" && !s.Confirmed() {
		c.confirmSecret(view, s)
	}
	return c.identityBy(view, s)
}

// confirmSecret records that a session's new secret is in use, so that the previous secret expires.
func (c *Control) confirmSecret(view *catalog.View, s *catalog.Session) {
	if c.isPostponed() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), rotateWait)
	defer cancel()
	version := s.Version
	cmd := c.Command(c.actorOfSession(view, s), catalog.Op{Session: s, IfVersion: &version})
	if !cmd.Time.After(s.RotatedAt) { // the clock of the node that rotated it is ahead
		cmd.Time = s.RotatedAt.Add(-1) // [catalog.Session.Confirmed] needs a time that differs from RotatedAt
	}
	c.postponed(c.propose(ctx, cmd))
}

// Alive returns the user of the session with the given ID, if the session is still valid. The caller must have authenticated the
// session by its secret before.
func (c *Control) Alive(id string) (*catalog.User, bool) {
	view := c.catalog.View()
	s := view.Session(id)
	if s == nil || c.hasExpired(s) {
		return nil, false
	}
	now, ok := c.identityBy(view, s)
	return now.User, ok
}

// identityBy returns the identity of a session that hasn't expired.
func (c *Control) identityBy(view *catalog.View, s *catalog.Session) (Identity, bool) {
	if s == nil || s.Pending {
		return Identity{}, false
	}
	user := c.enabled(view, s.UserID)
	if user == nil {
		return Identity{}, false
	}

	id := Identity{User: user, Session: s}
	if s.MadeBy != "" {
		token := view.Token(s.MadeBy)
		if token == nil || c.expired(token.ExpiresAt) {
			return Identity{}, false
		}
		id.Token = token
	}
	return id, true
}

// Authenticate returns the user of a valid session.
func (c *Control) Authenticate(sessionSecret string) (*catalog.User, bool) {
	id, ok := c.Session(sessionSecret)
	return id.User, ok
}

// May reports whether a valid session has the scope.
func (c *Control) May(sessionSecret string, scope catalog.Scope) bool {
	id, ok := c.Session(sessionSecret)
	return ok && id.May(scope)
}

// Rotate gives an active session a new secret from time to time; ok reports whether the browser has to store one. The previous
// secret remains valid until the new one is used, and a little longer (see [catalog.MayRotate]). A browser that keeps sending the
// previous secret has missed the new secret, so Rotate sends it again. If the previous secret is used later, two clients have it,
// and one of them isn't the user, so the session ends for both.
func (c *Control) Rotate(ctx context.Context, secret string) (opened Opened, ok bool) {
	view := c.catalog.View()
	if !strings.HasPrefix(secret, sessionPrefix) || c.isPostponed() {
		return Opened{}, false
	}
	s := view.SessionByHash(Hash(secret))
	if s == nil || s.Pending {
		return Opened{}, false
	}

	ctx, cancel := context.WithTimeout(ctx, rotateWait)
	defer cancel()
	version := s.Version
	actor := c.actorOfSession(view, s)

	if s.Hash != Hash(secret) {
		if c.previousSecretExpired(s) {
			c.log.Warn("session ended because an old session cookie was used; it may have been stolen", "session", s.ID)
			end := catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSession, ID: s.ID}, IfVersion: &version}
			c.postponed(c.propose(ctx, c.Command(actor, end)))
			return Opened{}, false
		}

		resendDue := !s.Confirmed() && c.expired(s.RotatedAt.Add(resendAfter))
		if !resendDue {
			return Opened{}, false
		}
		next := nextSecret(c.rotationKey(ctx), secret)
		return Opened{Secret: next, Expires: s.ExpiresAt}, Hash(next) == s.Hash
	}

	rotationDue := !c.hasExpired(s) && c.expired(s.RotatedAt.Add(RotateAfter))
	if !rotationDue {
		return Opened{}, false
	}

	opened, next := c.rotated(s, nextSecret(c.rotationKey(ctx), secret))
	cmd := c.Command(actor, catalog.Op{Session: next, IfVersion: &version})
	next.RotatedAt = cmd.Time // see [catalog.Session.Confirmed]
	if err := c.propose(ctx, cmd); err != nil {
		c.postponed(err)
		return Opened{}, false
	}
	return opened, true
}

// rotated returns a copy of a session with a new secret.
func (c *Control) rotated(s *catalog.Session, secret string) (Opened, *catalog.Session) {
	next := *s
	next.Previous, next.Hash, next.RotatedAt = s.Hash, Hash(secret), c.now().UTC()
	return Opened{Secret: secret, Expires: s.ExpiresAt}, &next
}

// rotationKeyName is the name of the secret with the key for [nextSecret].
const rotationKeyName = "session-rotation"

// rotationKey returns the cluster's key for [nextSecret], and creates it if necessary. If the key can't be created or read, it
// returns random bytes, and a session's new secret then can't be sent a second time.
func (c *Control) rotationKey(ctx context.Context) []byte {
	key := randomBytes(32)
	if c.sealer == nil {
		return key
	}

	view := c.catalog.View()
	if view.SecretByName(rotationKeyName) == nil {
		sealed, err := c.sealer.Seal(view, rotationKeyName, key)
		if err == nil {
			secret := &catalog.Secret{ID: catalog.NewID(), Name: rotationKeyName, Sealed: sealed}
			cmd := c.Command(catalog.Actor{Kind: "node", Operator: true}, catalog.Op{Secret: secret, IfVersion: new(uint64)})
			c.postponed(c.propose(ctx, cmd))
			view = c.catalog.View() // another node may have been faster
		}
	}

	stored := view.SecretByName(rotationKeyName)
	if stored != nil {
		plain, err := c.sealer.Open(view, rotationKeyName, stored.Sealed)
		if err == nil {
			return plain
		}
		c.log.Warn("cannot read the key that renews sessions", "err", err)
	}
	return key
}

// nextSecret derives a session's next secret from its current secret. So all nodes give the same secret to a
// browser that sends several requests at once, or that missed the first response. Only nodes know the key, so a
// stolen secret doesn't reveal later secrets.
func nextSecret(key []byte, secret string) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(secret))
	return sessionPrefix + base64of(mac.Sum(nil))
}

// postponed pauses session rotation if err shows that the catalog can't be changed, so that pages don't keep waiting for rotations
// that will fail. A [catalog.Refusal] causes no pause: it only means that another request changed the session first.
func (c *Control) postponed(err error) {
	var refusal catalog.Refusal
	if err != nil && !errors.As(err, &refusal) {
		c.postponedUntil.Store(c.now().Add(rotatePause).Unix())
	}
}

// isPostponed reports whether rotation is paused. It ignores a pause longer than rotatePause, which can only
// come from a clock that was ahead.
func (c *Control) isPostponed() bool {
	left := time.Unix(c.postponedUntil.Load(), 0).Sub(c.now())
	return left > 0 && left <= rotatePause
}

func (c *Control) actorOfSession(view *catalog.View, s *catalog.Session) catalog.Actor {
	actor := catalog.Actor{Kind: "node"}
	if user := view.User(s.UserID); user != nil {
		actor = actorOf(user)
	}
	actor.SessionID = s.ID
	return actor
}

// SignOut ends a session on every node. An unknown session is no error.
func (c *Control) SignOut(ctx context.Context, sessionSecret string) error {
	view, s := lookup(c, sessionSecret, (*catalog.View).SessionByHash)
	if s == nil {
		return nil
	}
	err := c.propose(ctx, c.Command(c.actorOfSession(view, s), catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSession, ID: s.ID}}))
	if _, ok := errors.AsType[catalog.Refusal](err); ok {
		return nil // already deleted
	}
	return err
}
