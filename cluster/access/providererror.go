package access

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"unicode"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/tallygate/tallygate/cluster/lib/trust"
)

// RefusedError is a failed sign-in at the identity provider.
type RefusedError struct {
	Message string // cause and remedy for the user

	cause    error // for operators, including the provider's message; nil if only the user can fix the problem
	everyone bool  // sign-ins fail for all users until an operator or the provider removes the cause
}

func (e *RefusedError) Error() string { return e.Message }

func (e *RefusedError) Unwrap() error { return e.cause }

func refuse(message string) *RefusedError { return &RefusedError{Message: message} }

// misconfigured returns the error for a problem that affects all users. Users see the message. format and args describe the cause
// for operators, who also see it on the admin pages.
func misconfigured(message, format string, args ...any) *RefusedError {
	return &RefusedError{Message: message + " Ask an operator to check the gateway’s log.", cause: fmt.Errorf(format, args...), everyone: true}
}

// noteProvider logs why a sign-in failed. If the cause affects all users, it is also saved for [Control.ProviderProblem].
func (c *Control) noteProvider(v Visit, err error) {
	var refused *RefusedError
	if !errors.As(err, &refused) || refused.cause == nil {
		return
	}

	text := trust.Explain(refused.cause.Error())
	// The provider's message may echo the client secret or the user's address.
	secret := c.provider.opts.ClientSecret
	if secret != "" {
		text = strings.ReplaceAll(text, secret, "[secret]")
	}
	if v.Source.IsValid() {
		text = strings.ReplaceAll(text, v.Source.Unmap().String(), "[address]")
	}

	c.log.Warn("cannot sign in a user with the identity provider", "err", text)
	if refused.everyone {
		c.provider.problem.Store(&text)
	}
}

// ProviderProblem returns why sign-ins with the identity provider fail for all users, including the provider's own explanation.
// It returns "" if no such problem is known.
func (c *Control) ProviderProblem() string {
	if c.provider != nil {
		if problem := c.provider.problem.Load(); problem != nil {
			return *problem
		}
	}
	return ""
}

// maxWords is how many characters of a provider's explanation are shown.
const maxWords = 500

// words returns a provider's explanation on one line.
func words(text string) string {
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }), " ")
	if list := []rune(text); len(list) > maxWords {
		return string(list[:maxWords]) + "…"
	}
	return text
}

func discoveryFailed(issuer string, err error) error {
	var other *oidc.IssuerMismatchError
	switch {
	case errors.As(err, &other) && strings.Contains(other.Discovered, "{tenantid}"):
		return misconfigured("The gateway isn’t set up for one organization at the identity provider.",
			"--oidc-issuer %s is for all tenants; use the URL with the ID of your tenant instead of common or organizations", issuer)
	case errors.As(err, &other):
		return misconfigured("The identity provider has another URL than the gateway expects.",
			"the provider at --oidc-issuer %s calls itself %s; set --oidc-issuer to that URL", issuer, words(other.Discovered))
	}
	return misconfigured("The identity provider isn’t available.",
		"cannot read %s/.well-known/openid-configuration; check --oidc-issuer and whether this node can reach it: %s", strings.TrimSuffix(issuer, "/"), words(err.Error()))
}

// signInRejected converts an error that the provider sent back through the browser's redirect (RFC 6749, section 4.1.2.1).
func signInRejected(code, description string) error {
	said := words(cmp.Or(description, code))
	if code = words(code); code != said {
		code += ": " + said
	}
	remedy := "Try again. If that doesn’t help, ask the administrators of the identity provider."
	if code == "access_denied" {
		remedy = "Try again, or ask the administrators of the identity provider whether you may use this application."
	}
	return &RefusedError{
		Message: "The identity provider rejected the sign-in: “" + said + "”. " + remedy,
		cause:   errors.New("the provider rejected the sign-in: " + code),
	}
}

