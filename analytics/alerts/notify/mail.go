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

	// With a token URL, the user signs in with an access token (XOAUTH2) instead of a password. Without
	// a refresh token, the application itself gets it (RFC 6749, section 4.4).
	TokenURL, ClientID, ClientSecret, RefreshToken string
}

// mailer sends messages to the mail server. It is safe for concurrent use.
type mailer struct {
	*Mail
	baseURL func() string      // of the admin pages
	tokens  oauth2.TokenSource // nil: the user has a password
	method  atomic.Value       // string: the login method for further messages
}

func newMailer(m *Mail, baseURL func() string) *mailer {
	server := *m
	server.From = &mail.Address{Name: m.From.Name, Address: asciiDomain(m.From.Address)}
	c := &mailer{Mail: &server, baseURL: baseURL}
	if m.TokenURL == "" {
		return c
	}
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient, &http.Client{Timeout: sendTimeout / 2})
	if m.RefreshToken != "" {
		config := &oauth2.Config{ClientID: m.ClientID, ClientSecret: m.ClientSecret, Endpoint: oauth2.Endpoint{TokenURL: m.TokenURL}}
		c.tokens = config.TokenSource(ctx, &oauth2.Token{RefreshToken: m.RefreshToken})
		return c
	}
	config := &clientcredentials.Config{ClientID: m.ClientID, ClientSecret: m.ClientSecret, TokenURL: m.TokenURL}
	// Only Microsoft lets applications send mail in this way, and it needs the scope. Others can have theirs in the URL.
	if u, err := url.Parse(m.TokenURL); err != nil || !u.Query().Has("scope") {
		config.Scopes = []string{"https://outlook.office365.com/.default"}
	}
	c.tokens = config.TokenSource(ctx)
	return c
}

// send delivers a message to the mail server. With a password, the connection must be encrypted, except
// on this machine.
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
	// Servers offer methods that don't work for each password, so the next one is tried.
	for {
		err := c.deliver(ctx, msg, to, login)
		if !login.again() || ctx.Err() != nil {
			c.method.Store(login.method)
			return c.explain(err)
		}
	}
}

// asciiDomain returns an address as servers without SMTPUTF8 accept it, unless the name before the @ isn't ASCII either.
func asciiDomain(address string) string {
	name, domain, _ := strings.Cut(address, "@")
	if ascii, err := idna.Lookup.ToASCII(domain); err == nil {
		return name + "@" + ascii
	}
	return address
}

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
	if unsubscribe == "" {
		text += "\n\n" + details + "\n\n-- \nYou are receiving this message because you are an owner of " + m.About + "."
	} else if m.Kind != kindConfirmation {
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
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.address())
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // the server has already confirmed the message
	deadline := time.Now().Add(mailTimeout)
	if err := conn.SetDeadline(deadline); err != nil {
		return err
	}
	local := isLoopback(conn.RemoteAddr())
	hello := c.helloName(conn.LocalAddr())
	config := &tls.Config{ServerName: c.Host, InsecureSkipVerify: true, MinVersion: tls.VersionTLS12} //nolint:gosec // see below
	// On this machine, nobody can be in between, and the certificate is usually self-signed.
	if !local {
		config.VerifyConnection = c.verify
	}
	if c.TLS {
		secure := tls.Client(conn, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			return err
		}
		conn = secure
	} else if conn, err = c.awaitGreeting(ctx, conn, deadline); err != nil {
		return err
	}
	client, err := smtp.NewClient(conn, c.Host)
	if err != nil {
		return err
	}
	if err := client.Hello(hello); err != nil {
		return err
	}
	if offered, _ := client.Extension("STARTTLS"); offered && !c.TLS {
		// Relays with a broken certificate offer STARTTLS and refuse it. That is the same as not offering it.
		err := client.StartTLS(config)
		if _, refused := errors.AsType[*textproto.Error](err); refused && c.Username != "" {
			return fmt.Errorf("%w: %w", errRefusesTLS, err)
		} else if err != nil && !refused {
			return err
		}
	} else if !c.TLS && !local && c.Username != "" {
		return errNoTLS
	}
	if c.Username != "" {
		if err := login.result(client.Auth(login)); err != nil {
			return err
		}
	}
	// Some servers can't pass on messages that are marked with SMTPUTF8.
	client.SkipSMTPUTF8(!strings.ContainsFunc(c.From.Address+to, func(r rune) bool { return r >= utf8.RuneSelf }))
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
	if err := data.Close(); err != nil {
		return err
	}
	_ = client.Quit() // the server has accepted the message, so an error must not repeat it
	return nil
}

// verify checks the server's certificate as crypto/tls does, except that one which is itself in CAs can have any name.
// Relays often have a self-signed one for localhost, or with only a common name.
func (c *mailer) verify(state tls.ConnectionState) error {
	leaf := state.PeerCertificates[0] // a client's handshake fails without one
	opts := x509.VerifyOptions{Roots: c.CAs, Intermediates: x509.NewCertPool()}
	for _, certificate := range state.PeerCertificates[1:] {
		opts.Intermediates.AddCert(certificate)
	}
	chains, err := leaf.Verify(opts)
	if err == nil {
		if itself := c.CAs != nil && len(chains[0]) == 1; !itself {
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
	if name, err := os.Hostname(); err == nil && strings.Contains(strings.Trim(name, "."), ".") && !strings.HasSuffix(name, ".localdomain") {
		return name
	}
	if u, err := url.Parse(c.baseURL()); err == nil && strings.Contains(u.Hostname(), ".") {
		if _, err := netip.ParseAddr(u.Hostname()); err != nil {
			return u.Hostname()
		}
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

// greetingWait is how long a server may be silent before it is checked whether it expects TLS.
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
		dialer := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // nothing is sent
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
