package notify

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/mail"
	"net/netip"
	"net/textproto"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	gomail "github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"
	"golang.org/x/net/idna"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"
)

// Mail is the mail server that sends messages.
type Mail struct {
	Host     string
	Port     int
	TLS      bool           // TLS from the start; otherwise STARTTLS, if the server offers it
	CAs      *x509.CertPool // trusted besides the system's; nil: none
	Username string         // empty: no authentication
	Password string
	From     *mail.Address

	// With a token URL, the user signs in with an access token (XOAUTH2) instead of a password. Without a refresh token, the
	// access token is obtained with the client credentials grant (RFC 6749, section 4.4).
	TokenURL, ClientID, ClientSecret, RefreshToken string
}

// mailer sends messages to the mail server. It is safe for concurrent use.
type mailer struct {
	*Mail
	baseURL func() string      // of the admin pages
	tokens  oauth2.TokenSource // nil: the user has a password
	method  atomic.Value       // string: the login method for further messages

	isStored bool // the server is a setting of the catalog, and doesn't come from flags
	dialer   net.Dialer
	last     MailResult // guarded by Service.mu
}

func newMailer(m *Mail, baseURL func() string) *mailer {
	server := *m
	server.From = &mail.Address{Name: m.From.Name, Address: asciiDomain(m.From.Address)}
	return &mailer{Mail: &server, baseURL: baseURL, tokens: m.tokenSource()}
}

// tokenSource returns the source of access tokens, or nil if the user has a password.
func (m *Mail) tokenSource() oauth2.TokenSource {
	if m.TokenURL == "" {
		return nil
	}

	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, &http.Client{Timeout: sendTimeout / 2})
	if m.RefreshToken != "" {
		config := &oauth2.Config{ClientID: m.ClientID, ClientSecret: m.ClientSecret, Endpoint: oauth2.Endpoint{TokenURL: m.TokenURL}}
		return config.TokenSource(ctx, &oauth2.Token{RefreshToken: m.RefreshToken})
	}

	// Only Microsoft allows sending mail with client credentials, so default to the scope that it requires. For other providers,
	// the scope can be part of the URL.
	config := &clientcredentials.Config{ClientID: m.ClientID, ClientSecret: m.ClientSecret, TokenURL: m.TokenURL}
	u, err := url.Parse(m.TokenURL)
	hasScope := err == nil && u.Query().Has("scope")
	if !hasScope {
		config.Scopes = []string{"https://outlook.office365.com/.default"}
	}
	return config.TokenSource(ctx)
}

// send delivers a message to the mail server. With a password, the connection must be encrypted, unless the server
// runs on this machine.
func (c *mailer) send(ctx context.Context, sub *Subscription, m Message, details, unsubscribe string) error {
	to := asciiDomain(sub.Address)
	msg, err := c.message(to, m, details, unsubscribe)
	if err != nil {
		return err
	}

	login := &login{user: c.Username, password: c.Password}
	login.method, _ = c.method.Load().(string)
	if c.tokens != nil {
		token, err := c.tokens.Token()
		if err != nil {
			return tokenError(err)
		}
		login.token = token.AccessToken
	}

	// A server may offer login methods that don't work for every password, so try the next method after a refusal.
	for {
		err := c.deliver(ctx, msg, to, login)
		retry := login.takeRetry()
		if !retry || ctx.Err() != nil {
			c.method.Store(login.method)
			if errors.Is(err, errTextRefused) {
				return textRefusal{c.explain(err)}
			}
			return c.explain(err)
		}
	}
}

// asciiDomain converts an address's domain to Punycode, for servers without SMTPUTF8. It leaves the part before the @ unchanged.
func asciiDomain(address string) string {
	name, domain, _ := strings.Cut(address, "@")
	ascii, err := idna.Lookup.ToASCII(domain)
	if err != nil {
		return address
	}
	return name + "@" + ascii
}

