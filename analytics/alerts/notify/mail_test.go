package notify

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/oauth2"
)

// mailServer is a real mail server that can imitate the responses of a mail provider.
type mailServer struct {
	methods []string // login methods; none: no login
	works   string   // the method that accepts a password
	refuse  *smtp.SMTPError
	sender  *smtp.SMTPError // refuses each sender
	hangsUp bool            // after it has accepted a message

	mu    sync.Mutex
	names []string // of clients, from EHLO
	tried []string
	token string
	box   mailbox
}

// session is a connection to a mailServer.
type session struct {
	*mailbox
	server *mailServer
	conn   *smtp.Conn
}

func (m *mailServer) NewSession(c *smtp.Conn) (smtp.Session, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.names = append(m.names, c.Hostname())
	return &session{&m.box, m, c}, nil
}

func (s *session) AuthMechanisms() []string { return s.server.methods }

func (s *session) Auth(method string) (sasl.Server, error) {
	s.server.mu.Lock()
	defer s.server.mu.Unlock()
	s.server.tried = append(s.server.tried, method)
	if method != s.server.works {
		if s.server.refuse != nil {
			return nil, s.server.refuse
		}
		return nil, smtp.ErrAuthFailed
	}
	if method == "XOAUTH2" {
		return bearer{s.server}, nil
	}
	return sasl.NewPlainServer(func(_, user, password string) error {
		if user != "kim" || password != "s3cret" {
			return smtp.ErrAuthFailed
		}
		return nil
	}), nil
}

func (s *session) Mail(string, *smtp.MailOptions) error {
	if s.server.sender != nil {
		return s.server.sender
	}
	return nil
}

func (s *session) Reset() {
	if _, bodies := s.received(); s.server.hangsUp && len(bodies) > 0 {
		s.conn.Conn().Close()
	}
}

// bearer checks XOAUTH2 as Gmail and Microsoft 365 describe it.
type bearer struct{ server *mailServer }

func (b bearer) Next(response []byte) (challenge []byte, done bool, err error) {
	if string(response) != "user=kim\x01auth=Bearer "+b.server.token+"\x01\x01" {
		return nil, false, smtp.ErrAuthFailed
	}
	return nil, true, nil
}

// start runs the server with STARTTLS and a self-signed certificate, or with TLS from the start.
func (m *mailServer) start(t *testing.T, implicit bool) *Mail {
	t.Helper()
	certificate := httptest.NewTLSServer(nil)
	certificate.Close()
	config := &tls.Config{Certificates: certificate.TLS.Certificates}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	port := listener.Addr().(*net.TCPAddr).Port
	server := smtp.NewServer(m)
	if implicit {
		listener = tls.NewListener(listener, config)
	} else {
		server.TLSConfig = config
	}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return &Mail{Host: "127.0.0.1", Port: port, TLS: implicit, From: &mail.Address{Address: "downloads@example.org"}}
}

func sendMail(t *testing.T, m *Mail) error {
	return sendWith(t, newMailer(m, func() string { return "https://gate.example.org" }), "kim@example.org")
}

func sendWith(t *testing.T, c *mailer, to string) error {
	return c.send(t.Context(), &Subscription{Address: to}, Message{ID: "1", Title: "Hello"}, "https://gate.example.org/", "https://gate.example.org/unsubscribe")
}

func TestOtherLoginMethodsAreTried(t *testing.T) {
	for _, implicit := range []bool{false, true} {
		s := &mailServer{methods: []string{"CRAM-MD5", "LOGIN", "PLAIN"}, works: "PLAIN"}
		m := s.start(t, implicit)
		m.Username, m.Password = "kim", "s3cret"
		require.NoError(t, sendMail(t, m))
		if _, bodies := s.box.received(); len(bodies) != 1 {
			t.Errorf("%d messages arrived, want 1", len(bodies))
		}
	}
	s := &mailServer{methods: []string{"PLAIN", "LOGIN", "CRAM-MD5"}}
	m := s.start(t, false)
	m.Username, m.Password = "kim", "s3cret"
	assert.ErrorContains(t, sendMail(t, m), "check the user in --smtp-url")
	if want := []string{"PLAIN", "LOGIN", "CRAM-MD5"}; !slices.Equal(s.tried, want) {
		t.Errorf("tried %v, want %v", s.tried, want)
	}
}

