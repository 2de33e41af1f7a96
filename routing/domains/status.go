package domains

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/idna"
	"golang.org/x/net/publicsuffix"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Status describes a claim's state and the next step for users.
type Status struct {
	ID    string `json:"id"`
	Name  string `json:"name" doc:"Domain name in ASCII"`
	Shown string `json:"unicode,omitempty" doc:"Domain name in Unicode, if it differs. Check it for look-alike letters"`
	Owner string `json:"owner"`

	State  catalog.DomainState `json:"state" enum:"asserted,pending,ready,verified,failing,lost"`
	Serves bool                `json:"serves"`

	Summary string `json:"summary" doc:"Status in one sentence"`
	Todo    string `json:"todo,omitempty" doc:"Next step. Absent: nothing to do"`

	Target  string   `json:"target" doc:"Host that the domain must point to"`
	Records []Record `json:"records" nullable:"false" doc:"Records to create at the DNS provider"`

	CheckedAt   *time.Time `json:"checked_at,omitempty" doc:"Time of the last check. Absent: not checked yet"`
	NextCheckAt *time.Time `json:"next_check_at,omitempty" doc:"Time of the next automatic check. Absent: due now, or none is scheduled"`
	ServesUntil *time.Time `json:"serves_until,omitempty" doc:"How long a failing domain is still served if its records aren't fixed"`

	Certificate Certificate `json:"certificate"`
	HSTS        int64       `json:"hsts,omitempty" doc:"How many seconds browsers must use only HTTPS. Absent: the gateway's default; -1: disabled"`
}

// Record is a DNS record to set.
type Record struct {
	Type  string `json:"type" doc:"TXT, CNAME or ALIAS"`
	Name  string `json:"name"`
	Value string `json:"value"`
	Note  string `json:"note,omitempty"`

	Outcome catalog.DomainOutcome `json:"outcome,omitempty" enum:"right,missing,wrong,unknown" doc:"Result of the last check. Absent: not checked yet"`
	Found   string                `json:"found,omitempty" doc:"Details of the result"`
}

// Certificate describes the certificate for a domain.
type Certificate struct {
	State    string     `json:"state" enum:"none,valid,expired" doc:"none: the domain is not available over HTTPS"`
	NotAfter *time.Time `json:"not_after,omitempty"`
	Text     string     `json:"text" doc:"Status in words, with any problem"`
	Failed   bool       `json:"-"` // the last order failed
	Todo     string     `json:"-"` // what the operator should do although the certificate is valid
}

// Status returns the status of a domain in the given view of the catalog.
func (v *Verifier) Status(view *catalog.View, d *catalog.Domain) Status {
	s := Status{
		ID: d.ID, Name: d.Name, Owner: d.Owner, State: d.State, Serves: d.State.Serves() && (d.Name != v.base() || view.Address().Has(d.Name)), Target: v.base(), HSTS: d.HSTS,
		Certificate: Certificate{State: "none", Text: "This gateway doesn't request certificates."},
	}
	if unicode, err := idna.Display.ToUnicode(d.Name); err == nil && unicode != d.Name {
		s.Shown = unicode
	}
	if v.opts.Certificate != nil {
		s.Certificate = v.opts.Certificate(d.Name)
	}
	seen := cmp.Or(view.DomainCheck(d.ID), new(catalog.DomainCheck))
	if !seen.At.IsZero() {
		s.CheckedAt = &seen.At
	}
	if !seen.Next.IsZero() && d.State != catalog.Asserted {
		s.NextCheckAt = &seen.Next
	}
	if d.State == catalog.Failing && !seen.FailingSince.IsZero() {
		until := seen.FailingSince.Add(v.opts.Grace)
		s.ServesUntil = &until
	}
	if d.State == catalog.Asserted && d.Name == view.Address().Host() {
		s.Records, s.Summary = []Record{}, "This is the gateway’s address."
		if seen.Target.Missed() {
			s.Summary = "This is the gateway's address, but its DNS records don't lead here: " + seen.Target.Text + "."
			s.Todo = "An operator sees the right record with `tallygate setup`, or under Settings → Setup."
		}
		return s
	}
	s.Records = v.requiredRecords(d, seen)
	s.Summary, s.Todo = v.describe(view, d, seen, s.ServesUntil)
	if end := expiryOf(view, d); !end.IsZero() && s.Todo != "" {
		s.Todo += " If the domain isn't verified, this claim ends on " + end.UTC().Format(day) + "."
	}
	return s
}

