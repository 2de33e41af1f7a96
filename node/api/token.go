package api

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Token is an API token of a user or an organization.
type Token struct {
	ID        string          `json:"id"`
	Name      string          `json:"name"`
	User      string          `json:"user" doc:"Empty if the token belongs to an organization"`
	Scopes    []catalog.Scope `json:"scopes" nullable:"false"`
	Secret    string          `json:"secret,omitempty" doc:"The token itself. Returned only when it is created"`
	CreatedAt Time            `json:"created_at"`
	ExpiresAt *Time           `json:"expires_at,omitempty" doc:"Absent: the token never expires"`
	LastUsed  *Time           `json:"last_used_at,omitempty" doc:"Accurate to the hour. Absent: never used"`
	PackageID string          `json:"package_id,omitempty" doc:"The package to which the token is limited. Absent: it has all rights of its user, or works for all packages of its organization"`
	Package   string          `json:"package,omitempty" doc:"That package as OWNER/NAME"`

	Organization string `json:"organization,omitempty" doc:"The organization to which the token belongs"`
	CreatedBy    string `json:"created_by,omitempty" doc:"Who created an organization's token. Absent: a command on a node, or a deleted user"`
}

func showToken(c *Call, t *catalog.Token) Token {
	out := Token{ID: t.ID, Name: t.Name, Scopes: t.Scopes, CreatedAt: Time(t.CreatedAt), PackageID: t.PackageID}
	if user := c.view.User(t.UserID); user != nil {
		out.User = user.Name
	}
	if t.OrganizationID != "" {
		out.Organization, out.CreatedBy = c.view.HolderName(t), c.view.OwnerName(t.CreatedBy)
	}
	if p := c.view.Package(t.PackageID); p != nil && c.Caller.PackageRole(c.view, p) != "" {
		out.Package = p.Owner + "/" + p.Name
	}
	if !t.ExpiresAt.IsZero() {
		out.ExpiresAt = (*Time)(&t.ExpiresAt)
	}
	if !t.LastUsedAt.IsZero() {
		out.LastUsed = (*Time)(&t.LastUsedAt)
	}
	if out.Scopes == nil {
		out.Scopes = []catalog.Scope{}
	}
	return out
}

func (a *API) tokens() {
	const tag, path = "Tokens", "/v1/users/{username}/tokens"
	op := func(path, id, summary string) operation {
		return operation{subject: ofUser, path: path, id: id, summary: summary, tag: tag, ours: true, limitedTokens: true}
	}

	find := named[catalog.Token](catalog.KindToken, "token_id")
	tokens := resource[catalog.Token, Token]{
		find: func(c *Call) *catalog.Token {
			if t := find(c); t != nil && c.seesToken(t) {
				return t
			}
			return nil
		},
		show: showToken,
		put:  func(t *catalog.Token) catalog.Op { return catalog.Op{Token: t} },
	}

	list(a, tokens, op(path, "getTokens", "List the caller's tokens, without their secrets"), (*Call).visibleTokens)
	createSecret(a, tokens, op(path, "createToken", "Create a token. If the request uses a token, the new one can't have more scopes, a later expiry or other packages"),
		"tgt_", newToken, revealToken)

	revoke := op(path+"/{token_id}", "deleteToken", "Revoke a token")
	revoke.check = func(c *Call) error {
		if t := tokens.find(c); t != nil && slices.Contains(t.Scopes, catalog.ScopeCluster) && !c.Caller.May(catalog.ScopeCluster) {
			return forbidden("a token with the scope cluster can be revoked only by another such token, on the pages, or on a node")
		}
		return nil
	}
	remove(a, tokens, revoke)

	a.ownerTokens(tag)
}

func revealToken(t *Token, secret string) { t.Secret = secret }

// seesToken reports whether the caller may know of one of the user's tokens. A token of one package only sees others of that package.
func (c *Call) seesToken(t *catalog.Token) bool {
	return !c.Caller.Limited() || t.PackageID == c.Caller.Token.PackageID
}

func (c *Call) visibleTokens() iter.Seq[*catalog.Token] {
	return func(yield func(*catalog.Token) bool) {
		for t := range c.view.TokensOf(c.user.ID) {
			if c.seesToken(t) && !yield(t) {
				return
			}
		}
	}
}

func newToken(c *Call, id, hash string, b *struct {
	Name      string          `json:"name,omitempty" doc:"What the token is for"`
	Scopes    []catalog.Scope `json:"scopes,omitempty" doc:"One or more of read, write, export, sql and cluster"`
	ExpiresAt *time.Time      `json:"expires_at,omitempty" doc:"Absent: the token never expires"`
	PackageID string          `json:"package_id,omitempty" doc:"Limits the token to this package. Default: the package of the request's token, if it is limited"`
},
) (*catalog.Token, error) {
	if len(b.Scopes) == 0 {
		return nil, invalid(catalog.CodeScopeInvalid, "scopes", "must not be empty; use one or more of read, write, export, sql and cluster")
	}
	for _, s := range b.Scopes {
		if !c.Caller.May(s) {
			return nil, forbidden("your own token doesn't have the scope " + string(s) + ", so the new one can't have it either")
		}
	}

	t := &catalog.Token{ID: id, Name: b.Name, Hash: hash, Scopes: b.Scopes, PackageID: b.PackageID}
	if c.organization != nil {
		t.OrganizationID = c.organization.ID
	} else {
		t.UserID = c.user.ID
	}
	if b.ExpiresAt != nil {
		if !b.ExpiresAt.After(c.api.opts.Now()) {
			return nil, invalid(catalog.CodeTimeInvalid, "expires_at", "must be in the future")
		}
		t.ExpiresAt = *b.ExpiresAt
	}
	own := c.Caller.Token
	if own == nil {
		return t, nil
	}

	t.PackageID = cmp.Or(t.PackageID, own.PackageID)
	if !c.seesToken(t) {
		return nil, LimitedToken("can't create a token for another package")
	}
	if access.EndsWith(t, own, c.Caller.Operator()) {
		t.MadeBy = own.ID
	}
	if !own.ExpiresAt.IsZero() && (t.ExpiresAt.IsZero() || t.ExpiresAt.After(own.ExpiresAt)) {
		return nil, forbidden("the new token can't expire later than your own; set an earlier expires_at")
	}
	return t, nil
}
