package docs

import (
	"io"
	"log"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"os"
	"testing"

	"github.com/emersion/go-sasl"
	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const (
	mailServer   = "mail.example.org"
	mailPassword = "open-sesame"
)

// serveMail starts a mail server that requires a password, and returns the directory with the texts of its messages.
func serveMail(t *testing.T, network *harness.Network, authority *harness.Authority) string {
	t.Helper()
	dir := t.TempDir()
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return &mailSession{dir: dir}, nil }))
	server.TLSConfig = authority.ServerConfig(mailServer)
	server.ErrorLog = log.New(io.Discard, "", 0)

	listener, err := net.Listen("tcp", network.Listen(mailServer)+":587")
	require.NoError(t, err)
	go server.Serve(listener)
	t.Cleanup(func() { _ = server.Close() })
	return dir
}

type mailSession struct {
	dir      string
	password string // as the client sent it
}

func (*mailSession) Reset()                               {}
func (*mailSession) Logout() error                        { return nil }
func (*mailSession) AuthMechanisms() []string             { return []string{sasl.Plain} }
func (*mailSession) Rcpt(string, *smtp.RcptOptions) error { return nil }

func (s *mailSession) Auth(string) (sasl.Server, error) {
	return sasl.NewPlainServer(func(_, _, password string) error {
		s.password = password
		return nil
	}), nil
}

func (s *mailSession) Mail(string, *smtp.MailOptions) error {
	if s.password != mailPassword {
		return smtp.ErrAuthRequired
	}
	return nil
}

func (s *mailSession) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(s.dir, "message")
	if err != nil {
		return err
	}
	defer f.Close()

	_, err = io.Copy(f, quotedprintable.NewReader(m.Body))
	return err
}