// message returns the e-mail for a message. unsubscribe is empty if the recipient has no subscription.
func (c *mailer) message(to string, m Message, details, unsubscribe string) (*gomail.Msg, error) {
	msg := gomail.NewMsg()
	msg.FromMailAddress(c.From)
	if err := msg.To(to); err != nil {
		return nil, err
	}

	_, domain, _ := strings.Cut(c.From.Address, "@")
	msg.SetMessageIDWithValue(m.ID + "@" + domain)
	msg.SetDateWithValue(m.CreatedAt)
	msg.SetUserAgent("Tallygate")
	msg.Subject(m.Title)
	msg.SetGenHeader("Auto-Submitted", "auto-generated") // RFC 3834: no automatic replies

	text := m.Text
	switch {
	case m.Kind == kindConfirmation, m.Kind == kindMailTest: // no more messages follow
	case unsubscribe == "":
		text += "\n\n" + details + "\n\n-- \nYou are receiving this message because you are or were an owner of " + m.About + "."
	default:
		text += "\n\n" + details + "\n\n-- \nUnsubscribe: " + unsubscribe
		if err := msg.SetListUnsubscribeOneClick(unsubscribe); err != nil {
			msg.SetListUnsubscribe(unsubscribe) // one click requires https
		}
	}
	msg.SetBodyString(gomail.TypeTextPlain, text+"\n")

	if m.Summary != nil {
		html, err := summaryHTML(m, details, unsubscribe)
		if err != nil {
			return nil, err
		}
		msg.AddAlternativeString(gomail.TypeTextHTML, html)
	}
	return msg, nil
}

// deliver connects to the server and sends a message.
func (c *mailer) deliver(ctx context.Context, msg *gomail.Msg, to string, login *login) error {
	conn, err := c.dialer.DialContext(ctx, "tcp", c.address())
	if err != nil {
		return err
	}
	defer conn.Close()

	client, err := c.startSession(ctx, conn)
	if err != nil {
		return err
	}

	if c.Username != "" {
		if err := login.record(client.Auth(login)); err != nil {
			return err
		}
	}

	if err := c.transmit(client, msg, to); err != nil {
		return err
	}

	_ = client.Quit() // the server has accepted the message; returning an error would send it again
	return nil
}

// startSession greets the server on a new connection, and encrypts the connection if possible.
func (c *mailer) startSession(ctx context.Context, conn net.Conn) (*smtp.Client, error) {
	deadline := time.Now().Add(mailTimeout)
	if err := conn.SetDeadline(deadline); err != nil {
		return nil, err
	}

	hello := c.helloName(conn.LocalAddr())
	isLocal := isLoopback(conn.RemoteAddr())

	// A local connection can't be intercepted, and the certificate is usually self-signed.
	config := &tls.Config{ServerName: c.Host, InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
	if !isLocal {
		config.VerifyConnection = c.verify
	}

	var err error
	if c.TLS {
		secure := tls.Client(conn, config)
		err = secure.HandshakeContext(ctx)
		conn = secure
	} else {
		conn, err = c.awaitGreeting(ctx, conn, deadline)
	}
	if err != nil {
		return nil, err
	}

	client, err := smtp.NewClient(conn, c.Host)
	if err != nil {
		return nil, err
	}
	if err := client.Hello(hello); err != nil {
		return nil, err
	}

	if !c.TLS {
		if err := c.startTLS(client, config, isLocal); err != nil {
			return nil, err
		}
	}
	return client, nil
}

// startTLS uses STARTTLS if the server offers it. Without STARTTLS, signing in is allowed only if the server runs on this machine.
func (c *mailer) startTLS(client *smtp.Client, config *tls.Config, isLocal bool) error {
	signsIn := c.Username != ""

	offered, _ := client.Extension("STARTTLS")
	if !offered {
		if signsIn && !isLocal {
			return errNoTLS
		}
		return nil
	}

	err := client.StartTLS(config)
	_, refused := errors.AsType[*textproto.Error](err)
	switch {
	case !refused:
		return err
	case signsIn:
		return fmt.Errorf("%w: %w", errRefusesTLS, err)
	default:
		return nil // relays with a broken certificate offer STARTTLS and refuse it, which is the same as not offering it
	}
}

// transmit sends the envelope and the message.
func (c *mailer) transmit(client *smtp.Client, msg *gomail.Msg, to string) error {
	// Some servers can't pass on messages that are marked with SMTPUTF8.
	needsUTF8 := strings.ContainsFunc(c.From.Address+to, func(r rune) bool { return r >= utf8.RuneSelf })
	client.SkipSMTPUTF8(!needsUTF8)

	if err := client.Mail("<" + c.From.Address + ">"); err != nil {
		return err
	}
	if err := client.Rcpt("<" + to + ">"); err != nil {
		return err
	}

	data, err := client.Data()
	if err != nil {
		return err
	}
	if _, err := msg.WriteTo(data); err != nil {
		return err
	}

	err = data.Close()
	if answer, ok := errors.AsType[*textproto.Error](err); ok && answer.Code >= 500 {
		return textRefusal{err}
	}
	return err
}

// verify checks the server's certificate as crypto/tls does, but skips the name check if the certificate itself is in CAs. Relays
// often have a self-signed certificate for localhost, or one with only a common name.
func (c *mailer) verify(state tls.ConnectionState) error {
	leaf := state.PeerCertificates[0] // a client's handshake fails without one
	opts := x509.VerifyOptions{Roots: c.CAs, Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		opts.Intermediates.AddCert(certificate)
	}

	chains, err := leaf.Verify(opts)
	if err == nil {
		isTrustedItself := c.CAs != nil && len(chains[0]) == 1
		if !isTrustedItself {
			err = leaf.VerifyHostname(c.Host)
		}
	}
	if err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
	}
	return nil
}

