package notify

import (
	"io"
	"net/mail"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// mailbox is a mail server that keeps all messages.
type mailbox struct {
	mu       sync.Mutex
	messages []*mail.Message
	bodies   []string
}

func (b *mailbox) Logout() error { return nil }

func (b *mailbox) Rcpt(to string, _ *smtp.RcptOptions) error {
	if strings.HasPrefix(to, "nobody@") {
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "no such mailbox"}
	}
	return nil
}

func (b *mailbox) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(m.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages = append(b.messages, m)
	b.bodies = append(b.bodies, strings.ReplaceAll(string(body), "=\r\n", ""))
	return err
}

// received returns the headers and bodies of all messages.
func (b *mailbox) received() (headers []mail.Header, bodies []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.messages {
		headers = append(headers, m.Header)
	}
	return headers, b.bodies
}

// setupMail returns a world with a mail server, one of its nodes, and the server's mailbox.
func setupMail(t *testing.T) (*world, *Service, *mailbox) {
	t.Helper()
	w := newWorld(t)
	server := &mailServer{}
	w.mail = server.start(t, false)
	return w, w.node(), &server.box
}

// wantMessages returns the headers and bodies of all messages so far, and ends the test unless there are n.
func (b *mailbox) wantMessages(t *testing.T, n int) (headers []mail.Header, bodies []string) {
	t.Helper()
	headers, bodies = b.received()
	if len(headers) != n {
		t.Fatalf("got %d e-mails, want %d; their headers: %v", len(headers), n, headers)
	}
	return headers, bodies
}

// wantHeaders checks some headers of an e-mail. An empty value means absent.
func wantHeaders(t *testing.T, h mail.Header, want map[string]string) {
	t.Helper()
	for name, value := range want {
		if h.Get(name) != value {
			t.Errorf("header %s: got %q, want %q", name, h.Get(name), value)
		}
	}
}

func TestAMailboxThatDoesNotExistGetsNoSubscription(t *testing.T) {
	_, s, _ := setupMail(t)

	err := s.Subscribe(t.Context(), byKim, kimsSubscription(Email, "nobody@example.org", usualKinds...))
	assert.ErrorAs(t, err, new(*DeliveryError))
	assert.ErrorContains(t, err, "no such mailbox")

	if len(s.Of("u-kim")) != 0 {
		t.Errorf("got %d subscriptions, want none", len(s.Of("u-kim")))
	}
}

func TestAnAddressIsConfirmedBeforeItGetsMail(t *testing.T) {
	w, s, box := setupMail(t)
	sub := w.subscribe(s, Email, "kim@example.org")
	// it asks again, and confirms nothing
	require.NoError(t, s.Test(t.Context(), byKim, "u-kim", sub.ID))

	w.fail("ghcr.io")
	w.round(s)
	headers, bodies := box.wantMessages(t, 2)
	wantHeaders(t, headers[0], map[string]string{"Subject": "Confirm notifications about acme", "List-Unsubscribe": ""})

	_, secret, _ := strings.Cut(bodies[0], "/notifications/confirm?secret=3D")
	secret, _, _ = strings.Cut(secret, "\r\n")
	found, err := s.BySecret(secret)
	if err != nil {
		t.Fatalf("got %v, want a link that confirms the subscription in %s", err, bodies[0])
	}
	require.NoError(t, s.Confirm(t.Context(), byKim, found))

	w.round(s)
	headers, _ = box.wantMessages(t, 3)
	failure := headers[2]
	wantHeaders(t, failure, map[string]string{
		"From":                  "<downloads@example.org>",
		"Auto-Submitted":        "auto-generated",
		"List-Unsubscribe":      "<https://gate.example.org/notifications/unsubscribe?secret=u-kim." + sub.ID + "." + sub.Key + ">",
		"List-Unsubscribe-Post": "List-Unsubscribe=One-Click",
	})

	date, err := failure.Date()
	require.NoError(t, err)
	assert.WithinDuration(t, w.now, date, 0, "date")

	if !strings.HasSuffix(failure.Get("Message-ID"), "@example.org>") {
		t.Errorf("got the Message-ID %q, want one with the sender's domain", failure.Get("Message-ID"))
	}
}

func TestSummariesByMailHaveTextAndAChart(t *testing.T) {
	w, s, box := setupMail(t)
	sub := w.subscribe(s, Email, "kim@example.org")
	require.NoError(t, s.Confirm(t.Context(), byKim, w.stored(s, sub)))

	w.now = time.Date(2026, 12, 21, 0, 0, 1, 0, time.UTC) // Monday
	w.round(s)

	headers, bodies := box.wantMessages(t, 2)
	contentType, body := headers[1].Get("Content-Type"), bodies[1]
	if !strings.HasPrefix(contentType, "multipart/alternative") {
		t.Errorf("got the type %q, want multipart/alternative", contentType)
	}
	if !strings.Contains(body, "\r\nTop packages:\r\n") {
		t.Errorf("got %s, want the top packages as plain text", body)
	}

	bars := strings.Count(body, "bgcolor")
	if bars != 7 {
		t.Errorf("got %d bars, want one for each of 7 days", bars)
	}
}
