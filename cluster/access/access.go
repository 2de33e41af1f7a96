// Package access controls who may do what on the admin side: it signs people in, and converts a
// request's cookie, token or socket to an identity. All data is in the catalog, so sessions and
// tokens are valid on every node.
package access

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/metric"
)

// Catalog reads and changes the cluster's replicated state.
type Catalog interface {
	View() *catalog.View
	Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error)
}

// Errors that callers can act on.
var (
	// ErrUnknownSecret is returned for a link or token that is unknown, used or expired. Clients
	// must not learn which.
	ErrUnknownSecret = errors.New("this link or token is invalid, expired or already used")
)

// LinkLifetime is how long a sign-in link is valid.
const LinkLifetime = 24 * time.Hour

// OperatorName is the name of the user that the first setup link signs in.
const OperatorName = "operator"

// Sealer encrypts data that only nodes of this cluster may read. Data can only be opened under the
// name with which it was sealed.
type Sealer interface {
	Seal(view *catalog.View, name string, plain []byte) ([]byte, error)
	Open(view *catalog.View, name string, sealed []byte) ([]byte, error)
}

// Options configure a [Control]. Only Catalog is required.
type Options struct {
	Catalog Catalog
	Sealer  Sealer           // if nil, there are no second factors, and browsers are not recognized
	Now     func() time.Time // nil: time.Now
	Logger  *slog.Logger     // nil: slog.Default

	// Refresh waits until the catalog's View includes the changes that other nodes have already confirmed. If Refresh is nil, the
	// View is assumed to be up to date.
	Refresh func(ctx context.Context) error

	// Confirmed must be fed the catalog's changes, to record when this node learns that a session's new secret is in use. If it
	// is nil, the times in the catalog are used.
	Confirmed *Confirmations

	// Provider, if set, is an OpenID provider by which users can sign in.
	Provider *Provider

	Registerer prometheus.Registerer // nil: no metrics
}

// Control signs users in and authenticates requests. It is safe for concurrent use.
type Control struct {
	catalog   Catalog
	refresh   func(ctx context.Context) error
	sealer    Sealer
	now       func() time.Time
	log       *slog.Logger
	provider  *Provider
	passwords *hasher
	guard     *guard
	confirmed *Confirmations
	metrics   *metrics

	uses           uses
	postponedUntil atomic.Int64 // Unix seconds; sessions aren't rotated before then, because a change of the catalog has failed
}

// New returns a Control.
func New(opts Options) *Control {
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Logger == nil {
		opts.Logger = slog.Default()
	}
	if opts.Confirmed == nil {
		opts.Confirmed = new(Confirmations)
	}

	return &Control{
		confirmed: opts.Confirmed,
		catalog:   opts.Catalog,
		refresh:   opts.Refresh,
		sealer:    opts.Sealer,
		now:       opts.Now,
		log:       opts.Logger,
		provider:  opts.Provider,
		passwords: newHasher(presentCost),
		guard:     newGuard(opts.Now),
		metrics:   newMetrics(opts.Registerer),
	}
}

// Prefixes of secrets, by which scanners and people can recognize a leaked one.
const (
	linkPrefix       = "tgl_"
	sessionPrefix    = "tgs_"
	tokenPrefix      = "tgt_"
	invitationPrefix = "tgi_"
)

