package golive

import (
	"fmt"
	"io"
	"log"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"regexp"
	"slices"
	"sync"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const (
	mailURL      = "smtp://" + mailServer + ":587"
	mailUser     = "gateway@acme.org"
	mailPassword = "the password of the mailbox"
	ownerAddress = "kim@acme.org"
)

// mailbox is a mail server that requires STARTTLS and a password, and keeps the messages for ownerAddress.
type mailbox struct {
	sessions clients

	mu     sync.Mutex // guards the rest
	unread []message
	ids    map[string]bool // of all messages, because a sender may repeat one
}

type message struct{ subject, text string }

func startMailbox(t *testing.T, network *harness.Network, authority *harness.Authority) *mailbox {
	box := &mailbox{ids: map[string]bool{}}
	server := smtp.NewServer(smtp.BackendFunc(func(c *smtp.Conn) (smtp.Session, error) {
		box.sessions.add(c.Conn().RemoteAddr().String())
		return &mailSession{box: box}, nil
	}))
	server.TLSConfig = authority.ServerConfig(mailServer)
	server.ErrorLog = log.New(io.Discard, "", 0)

	listener, err := net.Listen("tcp", network.Listen(mailServer)+":587")
	require.NoError(t, err)
	go server.Serve(listener)
	t.Cleanup(func() { _ = server.Close() })
	return box
}

// take removes the first message whose subject matches a regular expression.
func (b *mailbox) take(pattern string) (message, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	wanted := regexp.MustCompile(pattern)
	i := slices.IndexFunc(b.unread, func(m message) bool { return wanted.MatchString(m.subject) })
	if i < 0 {
		return message{}, fmt.Errorf("the mailbox has %.300q", b.unread)
	}

	m := b.unread[i]
	b.unread = slices.Delete(b.unread, i, i+1)
	return m, nil
}

// takeAll empties the mailbox.
func (b *mailbox) takeAll() []message {
	b.mu.Lock()
	defer b.mu.Unlock()

	all := b.unread
	b.unread = nil
	return all
}

func (b *mailbox) add(id string, m message) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if !b.ids[id] {
		b.unread = append(b.unread, m)
	}
	b.ids[id] = true
}

type mailSession struct {
	box      *mailbox
	signedIn bool
}

func (*mailSession) Reset()                   {}
func (*mailSession) Logout() error            { return nil }
func (*mailSession) AuthMechanisms() []string { return []string{sasl.Plain} }

func (s *mailSession) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, user, password string) error {
		s.signedIn = user == mailUser && password == mailPassword
		if !s.signedIn {
			return smtp.ErrAuthFailed
		}
		return nil
	}), nil
}

func (s *mailSession) Mail(string, *smtp.MailOptions) error {
	if !s.signedIn {
		return smtp.ErrAuthRequired
	}
	return nil
}

func (*mailSession) Rcpt(to string, _ *smtp.RcptOptions) error {
	if to != ownerAddress {
		return &smtp.SMTPError{Code: 550, Message: "no such mailbox"}
	}
	return nil
}

func (s *mailSession) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	subject, err := new(mime.WordDecoder).DecodeHeader(m.Header.Get("Subject"))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(quotedprintable.NewReader(m.Body)) // all parts of a summary have this encoding, too
	if err != nil {
		return err
	}

	s.box.add(m.Header.Get("Message-ID"), message{subject, string(text)})
	return nil
}