// Many servers lock out clients after a few refused attempts.
func TestFurtherMessagesUseOneLoginMethod(t *testing.T) {
	for works, want := range map[string][]string{"PLAIN": {"PLAIN", "PLAIN"}, "": {"PLAIN", "LOGIN", "CRAM-MD5", "PLAIN"}} {
		s := &mailServer{methods: []string{"PLAIN", "LOGIN", "CRAM-MD5"}, works: works}
		m := s.start(t, false)
		m.Username, m.Password = "kim", "s3cret"
		c := newMailer(m, func() string { return "" })
		for range 2 {
			if err := sendWith(t, c, "kim@example.org"); (err == nil) != (works != "") {
				t.Errorf("%q works: got %v", works, err)
			}
		}
		if !slices.Equal(s.tried, want) {
			t.Errorf("%q works: tried %v, want %v", works, s.tried, want)
		}
	}
}

func TestLoginEndsEarly(t *testing.T) {
	for want, s := range map[string]*mailServer{
		"in a few minutes": {methods: []string{"PLAIN", "LOGIN"}, refuse: &smtp.SMTPError{Code: 454, Message: "busy"}},
		"remove the user":  {methods: []string{"GSSAPI"}},
	} {
		m := s.start(t, false)
		m.Username, m.Password = "kim", "s3cret"
		assert.ErrorContains(t, sendMail(t, m), want)
		assert.LessOrEqual(t, len(s.tried), 1, "login attempts: tried %v of %v", s.tried, s.methods)
	}
}

// Only such servers get passwords without TLS, and may have any certificate.
func TestWhichMailServersAreOnThisMachine(t *testing.T) {
	for ip, want := range map[string]bool{"127.0.0.2": true, "::1": true, "10.0.0.1": false, "2001:db8::1": false} {
		if got := isLoopback(&net.TCPAddr{IP: net.ParseIP(ip), Port: 25}); got != want {
			t.Errorf("%s: got %t, want %t", ip, got, want)
		}
	}
}

func TestAcceptedMessagesAreDelivered(t *testing.T) {
	s := &mailServer{hangsUp: true}
	if err := sendMail(t, s.start(t, false)); err != nil {
		t.Errorf("the message would be repeated: %v", err)
	}
}

func TestMailServersGetAFullHostName(t *testing.T) {
	s := &mailServer{}
	require.NoError(t, sendMail(t, s.start(t, false)))
	for _, name := range s.names {
		if !strings.Contains(name, ".") {
			t.Errorf("EHLO %s, want a name with a dot or an address", name)
		}
	}
}

func TestMailServersWithOAuth(t *testing.T) {
	for name, test := range map[string]struct{ refreshToken, grant, scope string }{
		"Microsoft 365": {"", "client_credentials", "https://outlook.office365.com/.default"},
		"Gmail":         {"1//r", "refresh_token", ""},
	} {
		t.Run(name, func(t *testing.T) {
			provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				assert.Equal(t, test.grant, r.FormValue("grant_type"), "grant type")
				assert.Equal(t, test.scope, r.FormValue("scope"), "scope")
				assert.Equal(t, test.refreshToken, r.FormValue("refresh_token"), "refresh token")
				_ = json.NewEncoder(w).Encode(map[string]any{"access_token": "t0ken", "token_type": "Bearer", "expires_in": 3599})
			}))
			t.Cleanup(provider.Close)
			s := &mailServer{methods: []string{"LOGIN", "XOAUTH2"}, works: "XOAUTH2", token: "t0ken"}
			m := s.start(t, false)
			m.Username, m.TokenURL, m.ClientID, m.ClientSecret, m.RefreshToken = "kim", provider.URL, "app", "s3cret", test.refreshToken
			require.NoError(t, sendMail(t, m))
			if _, bodies := s.box.received(); len(bodies) != 1 {
				t.Errorf("%d messages arrived, want 1", len(bodies))
			}
		})
	}
}