// NewSecret returns a secret of 256 random bits, and its hash for storage.
func NewSecret(prefix string) (secret, hash string) {
	secret = prefix + base64of(randomBytes(32))
	return secret, Hash(secret)
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func base64of(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

func unbase64(s string) ([]byte, error) { return base64.RawURLEncoding.DecodeString(s) }

// Hash returns the SHA-256 of a secret in hex, which is stored instead of it. Secrets are random
// and long, so a fast hash is enough.
func Hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

// refreshWait is how long a request waits for changes of other nodes.
const refreshWait = 2 * time.Second

// lookup finds the object that a secret belongs to, and returns it with the view that contains it. Behind a load balancer, a
// secret may arrive a few milliseconds after another node has created it. So this node fetches the latest changes before it
// rejects an unknown secret.
func lookup[T any](c *Control, secret string, byHash func(view *catalog.View, hash string) *T) (*catalog.View, *T) {
	hash := Hash(secret)
	view := c.catalog.View()
	found := byHash(view, hash)
	if found != nil || c.refresh == nil || !isSecret(secret) {
		return view, found
	}
	c.getChanges()
	view = c.catalog.View()
	return view, byHash(view, hash)
}

// Await waits briefly until this node's catalog reaches a version that a browser has seen on another node.
func (c *Control) Await(version uint64) {
	if c.refresh != nil && c.catalog.View().Version() < version {
		c.getChanges()
	}
}

func (c *Control) getChanges() {
	ctx, cancel := context.WithTimeout(context.Background(), refreshWait)
	defer cancel()
	if err := c.refresh(ctx); err != nil {
		c.log.Debug("cannot get the latest changes", "err", err)
	}
}

// isSecret reports whether a text has the form of the secrets that NewSecret returns.
func isSecret(s string) bool {
	return len(s) == len(tokenPrefix)+base64.RawURLEncoding.EncodedLen(32) &&
		slices.Contains([]string{linkPrefix, sessionPrefix, tokenPrefix, invitationPrefix}, s[:len(tokenPrefix)])
}

// Command returns a command with the operations, an actor, a new ID and the current time.
func (c *Control) Command(actor catalog.Actor, ops ...catalog.Op) *catalog.Command {
	return catalog.NewCommand(c.now(), actor, ops...)
}

// propose changes the catalog. A refusal is returned as an error.
func (c *Control) propose(ctx context.Context, cmd *catalog.Command) error {
	result, err := c.catalog.Propose(ctx, cmd)
	if err != nil {
		return err
	}
	return result.Err()
}

// holder returns the user who will own a new credential. If the name is [OperatorName] and that user doesn't exist yet, holder
// also returns the operation that creates the user, which must come first in the command. Any other user must already exist.
func (c *Control) holder(userName string) (*catalog.User, []catalog.Op, error) {
	if user := c.catalog.View().UserByName(userName); user != nil {
		return user, nil, nil
	}
	if userName != OperatorName {
		return nil, nil, fmt.Errorf("user %q not found", userName)
	}
	user := &catalog.User{ID: catalog.NewID(), Name: OperatorName, Operator: true}
	return user, []catalog.Op{{User: user, IfVersion: new(uint64)}}, nil
}

// TokenRequest describes a new API token.
type TokenRequest struct {
	Name      string
	Scopes    []catalog.Scope
	ExpiresAt time.Time // zero: never
	PackageID string    // limits the token to a package; may be empty

	// OrganizationID is the organization to which the token belongs instead of the user. It may be empty.
	OrganizationID string
}

func (r TokenRequest) token(user *catalog.User, secret string) *catalog.Token {
	t := &catalog.Token{
		ID: catalog.NewID(), OrganizationID: r.OrganizationID, Hash: Hash(secret),
		Name: r.Name, Scopes: r.Scopes, ExpiresAt: r.ExpiresAt, PackageID: r.PackageID,
	}
	if r.OrganizationID == "" {
		t.UserID = user.ID
	}
	return t
}

// NewToken creates an API token for the named user and returns its secret, of which only the hash is stored.
func (c *Control) NewToken(ctx context.Context, actor catalog.Actor, userName string, wanted TokenRequest) (secret string, err error) {
	secret, _ = NewSecret(tokenPrefix)
	return secret, c.AddToken(ctx, actor, userName, secret, wanted)
}

// AddToken stores a token whose secret the caller chose.
func (c *Control) AddToken(ctx context.Context, actor catalog.Actor, userName, secret string, wanted TokenRequest) error {
	user, ops, err := c.holder(userName)
	if err != nil {
		return err
	}

	token := wanted.token(user, secret)
	if by := c.catalog.View().Token(actor.ID); actor.Kind == "token" && by != nil && EndsWith(token, by, actor.Operator) {
		token.MadeBy = by.ID
	}
	ops = append(ops, catalog.Op{Token: token})
	return c.propose(ctx, c.Command(actor, ops...))
}

// EndsWith reports whether a new token is revoked together with creator, the token that creates it; see [catalog.Token].MadeBy.
// An operator's token with the scope cluster is exempt, so that it can create its own successor. Revoking both wouldn't stop a
// thief, because such a token can create tokens and links for any user.
func EndsWith(token, creator *catalog.Token, operator bool) bool {
	return token.UserID == creator.UserID && (!operator || !slices.Contains(creator.Scopes, catalog.ScopeCluster))
}

// Token returns the identity of a valid API token.
func (c *Control) Token(secret string) (Identity, bool) {
	return c.identityOf(lookup(c, secret, (*catalog.View).TokenByHash))
}

// TokenByID returns the identity of a valid API token that was authenticated by its secret before.
func (c *Control) TokenByID(id string) (Identity, bool) {
	view := c.catalog.View()
	return c.identityOf(view, view.Token(id))
}

func (c *Control) identityOf(view *catalog.View, t *catalog.Token) (Identity, bool) {
	if t == nil || c.expired(t.ExpiresAt) {
		return Identity{}, false
	}
	if org := view.OrganizationByID(t.OrganizationID); org != nil {
		c.uses.record(t, c.now())
		return Identity{Organization: org, Token: t}, true
	}

	user := c.enabled(view, t.UserID)
	if user == nil {
		return Identity{}, false
	}
	c.uses.record(t, c.now())

	// Code that only gets the user must not take a limited token for an operator.
	if t.PackageID != "" && user.Operator {
		plain := *user
		plain.Operator = false
		user = &plain
	}
	return Identity{User: user, Token: t}, true
}

// enabled returns the user with an ID, or nil if it doesn't exist or is disabled.
func (c *Control) enabled(view *catalog.View, id string) *catalog.User {
	if view.IsDisabled(id) {
		return nil
	}
	return view.User(id)
}

func (c *Control) expired(at time.Time) bool {
	return !at.IsZero() && !c.now().Before(at)
}

func actorOf(u *catalog.User) catalog.Actor {
	return catalog.Actor{Kind: "user", ID: u.ID, Name: u.Name, Operator: u.Operator}
}

// useDelay is the interval at which a node records which tokens were used.
const useDelay = time.Minute

// uses collects the tokens whose use on this node isn't recorded in the catalog yet. So that requests never wait for the catalog,
// the node records them together every useDelay, and each token at most once per [catalog.UseInterval].
type uses struct {
	mu  sync.Mutex // guards ids
	ids map[string]bool
}

func (u *uses) record(t *catalog.Token, now time.Time) {
	if now.Sub(t.LastUsedAt) < catalog.UseInterval {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.ids == nil {
		u.ids = map[string]bool{}
	}
	u.ids[t.ID] = true
}

// take returns the IDs of the tokens and removes them.
func (u *uses) take() []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	ids := make([]string, 0, len(u.ids))
	for id := range u.ids {
		ids = append(ids, id)
	}
	u.ids = nil
	slices.Sort(ids)
	return ids[:min(len(ids), catalog.MaxOps)]
}

// String returns the actor's name for the supervisor's log.
func (c *Control) String() string { return "access" }

// Serve records the use of tokens until the context ends.
func (c *Control) Serve(ctx context.Context) error {
	tick := time.NewTicker(useDelay)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			c.WriteUses(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// WriteUses records in the catalog which tokens were used on this node. If the catalog can't be changed, these uses are dropped,
// and a token's next use is recorded instead.
func (c *Control) WriteUses(ctx context.Context) {
	ids := c.uses.take()
	if len(ids) == 0 {
		return
	}
	op := catalog.Op{Used: &catalog.TokenUse{Tokens: ids, At: c.now().UTC()}}
	if err := c.propose(ctx, c.Command(catalog.Actor{Kind: "node"}, op)); err != nil {
		c.log.Debug("cannot save when tokens were last used", "err", err)
	}
}

type metrics struct {
	signIns *prometheus.CounterVec // by method and result
}

func newMetrics(reg prometheus.Registerer) *metrics {
	set := metric.NewSet("access")
	m := &metrics{set.CounterVec("sign_ins_total",
		"Sign-in attempts, by method (password, factor, openid, link, token, invitation) and result (ok, refused, wait, error).", "method", "result")}
	set.MustRegister(reg)
	return m
}

// byFactor is the metric's label for second factors, in addition to the sign-in methods.
const byFactor catalog.SignInMethod = "factor"

func (m *metrics) signIn(method catalog.SignInMethod, err error) {
	result := "error"
	var wait *WaitError
	var refused *RefusedError
	switch {
	case err == nil:
		result = "ok"
	case errors.As(err, &wait), errors.Is(err, ErrBusy):
		result = "wait"
	case errors.Is(err, ErrRefused), errors.Is(err, ErrUnknownSecret), errors.As(err, &refused):
		result = "refused"
	}
	m.signIns.WithLabelValues(string(method), result).Inc()
}