func (c *mailer) address() string { return net.JoinHostPort(c.Host, portText(c.Port)) }

func isLoopback(a net.Addr) bool {
	address, err := netip.ParseAddrPort(a.String())
	return err == nil && address.Addr().Unmap().IsLoopback()
}

// helloName returns the name of this node for the mail server. Many servers refuse one without a dot, but
// accept an address (RFC 5321, section 4.1.4).
func (c *mailer) helloName(local net.Addr) string {
	name, err := os.Hostname()
	isFullName := err == nil && strings.Contains(strings.Trim(name, "."), ".") && !strings.HasSuffix(name, ".localdomain")
	if isFullName {
		return name
	}

	base, err := url.Parse(c.baseURL())
	if err == nil && isDomainName(base.Hostname()) {
		return base.Hostname()
	}

	address, err := netip.ParseAddrPort(local.String())
	switch {
	case err != nil:
		return "localhost"
	case address.Addr().Unmap().Is4():
		return "[" + address.Addr().Unmap().String() + "]"
	}
	return "[IPv6:" + address.Addr().WithZone("").String() + "]"
}

// isDomainName reports whether a host has a dot and isn't an IP address.
func isDomainName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && strings.Contains(host, ".")
}

// greetingWait is how long the mailer waits for a server's greeting before it probes whether the server expects TLS.
const greetingWait = 2 * time.Second

var errExpectsTLS = errors.New("the server expects TLS from the start")

// awaitGreeting returns errExpectsTLS if the server waits for the client to begin with TLS. Otherwise, both
// would wait until the timeout.
func (c *mailer) awaitGreeting(ctx context.Context, conn net.Conn, deadline time.Time) (net.Conn, error) {
	greeted := &greetedConn{Conn: conn, reader: bufio.NewReader(conn)}
	if err := conn.SetReadDeadline(time.Now().Add(greetingWait)); err != nil {
		return nil, err
	}

	_, err := greeted.reader.Peek(1)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		dialer := tls.Dialer{NetDialer: &c.dialer, Config: &tls.Config{InsecureSkipVerify: true}} // nothing is sent
		probe, err := dialer.DialContext(ctx, "tcp", c.address())
		if err == nil {
			return nil, errors.Join(errExpectsTLS, probe.Close())
		}
	}
	return greeted, conn.SetReadDeadline(deadline)
}

// greetedConn is a connection whose first bytes may have been read.
type greetedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c *greetedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
