package notify

import (
	"fmt"
	"net/mail"
	"strings"
	"testing"

	"github.com/emersion/go-smtp"
	"github.com/stretchr/testify/assert"
)

func TestMailFollowsTheSettingUnlessFlagsReplaceIt(t *testing.T) {
	w, withFlags, ofFlags := setupMail(t)
	w.mail = nil
	s := w.node()
	s.opts.AllowPrivate = true

	for _, server := range []*mailServer{{}, {}} {
		stored := server.start(t, false)
		for _, node := range []*Service{s, withFlags} {
			node.opts.StoredMail = func() (*Mail, error) { return stored, nil }
			w.subscribe(node, Email, "kim@example.org")
		}
		server.box.wantMessages(t, 1)
	}
	ofFlags.wantMessages(t, 2)
}

func TestResumedMailReportsOnlyProblemsThatAreStillOpen(t *testing.T) {
	w, s, box := setupMail(t)
	sub := w.stored(s, w.subscribe(s, Email, "kim@example.org"))
	sub.Confirmed = true
	s.store(t.Context(), 1, sub)

	server := w.mail
	w.mail = nil
	s = w.node()
	s.opts.AllowPrivate = true

	s.opts.StoredMail = func() (*Mail, error) { return nil, ErrMailPaused }
	for _, host := range []string{"over.example.org", "open.example.org"} {
		w.fail(host)
		s.roundWithDeliveries(t.Context(), map[string]*progress{})
	}

	s.opts.StoredMail = func() (*Mail, error) { return server, nil }
	s.roundWithDeliveries(t.Context(), map[string]*progress{})
	headers, _ := box.wantMessages(t, 2) // the first asks for the confirmation
	assert.Contains(t, headers[1].Get("Subject"), "open.example.org", "subject")
}

func TestATypedMailServerIsGuardedAndKeepsItsPassword(t *testing.T) {
	server := &mailServer{methods: []string{"PLAIN"}, refuse: &smtp.SMTPError{Code: 535, Message: "s3cret is wrong"}}
	typed := server.start(t, false)
	typed.Username, typed.Password = "kim", "s3cret"
	s := newWorld(t).node()

	for allowed, want := range map[bool]string{false: "--allow-private-origins", true: "check the user and password in the mail setting"} {
		s.opts.AllowPrivate = allowed
		got := fmt.Sprint(s.TestMail(t.Context(), typed, "kim@example.org"))
		assert.Contains(t, got, want, "private addresses allowed: %t", allowed)
		assert.NotContains(t, got, "s3cret", "the error must hide the password")
	}
}

func TestRemediesForTheSettingNameFlagsOnlyToReplaceIt(t *testing.T) {
	for _, r := range remedies {
		got := settingWords.Replace(r.remedy)
		if aboutSetting, _, _ := strings.Cut(got, "start the nodes with"); strings.Contains(aboutSetting, "--smtp") {
			t.Errorf("got %q, want no flag", got)
		}
	}
}

func TestOnlyAChangedMailSettingIsTriedAtOnce(t *testing.T) {
	w := newWorld(t)
	s := w.node()
	sub, p := &Subscription{Channel: Email}, new(progress)

	for i, step := range []struct {
		password string
		want     bool
	}{{"old", true}, {"old", false}, {"new", true}} {
		s.opts.StoredMail = func() (*Mail, error) {
			return &Mail{Password: step.password, From: &mail.Address{Address: "gate@example.org"}}, nil
		}
		if got := s.mayAttempt(sub, p); got != step.want {
			t.Errorf("step %d: got %t, want %t", i, got, step.want)
		}
		p.backOff(errNoMail, w.now)
	}
}