// requiredRecords returns the records to set for a claim. A domain that an operator added needs no
// proof.
func (v *Verifier) requiredRecords(d *catalog.Domain, seen *catalog.DomainCheck) (records []Record) {
	way := Record{Type: "CNAME", Name: d.Name, Value: v.base(), Outcome: seen.Target.Outcome, Found: seen.Target.Text}
	if zone, err := publicsuffix.EffectiveTLDPlusOne(d.Name); err == nil && zone == d.Name {
		way.Type, way.Note = "ALIAS", "a zone's own name can't have a CNAME record; if your DNS provider has no ALIAS or ANAME records, create A and AAAA records with the addresses of "+v.base()
	}
	records = append(records, way)
	if d.State != catalog.Asserted {
		records = append(records, Record{Type: "TXT", Name: ProofName(d), Value: d.Code, Outcome: seen.Proof.Outcome, Found: seen.Proof.Text})
	}
	return records
}

const (
	day    = "2 January 2006"
	moment = day + ", 15:04 MST"
)

// describe returns a domain's status in a sentence, and the next step.
func (v *Verifier) describe(view *catalog.View, d *catalog.Domain, seen *catalog.DomainCheck, until *time.Time) (summary, todo string) {
	if d.Name == v.base() {
		return "Not served: it is also the gateway's base domain.", "Ask an operator to choose another --base-domain, or use another domain for your packages."
	}
	problem := problems(seen)
	switch d.State {
	case catalog.Asserted:
		if seen.Target.Missed() {
			return "The gateway serves this domain, but its DNS records don't lead here: " + problem + ".", fmt.Sprintf("Point %s to %s.", d.Name, v.base())
		}
		return "The gateway serves this domain. An operator added it, so it needs no TXT record.", ""
	case catalog.Ready:
		todo = fmt.Sprintf("Try it with `curl --resolve`, then point %s to %s. Keep the TXT record.", d.Name, v.base())
		if problem == "" {
			return "Served, and ready for the switch.", todo
		}
		return "Served, and ready for the switch. At the last check, " + problem + ".", todo
	case catalog.Verified:
		if problem != "" {
			return "Served. But at the last check, " + problem + ".", ""
		}
		return "Served.", ""
	case catalog.Failing:
		if until == nil {
			return "Served for now, but " + problem + ".", "Fix the records."
		}
		return fmt.Sprintf("Served until %s, but %s.", until.UTC().Format(moment), problem), "Fix the records before then. They are checked again automatically."
	}
	// Not served: pending or lost.
	begin := "Not served yet"
	if d.State == catalog.Lost {
		begin = "No longer served"
	}
	if holder := view.ServingDomain(d.Name); holder != nil && seen.Proof.Outcome == catalog.RecordRight {
		return begin + ": its TXT record is correct, but another owner is served on this domain.",
			"Ask the other owner or an operator to remove it there. If the domain has changed hands, remove the other owner's TXT record, and that claim ends automatically."
	}
	switch {
	case seen.At.IsZero():
		return begin + ": its records haven't been checked.", "Set the records below."
	case seen.Proof.Missed() || seen.Target.Missed():
		return begin + ": " + problem + ".", "Set the records below. DNS caches may take up to an hour to see them."
	case problem != "":
		return begin + ": its records could not be read: " + problem + ".", "They are checked again automatically."
	}
	return begin + ".", "Check it again."
}

// problems returns the findings in one line.
func problems(seen *catalog.DomainCheck) string {
	var texts []string
	for _, f := range []catalog.DomainFinding{seen.Target, seen.Proof} {
		if f.Text != "" && !slices.Contains(texts, f.Text) {
			texts = append(texts, f.Text)
		}
	}
	return strings.Join(texts, "; ")
}
