package config

import (
	"crypto/x509"
	"fmt"
	"net/mail"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// Mail is the server that sends notifications by e-mail.
type Mail struct {
	Host     string
	Port     int
	TLS      bool           // from the start; otherwise STARTTLS
	CAs      *x509.CertPool // nil: the system's
	Username string
	Password string
	From     *mail.Address

	TokenURL, ClientID, ClientSecret, RefreshToken string // for XOAUTH2 instead of a password; or all empty
}

// mail checks the flags for sending e-mail.
func (v *validator) mail(c *Config) *Mail {
	const server, password, from = "smtp-url", "smtp-password-file", "smtp-from"
	const tokenURL, clientID, clientSecret, refreshToken = "smtp-oauth-token-url", "smtp-oauth-client-id", "smtp-oauth-client-secret-file", "smtp-oauth-refresh-token-file"
	if c.SMTPURL == "" {
		v.unused("requires --"+server, map[string]string{
			password: c.SMTPPasswordFile, from: c.SMTPFrom, "smtp-ca": c.SMTPCA, tokenURL: c.SMTPTokenURL, clientID: c.SMTPClientID,
			clientSecret: c.SMTPClientSecretFile, refreshToken: c.SMTPRefreshTokenFile,
		})
		return nil
	}
	m := new(Mail)
	if withoutPassword(c.SMTPURL) != c.SMTPURL {
		v.wrong(server, c.SMTPURL, "must not contain a password, because other users of this machine can see it; write it to a file, and set --"+password)
		return nil
	}
	u := mailURL(c.SMTPURL)
	if u == nil {
		v.wrong(server, c.SMTPURL, "must be a URL such as smtp://mail.example.org:587 or smtps://user@mail.example.org")
		return nil
	}
	m.Host, m.Username, m.TLS = u.Hostname(), u.User.Username(), u.Scheme == "smtps"
	port, ok := mailPort(u, m.Username)
	if !ok {
		v.wrong(server, c.SMTPURL, "must have a port from 1 to 65535")
	}
	m.Port = port
	// This is only a warning, because a server can use any port.
	if m.TLS && (m.Port == 587 || m.Port == 25) {
		v.warn(server, c.SMTPURL, fmt.Sprintf("servers use STARTTLS on port %d; use smtp:// instead of smtps://", m.Port))
	} else if !m.TLS && m.Port == 465 {
		v.warn(server, c.SMTPURL, "servers use TLS from the start on port 465; use smtps:// instead of smtp://")
	}
	m.CAs = v.authorities("smtp-ca", c.SMTPCA)
	if c.SMTPTokenURL == "" {
		v.unused("requires --"+tokenURL, map[string]string{clientID: c.SMTPClientID, clientSecret: c.SMTPClientSecretFile, refreshToken: c.SMTPRefreshTokenFile})
	}
	switch {
	case c.SMTPTokenURL != "":
		if t := webURL(c.SMTPTokenURL); t == nil || unencrypted(t) {
			v.wrong(tokenURL, c.SMTPTokenURL, "must be an https URL, such as https://login.microsoftonline.com/TENANT-ID/oauth2/v2.0/token or https://oauth2.googleapis.com/token")
		}
		if m.Username == "" {
			v.wrong(server, c.SMTPURL, "must name the mailbox for --"+tokenURL+", such as smtp://downloads%40example.org@smtp.office365.com")
		}
		if c.SMTPPasswordFile != "" {
			v.wrong(password, c.SMTPPasswordFile, "can't be used with --"+tokenURL+"; remove one of them")
		}
		m.TokenURL, m.ClientID = c.SMTPTokenURL, v.need(clientID, c.SMTPClientID)
		if c.SMTPClientSecretFile == "" {
			v.wrong(clientSecret, "", "is required by --"+tokenURL+"; set it to a file that contains the client secret")
		} else {
			m.ClientSecret = v.secret(clientSecret, c.SMTPClientSecretFile, "the client secret")
		}
		if c.SMTPRefreshTokenFile != "" {
			m.RefreshToken = v.secret(refreshToken, c.SMTPRefreshTokenFile, "the refresh token")
		}
	case m.Username == "" && c.SMTPPasswordFile != "":
		v.wrong(password, c.SMTPPasswordFile, "requires a user name in --"+server+", such as smtps://user@mail.example.org")
	case m.Username != "" && c.SMTPPasswordFile == "":
		v.wrong(password, "", "is required by the user name in --"+server+"; set it to a file that contains the password, or use --"+tokenURL)
	case m.Username != "":
		m.Password = v.secret(password, c.SMTPPasswordFile, "the password")
	}
	var err error
	if m.From, err = parseSender(c.SMTPFrom); err != nil || !text.IsAddress(m.From.Address) {
		v.wrong(from, c.SMTPFrom, "must be an e-mail address, such as downloads@example.org")
	}
	return m
}

// mailURL parses the URL of a mail server. It returns nil for anything else.
func mailURL(value string) *url.URL {
	u, err := url.Parse(strings.ReplaceAll(value, `\`, "%5C")) // users of Exchange are DOMAIN\NAME
	if err != nil {
		return nil
	}

	isSMTP := u.Scheme == "smtp" || u.Scheme == "smtps"
	endsWithHost := u.Hostname() != "" && strings.Trim(u.Path, "/") == "" && u.RawQuery == "" && u.Fragment == ""
	if !isSMTP || !endsWithHost {
		return nil
	}
	return u
}

// mailPort returns the port in a mail server's URL, or else the usual one, and whether it is valid.
func mailPort(u *url.URL, user string) (int, bool) {
	switch {
	case u.Port() != "":
		port, err := strconv.Atoi(u.Port())
		return port, err == nil && port >= 1 && port <= 65535
	case u.Scheme == "smtps":
		return 465, true // RFC 8314 section 3.3
	case user != "":
		return 587, true // RFC 6409 section 3.1
	}
	return 25, true
}

// nameAndAddress matches a sender whose name lacks the quotes that RFC 5322 requires around commas and colons.
var nameAndAddress = regexp.MustCompile(`^([^<>@"\pC]+)(<[^<>]+>)$`)

// parseSender parses an address with an optional name. It also accepts a name that lacks the required quotes, as in Acme, Inc.
// <downloads@example.org>.
func parseSender(value string) (*mail.Address, error) {
	sender, err := mail.ParseAddress(value)
	if m := nameAndAddress.FindStringSubmatch(value); err != nil && m != nil {
		if sender, err = mail.ParseAddress(m[2]); err == nil {
			sender.Name = strings.TrimSpace(m[1])
		}
	}
	return sender, err
}
