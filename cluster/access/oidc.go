package access

import (
	"cmp"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/sync/singleflight"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ProviderOptions configure an OpenID provider. All except Client are required.
type ProviderOptions struct {
	Issuer       string // URL; a final slash doesn't matter
	ClientID     string
	ClientSecret string

	// TrustEmail accepts e-mail addresses that the provider doesn't mark as verified. If the provider sends no address, a user
	// name in the form of an address is used instead.
	TrustEmail bool

	// RedirectURL returns the public URL of /sign-in/openid/return, to which the provider redirects
	// browsers.
	RedirectURL func() string

	Client *http.Client // if nil, one with a timeout of 10 s is used
}

// Provider signs users in by an OpenID provider, with the authorization code flow (OpenID Connect
// Core 1.0, section 3.1) and PKCE (RFC 7636). It is safe for concurrent use. The provider may be
// unavailable when a node starts.
type Provider struct {
	opts ProviderOptions

	problem atomic.Pointer[string] // why sign-ins fail for all users; nil if no problem is known

	discovering singleflight.Group
	discovered  atomic.Pointer[discovery] // nil until a discovery has succeeded
}

// discovery is what a provider says about itself.
type discovery struct {
	provider *oidc.Provider
	config   *oauth2.Config
}

// NewProvider returns a Provider. It sends no requests yet.
func NewProvider(opts ProviderOptions) *Provider {
	if opts.Client == nil {
		opts.Client = &http.Client{Timeout: 10 * time.Second}
	}
	return &Provider{opts: opts}
}

// Name returns the provider's host, which the sign-in page shows as its name.
func (p *Provider) Name() string {
	if u, err := url.Parse(p.opts.Issuer); err == nil && u.Host != "" {
		return u.Host
	}
	return p.opts.Issuer
}

// endpoints returns the provider's endpoints. Concurrent calls share one discovery and its result, so that they don't queue up
// behind each other's timeouts. After a failure, the next call tries again.
func (p *Provider) endpoints(ctx context.Context) (*oidc.Provider, *oauth2.Config, error) {
	if _, err, _ := p.discovering.Do("", func() (any, error) { return nil, p.discover(ctx) }); err != nil {
		return nil, nil, err
	}
	d := p.discovered.Load()
	config := *d.config
	config.RedirectURL = p.opts.RedirectURL() // follows the gateway's address
	return d.provider, &config, nil
}

// discover reads the provider's endpoints (OpenID Connect Discovery 1.0, section 4), unless they are known.
func (p *Provider) discover(ctx context.Context) error {
	if p.discovered.Load() != nil {
		return nil
	}

	// The provider keeps the context to fetch keys later.
	ctx = oidc.ClientContext(context.WithoutCancel(ctx), p.opts.Client)
	found, err := oidc.NewProvider(ctx, p.opts.Issuer)
	var other *oidc.IssuerMismatchError
	if errors.As(err, &other) && sameIssuer(other.Discovered, p.opts.Issuer) {
		found, err = oidc.NewProvider(ctx, other.Discovered)
	}
	if err != nil {
		return discoveryFailed(p.opts.Issuer, err)
	}

	var metadata struct {
		Methods []string `json:"token_endpoint_auth_methods_supported"`
	}
	if err := found.Claims(&metadata); err != nil {
		return discoveryFailed(p.opts.Issuer, err)
	}

	endpoint := found.Endpoint()
	// If the provider lists both methods or neither, the first sign-in finds out which method works.
	basic := slices.Contains(metadata.Methods, "client_secret_basic")
	post := slices.Contains(metadata.Methods, "client_secret_post")
	if basic && !post {
		endpoint.AuthStyle = oauth2.AuthStyleInHeader
	} else if post && !basic {
		endpoint.AuthStyle = oauth2.AuthStyleInParams
	}

	p.problem.Store(nil)
	p.discovered.Store(&discovery{found, &oauth2.Config{
		ClientID: p.opts.ClientID, ClientSecret: p.opts.ClientSecret, Endpoint: endpoint,
		Scopes: []string{oidc.ScopeOpenID, "email", "profile"},
	}})
	return nil
}

// exchange trades an authorization code for tokens. Until it knows whether the provider expects the client secret in the header
// or in the parameters, it tries both. The library would do the same, but return only the second error. At Entra ID, the second
// error merely reports that the first request has used up the code.
func (p *Provider) exchange(ctx context.Context, config oauth2.Config, code, verifier string) (*oauth2.Token, error) {
	if config.Endpoint.AuthStyle != oauth2.AuthStyleAutoDetect {
		return config.Exchange(ctx, code, oauth2.VerifierOption(verifier))
	}

	var failure error
	for _, style := range []oauth2.AuthStyle{oauth2.AuthStyleInHeader, oauth2.AuthStyleInParams} {
		config.Endpoint.AuthStyle = style
		token, err := config.Exchange(ctx, code, oauth2.VerifierOption(verifier))
		if err == nil {
			p.discovered.Store(&discovery{p.discovered.Load().provider, &config})
			return token, nil
		}

		refused, ok := errors.AsType[*oauth2.RetrieveError](err)
		keepEarlier := failure != nil && ok && refused.ErrorCode == "invalid_grant"
		if !keepEarlier {
			failure = err
		}
	}
	return nil, failure
}

// sameIssuer reports whether two issuers differ at most by a final slash, the case of the host or the default port.
// Providers disagree about these, and people copy the URL from a browser.
func sameIssuer(a, b string) bool {
	plain := func(issuer string) string {
		u, err := url.Parse(strings.TrimSuffix(issuer, "/"))
		if err != nil {
			return issuer
		}
		if u.Host = strings.ToLower(u.Host); u.Scheme == "https" {
			u.Host = strings.TrimSuffix(u.Host, ":443")
		}
		return u.String()
	}
	return plain(a) == plain(b)
}

// pendingSignIn is the state of a sign-in while the browser is at the provider. It is kept in a
// cookie that no other site can set or read.
type pendingSignIn struct {
	State    string `json:"s"`
	Nonce    string `json:"n"`
	Verifier string `json:"v"`
	Next     string `json:"x"`
	Until    int64  `json:"u"` // Unix seconds
}

// PendingSignInLifetime is how long a user may take to sign in at the provider, and then to choose a name.
const PendingSignInLifetime = 10 * time.Minute

// ProviderName returns the name of the identity provider, or "".
func (c *Control) ProviderName() string {
	if c.provider == nil {
		return ""
	}
	return c.provider.Name()
}

// ProviderReturnURL returns the URL to which the identity provider redirects browsers, or "".
func (c *Control) ProviderReturnURL() string {
	if c.provider == nil {
		return ""
	}
	return c.provider.opts.RedirectURL()
}

// BeginProvider returns the URL to which the browser is redirected, and the state that it must
// keep until it returns. Errors: *[RefusedError], or one of the provider's.
func (c *Control) BeginProvider(ctx context.Context, next string) (target, kept string, err error) {
	if c.provider == nil {
		return "", "", ErrUnknownSecret
	}
	defer func() { c.noteProvider(Visit{}, err) }()

	_, config, err := c.provider.endpoints(ctx)
	if err != nil {
		return "", "", err
	}

	e := pendingSignIn{
		State: base64of(randomBytes(32)), Nonce: base64of(randomBytes(32)), Verifier: oauth2.GenerateVerifier(),
		Next: next, Until: c.now().Add(PendingSignInLifetime).Unix(),
	}
	text, err := json.Marshal(e)
	if err != nil {
		return "", "", err
	}

	target = config.AuthCodeURL(e.State, oidc.Nonce(e.Nonce), oauth2.S256ChallengeOption(e.Verifier))
	return target, base64of(text), nil
}

// FinishProvider creates a session for a user who returns from the provider. A known subject
// identifies the user. Otherwise, a verified e-mail address links it to the user for whom an
// operator has set this address. Errors: *[NewcomerError], *[RefusedError], or one of the provider's.
func (c *Control) FinishProvider(ctx context.Context, v Visit, kept string, answer url.Values) (opened Opened, next string, err error) {
	defer func() { c.metrics.signIn(catalog.SignInByProvider, err) }()
	if c.provider == nil {
		return Opened{}, "", ErrUnknownSecret
	}
	defer func() { c.noteProvider(v, err) }()

	var e pendingSignIn
	text, err := unbase64(kept)
	if err == nil {
		err = json.Unmarshal(text, &e)
	}
	isComplete := err == nil && e.State != "" && e.Nonce != "" && e.Verifier != ""
	isCurrent := isComplete && c.now().Unix() < e.Until
	matchesAnswer := isCurrent && subtle.ConstantTimeCompare([]byte(e.State), []byte(answer.Get("state"))) == 1
	if !matchesAnswer {
		return Opened{}, "", refuse("This sign-in was started in another browser or took too long. Try again, and allow cookies for this site.")
	}

	// The issuer shows whether the response is from another provider (RFC 9207).
	issuer := answer.Get("iss")
	if issuer != "" && !sameIssuer(issuer, c.provider.opts.Issuer) {
		return Opened{}, "", refuse("The response came from a different identity provider. Try again.")
	}
	errorCode := answer.Get("error")
	if errorCode != "" {
		return Opened{}, "", signInRejected(errorCode, answer.Get("error_description"))
	}

	claims, err := c.claims(ctx, e, answer.Get("code"))
	if err != nil {
		return Opened{}, "", err
	}

	c.provider.problem.Store(nil)
	opened, err = c.recognise(ctx, v, claims)
	return opened, e.Next, err
}

// claims are the provider's data about a user.
type claims struct {
	Issuer        string       `json:"iss"`
	Subject       string       `json:"sub"`
	Email         looseText    `json:"email"`
	EmailVerified looseBoolean `json:"email_verified"`
	Username      looseText    `json:"preferred_username"`
	Principal     looseText    `json:"upn"` // the user name at AD FS

	infoErr error // why the user info couldn't be read; nil if it was, or wasn't needed
}

// looseText is a claim that is a string or a list of strings, which AD FS sends for several values. It keeps the first element of
// a list. Other JSON types are ignored, because the claim may not be needed.
type looseText string

func (t *looseText) UnmarshalJSON(text []byte) error {
	var list []string
	if json.Unmarshal(text, (*string)(t)) != nil && json.Unmarshal(text, &list) == nil && len(list) > 0 {
		*t = looseText(list[0])
	}
	return nil
}

// looseBoolean also accepts the string "true", which some providers send.
type looseBoolean bool

func (b *looseBoolean) UnmarshalJSON(text []byte) error {
	*b = string(text) == "true" || string(text) == `"true"`
	return nil
}

// algorithms lists all signature algorithms that use public keys. The provider's own list isn't used, because it changes when the
// provider gets another kind of key.
var algorithms = []string{oidc.RS256, oidc.RS384, oidc.RS512, oidc.ES256, oidc.ES384, oidc.ES512, oidc.PS256, oidc.PS384, oidc.PS512, oidc.EdDSA}

// claims exchanges the code of a sign-in for the provider's data about the user.
func (c *Control) claims(ctx context.Context, e pendingSignIn, code string) (claims, error) {
	p := c.provider
	provider, config, err := p.endpoints(ctx)
	if err != nil {
		return claims{}, err
	}

	// The provider accepts each code only once, so finish the exchange even if the browser disconnects.
	ctx = oidc.ClientContext(context.WithoutCancel(ctx), p.opts.Client)
	token, err := p.exchange(ctx, *config, code, e.Verifier)
	if err != nil {
		return claims{}, exchangeFailed(err)
	}

	raw, _ := token.Extra("id_token").(string)
	// Signature, issuer, audience and time are checked here, the nonce below.
	verifier := provider.VerifierContext(ctx, &oidc.Config{ClientID: p.opts.ClientID, SupportedSigningAlgs: algorithms})
	verified, err := verifier.Verify(ctx, raw)
	if err != nil {
		return claims{}, tokenRejected(raw, err)
	}
	if subtle.ConstantTimeCompare([]byte(verified.Nonce), []byte(e.Nonce)) != 1 {
		return claims{}, refuse("The identity provider’s response belongs to a different sign-in. Try again.")
	}

	var who claims
	if err := verified.Claims(&who); err != nil {
		return claims{}, tokenRejected(raw, err)
	}

	complete := who.Email != "" && (bool(who.EmailVerified) || p.opts.TrustEmail)
	canLearnMore := !complete && provider.UserInfoEndpoint() != ""
	if canLearnMore && c.catalog.View().LoginByIdentity(who.Issuer, who.Subject) == nil {
		who.infoErr = who.addUserInfo(ctx, provider, token)
	}
	return who, nil
}

// addUserInfo adds the claims that some providers only send from their user info endpoint (section 5.4).
func (c *claims) addUserInfo(ctx context.Context, provider *oidc.Provider, token *oauth2.Token) error {
	info, err := provider.UserInfo(ctx, oauth2.StaticTokenSource(token))
	if err != nil {
		return errors.New(words(strings.ReplaceAll(err.Error(), token.AccessToken, "[token]")))
	}
	if info.Subject != c.Subject { // section 5.3.2
		return errors.New("it is about another user")
	}

	var more claims
	if err := info.Claims(&more); err != nil {
		return err
	}

	// The verification of one address says nothing about another.
	if c.Email == "" || strings.EqualFold(string(c.Email), string(more.Email)) {
		c.Email, c.EmailVerified = more.Email, more.EmailVerified
	}
	c.Username = cmp.Or(more.Username, c.Username)
	return nil
}

func (c *Control) recognise(ctx context.Context, v Visit, who claims) (Opened, error) {
	view := c.catalog.View()
	login := view.LoginByIdentity(who.Issuer, who.Subject)
	if login != nil {
		user := c.enabled(view, login.ID)
		if user == nil {
			return Opened{}, refuse("Your account is disabled. Contact an operator.")
		}
		return c.createSession(ctx, view, user, login, v, catalog.SignInByProvider)
	}

	email := strings.ToLower(string(who.Email))
	trusted := c.provider.opts.TrustEmail
	name := string(cmp.Or(who.Username, who.Principal))
	useNameAsEmail := email == "" && trusted && strings.Contains(name, "@")
	if useNameAsEmail {
		email = strings.ToLower(name)
	}
	switch {
	case who.infoErr != nil && (email == "" || !trusted):
		return Opened{}, userInfoFailed(who.infoErr)
	case email == "":
		return Opened{}, noAddress()
	case !trusted && !bool(who.EmailVerified):
		return Opened{}, unverifiedAddress(email)
	}

	login = view.LoginByEmail(email)
	identity := catalog.Identity{Issuer: who.Issuer, Subject: who.Subject}
	if login == nil {
		return Opened{}, &NewcomerError{newcomer{Identity: identity, Email: email, Expires: c.now().Add(PendingSignInLifetime)}}
	}

	user := c.enabled(view, login.ID)
	if user == nil {
		return Opened{}, unknownAddress(email)
	}
	if login.Identity != nil {
		return Opened{}, otherAccount(user.Name, email)
	}

	next, version := *login, login.Version
	next.Identity = &identity
	// Link the provider's account on the node's authority, because users may not change that link themselves.
	actor := catalog.Actor{Kind: "node", Name: user.Name}
	if err := c.propose(ctx, c.Command(actor, catalog.Op{Login: &next, IfVersion: &version})); err != nil {
		return Opened{}, err
	}

	view = c.catalog.View()
	login = view.LoginByIdentity(who.Issuer, who.Subject)
	if login == nil || login.ID != user.ID { // reset in the meantime
		return Opened{}, ErrRefused
	}
	return c.createSession(ctx, view, user, login, v, catalog.SignInByProvider)
}