func TestRelayThatRefusesSTARTTLSGetsMailButNoPassword(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	answers := map[string]string{"EHLO": "250-relay\r\n250-AUTH PLAIN\r\n250 STARTTLS", "STARTTLS": "454 4.7.0 TLS not available", "DATA": "354 go on", "": "220 relay"}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			client := textproto.NewConn(conn)
			for line := ""; err == nil; {
				command, _, _ := strings.Cut(line, " ")
				_ = client.PrintfLine("%s", cmp.Or(answers[command], "250 ok"))
				if command == "DATA" {
					_, _ = client.ReadDotBytes()
					_ = client.PrintfLine("250 queued")
				}
				line, err = client.ReadLine()
			}
			conn.Close()
		}
	}()
	m := &Mail{Host: "127.0.0.1", Port: listener.Addr().(*net.TCPAddr).Port, From: &mail.Address{Address: "downloads@example.org"}}
	if err := sendMail(t, m); err != nil {
		t.Errorf("without a user: %v", err)
	}
	m.Username, m.Password = "kim", "s3cret"
	if err := sendMail(t, m); !errors.Is(err, errRefusesTLS) {
		t.Errorf("with a password: got error %v, want %v", err, errRefusesTLS)
	}
}

func TestSimilarResponsesGetTheirOwnRemedies(t *testing.T) {
	for response, want := range map[string]string{
		"550 5.1.1 : Recipient address rejected: User unknown in relay recipient table": "recipient's address",
		"504 5.5.2 : Sender address rejected: need fully-qualified address":             "--smtp-from",
		"535 5.7.139 Authentication unsuccessful, the user credentials were incorrect":  "--smtp-password-file",
		"530 5.7.0 Must issue a STARTTLS command first":                                 "requires TLS",
	} {
		if got := new(mailer).remedy(response, false, false); !strings.Contains(got, want) {
			t.Errorf("%s: got remedy %q, want one with %q", response, got, want)
		}
	}
}

func TestRefusedTokensGetNoAdviceAboutPasswords(t *testing.T) {
	c := &mailer{tokens: oauth2.StaticTokenSource(nil)}
	for _, response := range []string{"535 5.7.8 Username and Password not accepted. x.1 - gsmtp", "535 5.7.139 Authentication unsuccessful"} {
		if got := c.remedy(response, false, true); !strings.Contains(got, "the application may send mail") {
			t.Errorf("%s: got remedy %q, want the one for OAuth", response, got)
		}
	}
}

func TestTokenErrorsNameTheRemedy(t *testing.T) {
	for response, want := range map[string]string{
		`{"error":"invalid_client","error_description":"AADSTS7000222: The provided client secret keys are expired."}`: "AADSTS7000222: The provided client secret keys are expired.; the client secret may have expired: write a new one to --smtp-oauth-client-secret-file",
		`{"error":"invalid_grant","error_description":"Token has been expired or revoked."}`:                           "write a new one to --smtp-oauth-refresh-token-file",
		`not found`: "status 401 Unauthorized; check --smtp-oauth-token-url",
	} {
		provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = w.Write([]byte(response))
		}))
		err := sendMail(t, &Mail{Host: "127.0.0.1", Port: 1, From: &mail.Address{Address: "a@example.org"}, Username: "kim", TokenURL: provider.URL, ClientID: "app", ClientSecret: "s3cret"})
		provider.Close()
		assert.ErrorContains(t, err, want)
	}
}

// The responses are those that the providers document.
func TestMailErrorsNameTheRemedy(t *testing.T) {
	refuse := func(code int, enhanced smtp.EnhancedCode, message string) *smtp.SMTPError {
		return &smtp.SMTPError{Code: code, EnhancedCode: enhanced, Message: message}
	}
	for name, test := range map[string]struct {
		login, sender *smtp.SMTPError
		want          string
	}{
		"Microsoft 365 without passwords": {login: refuse(535, smtp.EnhancedCode{5, 7, 139}, "Authentication unsuccessful, basic authentication is disabled."), want: "--smtp-oauth-token-url"},
		"Microsoft 365 without SMTP": {
			login: refuse(535, smtp.EnhancedCode{5, 7, 139}, "Authentication unsuccessful, SmtpClientAuthentication is disabled for the Mailbox."),
			want:  "turn on Authenticated SMTP",
		},
		"Gmail with the account's password": {login: refuse(534, smtp.EnhancedCode{5, 7, 9}, "Application-specific password required. - gsmtp"), want: "app password"},
		"wrong password":                    {login: refuse(535, smtp.EnhancedCode{5, 7, 8}, "Error: authentication failed"), want: "--smtp-password-file"},
		"another sender at Microsoft 365":   {sender: refuse(554, smtp.EnhancedCode{5, 2, 252}, "SendAsDenied; kim@example.org not allowed to send as downloads@example.org"), want: "--smtp-from"},
		"another sender at Postfix":         {sender: refuse(553, smtp.EnhancedCode{5, 7, 1}, "Sender address rejected: not owned by user kim"), want: "--smtp-from"},
		"login required":                    {sender: refuse(530, smtp.EnhancedCode{5, 7, 57}, "Client not authenticated to send mail"), want: "requires a user"},
		"relay refused":                     {sender: refuse(554, smtp.EnhancedCode{5, 7, 1}, "Relay access denied"), want: "accept mail from this node"},
		"greylisting":                       {sender: refuse(450, smtp.EnhancedCode{4, 2, 0}, "<kim@relay.example.org>: Greylisted"), want: "in a few minutes"},
		"short host name":                   {sender: refuse(504, smtp.EnhancedCode{5, 5, 2}, "Helo command rejected: need fully-qualified hostname"), want: "--admin-url"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &mailServer{refuse: test.login, sender: test.sender}
			m := s.start(t, false)
			if test.login != nil {
				s.methods, m.Username, m.Password = []string{"LOGIN"}, "kim", "s3cret"
			}
			assert.ErrorContains(t, sendMail(t, m), test.want)
		})
	}
}