// exchangeFailed converts an error from the gateway's token request to the provider (RFC 6749, section 5.2).
func exchangeFailed(err error) error {
	var refused *oauth2.RetrieveError
	if !errors.As(err, &refused) {
		return misconfigured("The identity provider isn’t available.", "cannot get a token from the provider: %s", words(err.Error()))
	}

	said := words(refused.ErrorCode)
	if refused.ErrorDescription != "" {
		said += ": " + words(refused.ErrorDescription)
	}

	switch {
	case refused.ErrorCode == "":
		return misconfigured("The identity provider returned an error.", "the provider returned status %s for a token: %s", refused.Response.Status, words(string(refused.Body)))
	case refused.ErrorCode == "invalid_grant":
		return &RefusedError{
			Message: "The sign-in has expired at the identity provider, or was already used. Try again.",
			cause:   fmt.Errorf("the provider rejected the code of a sign-in: %s", said),
		}
	// Keycloak returns unauthorized_client for a wrong secret.
	case refused.ErrorCode == "invalid_client", refused.ErrorCode == "unauthorized_client", refused.Response.StatusCode == http.StatusUnauthorized:
		return misconfigured("The identity provider rejects the gateway’s client secret, which may have expired.",
			"the provider rejects the client ID or secret: %s; create a new secret there, write it to --oidc-client-secret-file, and restart the nodes", said)
	}
	return misconfigured("The identity provider rejects the gateway’s request.", "the provider rejects the gateway's request: %s; check the application's settings there", said)
}

// tokenRejected returns the error for an ID token that isn't valid.
func tokenRejected(raw string, err error) error {
	const message = "The identity provider’s response isn’t valid."
	var expired *oidc.TokenExpiredError
	switch algorithm := signedWith(raw); {
	case raw == "":
		return misconfigured(message, "the provider sent no ID token; --oidc-issuer must be an OpenID Connect provider that allows the scope openid")
	case errors.As(err, &expired) || strings.Contains(err.Error(), "before the nbf"):
		return misconfigured("The clocks of the gateway and the identity provider differ.", "the provider's token isn't valid at this time; check the clock of this node: %w", err)
	case strings.HasPrefix(algorithm, "HS") || algorithm == "none":
		return misconfigured(message, "the provider signs tokens with %s, which can't be verified; choose a signing key for the application there, such as RS256", algorithm)
	}
	return misconfigured(message, "cannot verify the provider's token: %s", words(err.Error()))
}

// signedWith returns the algorithm in the header of a token, or "".
func signedWith(raw string) string {
	header, _, _ := strings.Cut(raw, ".")
	var h struct {
		Algorithm string `json:"alg"`
	}
	if data, err := base64.RawURLEncoding.DecodeString(header); err == nil && json.Unmarshal(data, &h) == nil {
		return words(h.Algorithm)
	}
	return ""
}

func userInfoFailed(err error) error {
	return &RefusedError{
		Message: "The identity provider didn’t send a verified e-mail address, and the gateway can’t read your profile there. Ask an operator to check the gateway’s log.",
		cause: fmt.Errorf("the provider's ID token has no verified e-mail address, and its user info can't be read: %w; "+
			"allow the scopes email and profile for the application there, or add the claim email to its ID tokens, with email_verified or --oidc-trust-email", err),
	}
}

func noAddress() error {
	return &RefusedError{
		Message: "The identity provider didn’t send your e-mail address, which is needed to find your account. Ask its administrators to enter your address, and to let this application read it.",
		cause:   errors.New("the provider sent no e-mail address; enter the user's address there, and add the claim email to the application's ID tokens"),
	}
}

func unverifiedAddress(email string) error {
	return &RefusedError{
		Message: "The identity provider didn’t send a verified e-mail address: it doesn’t say whether " + email + " is yours. Verify the address there and try again, or ask an operator to set --oidc-trust-email.",
		cause:   errors.New("the provider doesn't call the user's e-mail address verified; if users can't choose their address there, set --oidc-trust-email on all nodes"),
	}
}

func unknownAddress(email string) error {
	return refuse("No user has the e-mail address " + email + ". If you meant another account, sign out at the identity provider and try again. Otherwise, open your invitation, or ask an operator to create an account for you.")
}

func otherAccount(user, email string) error {
	return &RefusedError{
		Message: "The user with the e-mail address " + email + " is linked to another account at the identity provider. If that account was replaced, ask an operator to link yours: tallygate user email " + user + " " + email,
		cause:   fmt.Errorf("user %s is linked to another account at the provider; to link the new one, run: tallygate user email %s ADDRESS", user, user),
	}
}
