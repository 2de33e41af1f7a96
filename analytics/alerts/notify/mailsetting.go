package notify

import (
	"context"
	"encoding/base64"
	"errors"
	"reflect"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/routing/origin"
)

// ErrMailPaused is returned by Options.StoredMail for a setting of a restored catalog.
var ErrMailPaused = errors.New("e-mail is paused after a restore; an operator can resume it on the Safeguards page")

var errNoMail = errors.New("no mail server is set; an operator can set one on the Safeguards page, or with --smtp-url on each server")

// currentMailer returns the mailer that this node's flags configure or, without such flags, a mailer for the catalog's mail setting.
func (s *Service) currentMailer() (*mailer, error) {
	if s.mailer != nil {
		return s.mailer, nil
	}

	server, err := s.opts.StoredMail()
	if err != nil {
		return nil, err
	}
	if server == nil {
		return nil, errNoMail
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	// Reuse the mailer while the setting is unchanged, because it remembers the working login method and its last result.
	current := s.newStoredMailer(server)
	if s.storedMailer == nil || !reflect.DeepEqual(s.storedMailer.Mail, current.Mail) {
		s.storedMailer = current
	}
	return s.storedMailer, nil
}

// newStoredMailer returns a mailer for a server that doesn't come from flags.
func (s *Service) newStoredMailer(server *Mail) *mailer {
	c := newMailer(server, s.opts.BaseURL)
	c.isStored = true
	if !s.opts.AllowPrivate {
		c.dialer.ControlContext = origin.Guard(origin.Public)
	}
	return c
}

// SendsMail reports whether this node can send e-mail now.
func (s *Service) SendsMail() bool { return s.MailProblem() == "" }

func (s *Service) mailIsPaused() bool {
	_, err := s.currentMailer()
	return errors.Is(err, ErrMailPaused)
}

// MailProblem returns a sentence about why this node can't send e-mail, with the remedy, or "".
func (s *Service) MailProblem() string {
	if _, err := s.currentMailer(); err != nil {
		return display.Capital(err.Error()) + "."
	}
	return ""
}

// MailResult is what a node knows about its use of the current mail server.
type MailResult struct {
	safeguard.Status
	At time.Time // of the last attempt
}

// LastMail returns the result of the last e-mail that this node has sent to the current mail server.
func (s *Service) LastMail() MailResult {
	c, err := s.currentMailer()
	if err != nil {
		return MailResult{}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return c.last
}

// mail sends a message by e-mail, and keeps the result.
func (s *Service) mail(ctx context.Context, sub *Subscription, m Message) error {
	c, err := s.currentMailer()
	if err != nil {
		return err
	}

	unsubscribe := ""
	if !sub.Automatic {
		unsubscribe = s.link("unsubscribe", sub)
	}
	err = c.send(ctx, sub, m, s.opts.BaseURL()+m.Path, unsubscribe)

	s.mu.Lock()
	defer s.mu.Unlock()

	c.last.At = s.opts.Now()
	if err != nil {
		c.last.Problem = err.Error()
		return err
	}
	c.last.Status = safeguard.Status{LastSuccess: c.last.At}
	return nil
}

// TestMail sends a test message through a server that an operator has typed.
func (s *Service) TestMail(ctx context.Context, server *Mail, recipient string) error {
	ctx, cancel := context.WithTimeout(ctx, mailTimeout)
	defer cancel()

	m := newMessage(kindMailTest, subject{}, s.opts.Now())
	m.Title = "Tallygate: test message"
	m.Text = "An operator of " + s.opts.BaseURL() + " has tested a mail server. It can deliver notifications to this address."
	return s.newStoredMailer(server).send(ctx, &Subscription{Address: recipient}, m, "", "")
}

// settingWords rewords remedies that name flags, for a mail server that is configured in the catalog. OAuth and certificate
// authorities can only be configured with flags.
var settingWords = strings.NewReplacer(
	"set --smtp-url to smtp://USER@HOST and --smtp-password-file", "add a user and password to the mail setting",
	"user in --smtp-url and --smtp-password-file", "user and password in the mail setting",
	"set --smtp-oauth-token-url", "start the nodes with --smtp-url and --smtp-oauth-token-url",
	"--smtp-password-file, or --smtp-oauth-token-url", "the mail setting",
	"set --smtp-ca", "start the nodes with --smtp-url, and set --smtp-ca",
	"--smtp-from", "the sender",
	"--smtp-url", "the mail setting",
)

// reword adapts a remedy that names flags if the mail server is configured in the catalog instead.
func (c *mailer) reword(remedy string) string {
	if c.isStored {
		return settingWords.Replace(remedy)
	}
	return remedy
}

// withoutPassword hides the password in a response. Some servers repeat a command that they refuse.
func (c *mailer) withoutPassword(response string) string {
	if c.Password == "" {
		return response
	}

	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	for _, form := range []string{encode("\x00" + c.Username + "\x00" + c.Password), encode(c.Password), c.Password} {
		response = strings.ReplaceAll(response, form, "xxxxx")
	}
	return response
}
