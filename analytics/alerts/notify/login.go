package notify

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/wneessen/go-mail/smtp"
	"golang.org/x/oauth2"

	"github.com/tallygate/tallygate/routing/origin"
)

// login signs in to a mail server. Each attempt uses the next method that the server offers.
type login struct {
	user, password string
	token          string // instead of the password

	// method, if set and offered by the server, is the only login method to try. It is the method that worked or, if all were
	// refused, the first that was tried. Many servers lock out clients after a few refused attempts.
	method string

	tried      []string
	hasUntried bool  // the server offers methods that weren't tried
	err        error // the error from the first method that was tried
	smtp.Auth
}

// methods are the login methods in the order in which they are tried. Those that let the server check
// the password in its own way are first, because they work with every user database.
var methods = []string{"PLAIN", "LOGIN", "SCRAM-SHA-256", "SCRAM-SHA-1", "CRAM-MD5", "NTLM"}

var (
	errNoLogin    = errors.New("the server offers no way to sign in")
	errNoTLS      = errors.New("the server doesn't offer STARTTLS")
	errRefusesTLS = errors.New("the mail server offers STARTTLS but refuses it")
	errLogin      = errors.New("cannot sign in")
)

// Start implements smtp.Auth.
func (l *login) Start(server *smtp.ServerInfo) (string, []byte, error) {
	known := methods
	if l.token != "" {
		known = []string{"XOAUTH2"}
	}

	offered := slices.DeleteFunc(slices.Clone(known), func(m string) bool {
		isOffered := slices.ContainsFunc(server.Auth, func(o string) bool { return strings.EqualFold(o, m) })
		return !isOffered || slices.Contains(l.tried, m)
	})
	if len(offered) == 0 {
		return "", nil, fmt.Errorf("%w (it offers: %s)", errNoLogin, cmp.Or(strings.Join(server.Auth, " "), "none"))
	}
	if slices.Contains(offered, l.method) {
		offered = []string{l.method}
	}

	method := offered[0]
	l.tried = append(l.tried, method)
	l.hasUntried = len(offered) > 1

	switch method {
	case "XOAUTH2":
		l.Auth = smtp.XOAuth2Auth(l.user, l.token)
	case "PLAIN": // the connection is encrypted or on this machine
		l.Auth = smtp.PlainAuth("", l.user, l.password, server.Name, true)
	case "LOGIN":
		l.Auth = smtp.LoginAuth(l.user, l.password, server.Name, true)
	case "SCRAM-SHA-256":
		l.Auth = smtp.ScramSHA256Auth(l.user, l.password)
	case "SCRAM-SHA-1":
		l.Auth = smtp.ScramSHA1Auth(l.user, l.password)
	case "CRAM-MD5":
		l.Auth = smtp.CRAMMD5Auth(l.user, l.password)
	case "NTLM":
		l.Auth = smtp.NTLMAuth(l.user, l.password, "")
	}
	return l.Auth.Start(server)
}

// record notes the result of a login attempt. After a failure, it returns the first attempt's error, which is the least likely to
// be caused by the login method.
func (l *login) record(err error) error {
	var answer *textproto.Error
	switch {
	case err == nil:
		l.method = l.tried[len(l.tried)-1]
		l.hasUntried = false
		return nil
	case errors.Is(err, errNoLogin):
		return err
	case errors.As(err, &answer) && isTemporary(answer):
		l.hasUntried = false
	case !l.hasUntried:
		l.method = l.tried[0]
	}

	if l.err == nil {
		l.err = fmt.Errorf("%w: %w", errLogin, err)
	}
	return l.err
}

// takeRetry reports whether the last attempt was refused and another method is left. It returns true at most once per attempt.
func (l *login) takeRetry() bool {
	retry := l.hasUntried
	l.hasUntried = false // the next attempt sets it again if it reaches the login step
	return retry
}

func isTemporary(answer *textproto.Error) bool { return answer.Code/100 == 4 }

// remedies maps the responses of common mail servers to advice. The first match is used.
var remedies = []struct {
	response *regexp.Regexp
	remedy   string
}{
	{regexp.MustCompile(`(?i)SmtpClientAuthentication is disabled`), "turn on Authenticated SMTP for this mailbox in the Microsoft 365 admin center"},
	{regexp.MustCompile(`(?i)credentials were incorrect`), "check the user in --smtp-url and --smtp-password-file; if Microsoft 365 accepts no passwords, set --smtp-oauth-token-url"},
	{regexp.MustCompile(`(?i)basic authentication is (disabled|not supported)|5\.7\.139|5\.7\.30\b`), "Microsoft 365 accepts no passwords: set --smtp-oauth-token-url"},
	{regexp.MustCompile(`(?i)application-specific password|gsmtp.*not accepted|not accepted.*(gsmtp|google)`), "Gmail accepts only an app password in --smtp-password-file, or --smtp-oauth-token-url"},
	{regexp.MustCompile(`(?i)SendAsDenied|5\.7\.60\b|not owned by user|not allowed to send as`), "set --smtp-from to an address that the user in --smtp-url may send from"},
	{regexp.MustCompile(`(?i)must issue a STARTTLS`), "the server requires TLS, but it wasn't offered or was refused: check its certificate, and whether a firewall removes STARTTLS"},
	{regexp.MustCompile(`(?i)\b5\.1\.1\b|user unknown`), "check the recipient's address"},
	{regexp.MustCompile(`(?i)sender address rejected: (need fully.qualified|domain not found)`), "set --smtp-from to an address with a full domain name that exists"},
	{regexp.MustCompile(`(?i)^530|5\.7\.57\b|authentication (is )?required|not authenticated`), "the server requires a user: set --smtp-url to smtp://USER@HOST and --smtp-password-file"},
	{regexp.MustCompile(`(?i)relay`), "configure the server to accept mail from this node's address, or set a user in --smtp-url and --smtp-password-file"},
	{regexp.MustCompile(`(?i)fully.qualified|helo`), "give this machine a full host name, or set --admin-url"},
}

