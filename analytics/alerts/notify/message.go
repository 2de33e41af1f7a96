package notify

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Kind is a kind of message.
type Kind string

// Kinds that users can subscribe to.
const (
	OriginFailure    Kind = "origin-failure"
	DomainFailure    Kind = "domain-failure"
	ClusterProblem   Kind = "cluster-problem" // only for operators
	UnusualDownloads Kind = "unusual-downloads"
	NewCompany       Kind = "new-company"
	WeeklySummary    Kind = "weekly-summary"
	MonthlySummary   Kind = "monthly-summary"
)

// Kinds of messages after a failure, for those who subscribed to failures. They have kinds of their
// own so that programs don't take them for another failure.
const (
	originRecovery  Kind = "origin-recovery"
	domainRecovery  Kind = "domain-recovery"
	clusterRecovery Kind = "cluster-recovery"
)

// Kinds of messages about releases. Every subscription to a package or its owner gets them.
const (
	kindWithdrawal       Kind = "withdrawal"
	kindWithdrawalUndone Kind = "withdrawal-undone"
	kindFileReplaced     Kind = "file-replaced"
	kindFileConfirmed    Kind = "file-confirmed"
	kindAdvisory         Kind = "advisory"
)

// Kinds of messages about the subscription itself.
const (
	kindTest         Kind = "test"
	kindConfirmation Kind = "confirmation"
)

// Kinds returns the kinds that users can subscribe to, in the order of forms.
func Kinds() []Kind {
	return []Kind{OriginFailure, DomainFailure, ClusterProblem, UnusualDownloads, NewCompany, WeeklySummary, MonthlySummary}
}

// Preselected reports whether a kind is selected unless users choose others. The rest may be
// frequent, or repeats another kind.
func (k Kind) Preselected() bool {
	return k != NewCompany && k != MonthlySummary && k != ClusterProblem
}

// ofSegments reports whether there are messages of this kind about a segment: failures concern all
// users.
func (k Kind) ofSegments() bool { return k != OriginFailure && k != DomainFailure }

// Message is one notification. It is also the body of a generic webhook.
type Message struct {
	ID        string    `json:"id"` // the same when the message is repeated
	Kind      Kind      `json:"kind"`
	About     string    `json:"about"` // package or owner: "acme/rocket"
	Title     string    `json:"title"`
	Text      string    `json:"text"`
	CreatedAt time.Time `json:"created_at"`
	Origin    string    `json:"origin,omitempty"`    // host that fails
	Domain    string    `json:"domain,omitempty"`    // domain that is about to fail
	Problem   string    `json:"problem,omitempty"`   // of the cluster: "node-down on eu2"
	Unusual   *Unusual  `json:"unusual,omitempty"`   // downloads of a day
	Companies []Count   `json:"companies,omitempty"` // new ones
	Summary   *Summary  `json:"summary,omitempty"`   // of a week or month

	Path string `json:"path,omitempty"` // of the page with details; webhooks get URL instead
}

func newMessage(kind Kind, about subject, now time.Time) Message {
	return Message{ID: catalog.NewID(), Kind: kind, About: about.name, Path: about.path, CreatedAt: now.UTC()}
}

// failure returns the message about an origin or domain.
func (s *Service) failure(kind Kind, about subject, f Failure) Message {
	m := newMessage(kind, about, s.opts.Now())
	m.Title, m.Text = about.name+": "+f.Title, f.Detail
	switch kind {
	case DomainFailure:
		m.Domain, m.Path = f.Origin, display.URL("/domains", [][2]string{{"owner", about.owner}})
	case ClusterProblem:
		m.Title, m.Problem, m.Path = "Cluster: "+f.Title, f.Origin, "/cluster"
	default:
		m.Origin = f.Origin
	}
	return m
}

// recovery returns the message that the problem with an origin or domain is over.
func (s *Service) recovery(kind Kind, about subject, host string) Message {
	what, recovered := "with "+host, originRecovery
	switch kind {
	case DomainFailure:
		recovered = domainRecovery
	case ClusterProblem:
		what, recovered = "“"+host+"”", clusterRecovery
	}
	m := s.failure(kind, about, Failure{Origin: host, Title: "the problem " + what + " is resolved.", Detail: "It hasn’t occurred for 10 minutes."})
	m.Kind = recovered
	return m
}

// Preview returns a message of each kind that a new subscription can get: the last summaries, and
// examples of the others.
func (s *Service) Preview(ctx context.Context, sub *Subscription) ([]Message, error) {
	about, ok := sub.subject(s.opts.View())
	if !ok {
		return nil, ErrNotFound
	}
	now := s.opts.Now()
	var list []Message
	if sub.SegmentID == "" {
		list = []Message{
			s.failure(OriginFailure, about, s.opts.Example(about.owner, about.packageID)),
			s.failure(DomainFailure, about, Failure{
				Origin: "get.example.org", Title: "get.example.org is about to stop working.",
				Detail: "Served until " + now.Add(2*day).UTC().Format("2 January 2006, 15:04 MST") + ", but its CNAME record is missing. Fix the records before then. They are checked again automatically.",
			}),
		}
	}
	if sub.allows(s.opts.View(), ClusterProblem) {
		list = append(list, s.failure(ClusterProblem, about, Failure{Title: "eu2 doesn’t respond.", Detail: "eu1 answers its downloads. Start it again, or remove it."}))
	}
	list = append(list,
		s.unusual(about, now.UTC().Truncate(day).Add(-day), &Unusual{Count: 4512, Usual: 1130, Moved: []Moved{{"version 2.1", 3204, 12}}}),
		s.newCompanies(about, []Count{{Name: "Example Corp", Count: 42, Domain: "example.com"}}))
	for _, p := range []period{lastWeek(now), lastMonth(now)} {
		m, err := s.summary(ctx, about, p)
		if err != nil {
			return list, err
		}
		list = append(list, m)
	}
	return list, nil
}

// byHand returns the message that a user sends from the admin pages: a test or, for a new e-mail
// address, the request to confirm it.
func (s *Service) byHand(sub *Subscription, about subject) Message {
	m := newMessage(kindTest, about, s.opts.Now())
	m.Title, m.Text = about.name+": test message", "Notifications about "+about.name+" will arrive here."
	if sub.Channel == Email && !sub.Confirmed {
		m.Kind, m.Title = kindConfirmation, "Confirm notifications about "+about.name
		m.Text = s.opts.View().User(sub.UserID).Name + " wants to send notifications about " + about.name +
			" to this address. To receive them, open this link:\n\n" + s.link("confirm", sub) +
			"\n\nIf you don’t want them, ignore this message."
	}
	return m
}
