package node

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/config"
)

const (
	pathMailStatus = "/v1/mail/status"
	pathMailTest   = "/v1/mail/test"
)

// storedMail returns the mail server of the catalog, or nil.
func (n *clusterLayer) storedMail() (*notify.Mail, error) {
	setting, err := safeguard.Load[safeguard.Mail](n.cluster.View(), n.cluster.Sealer())
	if err != nil || setting == nil {
		return nil, err
	}
	if setting.Paused {
		return nil, notify.ErrMailPaused
	}

	server, err := config.MailOf(setting.Value)
	return (*notify.Mail)(server), err
}

func (n *adminLayer) handleMailCalls() {
	s := mailSafeguard{n}
	mux, _ := n.cluster.RPC()
	mux.Handle(pathMailStatus, rpc.Func(0, func(context.Context, struct{}) (notify.MailResult, error) { return s.ownResult(), nil }))
	handleLeaderTest(mux, pathMailTest, s.testHere)
}

// mailService returns the service that validates, tests and monitors the mail setting.
func (n *adminLayer) mailService() safeguard.Service[safeguard.Mail] { return mailSafeguard{n} }

type mailSafeguard struct{ n *adminLayer }

func (mailSafeguard) Check(setting safeguard.Mail) (safeguard.Mail, error) {
	return config.CheckMail(setting)
}

// mailTest is a request for a test message.
type mailTest struct {
	Setting   safeguard.Mail
	Recipient string
}

func (s mailSafeguard) Test(ctx context.Context, setting safeguard.Mail, recipient string) error {
	recipient = strings.TrimSpace(recipient)
	if !text.IsAddress(recipient) {
		return &safeguard.FieldError{Field: "recipient", Message: "must be an e-mail address, such as kim@example.org"}
	}
	return testOnLeader(ctx, s.n.clusterLayer, pathMailTest, s.testHere, mailTest{setting, recipient})
}

func (s mailSafeguard) testHere(ctx context.Context, test mailTest) error {
	server, err := config.MailOf(test.Setting)
	if err != nil {
		return err
	}
	return s.n.notify.TestMail(ctx, (*notify.Mail)(server), test.Recipient)
}

// Status combines the mail results of all nodes, because each node has its own flags, and itself sends the confirmation e-mails
// that its users request.
func (s mailSafeguard) Status(ctx context.Context) (status safeguard.Status) {
	members := s.n.cluster.Roster()
	results := make([]notify.MailResult, len(members))

	var asking sync.WaitGroup
	for i := range members {
		asking.Go(func() { results[i] = s.resultOf(ctx, &members[i]) })
	}
	asking.Wait()

	var latest time.Time
	for _, result := range results {
		status.ReplacedOn = append(status.ReplacedOn, result.ReplacedOn...)
		if result.LastSuccess.After(status.LastSuccess) {
			status.LastSuccess = result.LastSuccess
		}
		if result.At.After(latest) {
			latest, status.Problem = result.At, result.Problem
		}
	}
	return status
}

func (s mailSafeguard) resultOf(ctx context.Context, m *member.Member) (result notify.MailResult) {
	if m.Self {
		return s.ownResult()
	}
	if !m.State.Present() {
		return result
	}

	err := s.n.call(ctx, askTimeout, m.ID, pathMailStatus, struct{}{}, &result)
	if err != nil && m.ID == s.n.cluster.Leader() {
		result.At, result.Problem = time.Now(), "the last result is unknown, because the leader doesn't answer: "+err.Error()
	}
	return result
}

func (s mailSafeguard) ownResult() notify.MailResult {
	if s.n.settings.Mail != nil {
		return notify.MailResult{ReplacedOn: []string{s.n.settings.Name}}
	}
	return s.n.notify.LastMail()
}