// quoted matches addresses and host names in responses. They are removed before matching remedies, because they may contain any word.
var quoted = regexp.MustCompile(`<[^>]*>`)

// explain adds the remedy to an error of the mail server.
func (c *mailer) explain(err error) error {
	var (
		answer      *textproto.Error
		notTLS      tls.RecordHeaderError
		certificate *tls.CertificateVerificationError
		name        x509.HostnameError
		invalid     x509.CertificateInvalidError
		network     *net.OpError
		lookup      *net.DNSError
	)
	port := portText(c.Port)

	remedy := ""
	switch {
	case err == nil:
		return nil
	case errors.Is(err, origin.ErrPrivateAddress):
		return errors.New("the mail server has a private address; start the nodes with --allow-private-origins, or set the server with --smtp-url")
	case errors.Is(err, errExpectsTLS):
		return fmt.Errorf("port %s of %s expects TLS from the start: use smtps:// instead of smtp:// in %s", port, c.Host, c.reword("--smtp-url"))
	case errors.As(err, &notTLS):
		return fmt.Errorf("port %s of %s doesn't use TLS from the start: use smtp:// instead of smtps:// in %s, which uses STARTTLS", port, c.Host, c.reword("--smtp-url"))
	case errors.As(err, &name):
		remedy = "use a name from the certificate in --smtp-url, or set --smtp-ca to a file with the server's own certificate"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		remedy = "renew the mail server's certificate, or correct the clock of this node"
	case errors.As(err, &certificate):
		remedy = "set --smtp-ca to a file with the certificate of your own authority, or with the server's if it is self-signed"
	case errors.Is(err, errNoLogin) && c.tokens != nil:
		remedy = "it must offer XOAUTH2; check the host and port in --smtp-url, or use --smtp-password-file"
	case errors.Is(err, errNoLogin):
		remedy = "use port 587 or 465 in --smtp-url, or remove the user if the server needs none"
	case errors.Is(err, errNoTLS):
		remedy = "a password is sent only over TLS: use smtps:// in --smtp-url, or port 587"
	case errors.Is(err, errRefusesTLS):
		remedy = "a password is sent only over TLS: repair the mail server's certificate or key"
	case errors.As(err, &network) && network.Op == "remote error": // a TLS alert
		remedy = "the mail server refuses the TLS handshake: enable TLS 1.3 there, or TLS 1.2 with ECDHE ciphers, and require no client certificate"
	case errors.As(err, &lookup):
		remedy = "check the host in --smtp-url"
	case errors.As(err, &network) && network.Op != "dial":
		remedy = "the mail server ended the connection or didn't answer in time: see its log"
	case errors.As(err, &network):
		remedy = "check host and port in --smtp-url, and whether a firewall blocks the port; many networks block port 25, but not 587"
	case errors.As(err, &answer):
		words := strings.FieldsFunc(answer.Msg, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
		text := fmt.Sprintf("%d %s", answer.Code, strings.Join(words, " "))
		remedy = c.remedy(quoted.ReplaceAllString(text, ""), isTemporary(answer), errors.Is(err, errLogin))
		err = errors.New("the mail server answered: " + c.withoutPassword(text))
	}

	if remedy == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, c.reword(remedy))
}

// remedy returns what to do about a response of the mail server, or "".
func (c *mailer) remedy(response string, temporary, atLogin bool) string {
	for _, r := range remedies {
		// Servers refuse tokens with the same words as passwords, so don't advise OAuth if it is already in use.
		isAlreadyDone := c.tokens != nil && strings.Contains(r.remedy, "--smtp-oauth-token-url")
		if r.response.MatchString(response) && !isAlreadyDone {
			return r.remedy
		}
	}

	switch {
	case temporary:
		return "it may accept the message in a few minutes"
	case atLogin && c.tokens != nil:
		return "check that the user in --smtp-url is the mailbox, and that the application may send mail for it: " +
			"in Microsoft 365 with the permission SMTP.SendAsApp and access to the mailbox, at Gmail with the scope https://mail.google.com/"
	case atLogin:
		return "check the user in --smtp-url and --smtp-password-file"
	}
	return ""
}

// tokenError explains why there is no access token.
func tokenError(err error) error {
	var refused *oauth2.RetrieveError
	if !errors.As(err, &refused) {
		return fmt.Errorf("cannot get an access token; check --smtp-oauth-token-url: %w", err)
	}

	reason := strings.TrimSuffix(refused.ErrorCode+": "+strings.Join(strings.Fields(refused.ErrorDescription), " "), ": ")
	remedy := "check --smtp-oauth-token-url"
	switch refused.ErrorCode {
	case "":
		reason = "status " + refused.Response.Status
	case "invalid_grant":
		remedy = "the refresh token has expired or was revoked: write a new one to --smtp-oauth-refresh-token-file, and restart the nodes"
	case "invalid_client", "unauthorized_client":
		remedy = "the client secret may have expired: write a new one to --smtp-oauth-client-secret-file, and restart the nodes"
	}
	return fmt.Errorf("the provider refused to issue an access token: %s; %s", reason, remedy)
}

func portText(port int) string { return strconv.Itoa(port) }