func TestWrongSchemesOfMailServersAreNamed(t *testing.T) {
	t.Parallel() // it waits for a greeting
	s := new(mailServer)
	m := s.start(t, true)
	m.TLS = false
	assert.ErrorContains(t, sendMail(t, m), "use smtps:// instead", "TLS from the start")
	m = s.start(t, false)
	m.TLS = true
	assert.ErrorContains(t, sendMail(t, m), "use smtp:// instead", "STARTTLS")
}

func TestUnknownAuthoritiesOfMailServersAreNamed(t *testing.T) {
	m := new(mailServer).start(t, true)
	c := newMailer(m, func() string { return "" })
	conn, err := tls.Dial("tcp", c.address(), &tls.Config{ServerName: "127.0.0.1"}) // as for a server on another machine
	if err == nil {
		conn.Close()
	}
	var unknown *tls.CertificateVerificationError
	err = c.explain(err)
	assert.ErrorAs(t, err, &unknown)
	assert.ErrorContains(t, err, "--smtp-ca")
}

func TestMessagesSayWhereTheirLinksWork(t *testing.T) {
	for url, want := range map[string]string{
		"http://127.0.0.1:8090":    "own machine until an operator sets its address at http://127.0.0.1:8090/setup",
		"http://localhost:8090":    "own machine",
		"http://[::1]:8090":        "own machine",
		"https://10.2.0.7/gate":    "own network",
		"https://gate.example.org": "",
		"https://192.0.2.7":        "",
	} {
		s := New(Options{BaseURL: func() string { return url }})
		if want == "" {
			assert.Empty(t, s.LinkProblem(), "links to %q", url)
		} else {
			assert.Contains(t, s.LinkProblem(), want, "links to %q", url)
		}
	}
}

func TestOnlyTheTrustedCertificateItselfCanHaveAnyName(t *testing.T) {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	// issue returns a certificate, which is self-signed if parent is nil.
	issue := func(parent *x509.Certificate, subject string, names ...string) *x509.Certificate {
		template := &x509.Certificate{
			Subject: pkix.Name{CommonName: subject}, DNSNames: names, NotAfter: time.Now().Add(time.Hour), IsCA: parent == nil, BasicConstraintsValid: true,
		}
		der, err := x509.CreateCertificate(rand.Reader, template, cmp.Or(parent, template), public, key)
		require.NoError(t, err)
		certificate, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return certificate
	}
	authority, container, nameless := issue(nil, "authority"), issue(nil, "container", "localhost"), issue(nil, "relay.example.org")
	c := &mailer{Mail: &Mail{Host: "relay.example.org", CAs: x509.NewCertPool()}}
	for _, trusted := range []*x509.Certificate{authority, container, nameless} {
		c.CAs.AddCert(trusted)
	}
	for certificate, want := range map[*x509.Certificate]string{
		container: "",
		nameless:  "",
		issue(authority, "right name", "relay.example.org"): "",
		issue(authority, "wrong name", "other.example.org"): "use a name from the certificate",
		issue(nil, "stranger", "relay.example.org"):         "set --smtp-ca",
	} {
		err := c.explain(c.verify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{certificate}}))
		if want == "" {
			assert.NoError(t, err, "certificate of %s", certificate.Subject)
		} else {
			assert.ErrorContains(t, err, want, "certificate of %s", certificate.Subject)
		}
	}
}
