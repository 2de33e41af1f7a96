package problems

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/domains"
)

// CertificateState describes the certificates of the gateway.
type CertificateState struct {
	Valid    int
	Troubled []Certificate
}

// Certificate is a certificate that can't be issued, renewed or read, or that a person must replace soon.
type Certificate struct {
	Name     string
	Uploaded bool
	Expires  time.Time // zero if no certificate exists
	WarnAt   time.Time // when its replacement becomes overdue
	Problem  string    // why there is no new one; may be empty

	// Shared is set if Name is a domain that uses a wildcard certificate or one from a file. The shared certificate itself is
	// reported too.
	Shared bool
}

type hostFacts struct {
	domains      []domains.Status // only domains with problems
	served       int
	certificates CertificateState
}

func (f *Finder) readHosts(context.Context, hostFacts) hostFacts {
	view, facts := f.opts.View(), hostFacts{certificates: f.opts.Certificates()}
	for d := range view.Domains() {
		if s := f.opts.Domain(view, d); s.Todo != "" || !s.Serves {
			facts.domains = append(facts.domains, s)
		} else {
			facts.served++
		}
	}
	return facts
}

// seesDomain reports whether a domain is in the scope, which must include the domain's owner or a package that uses the domain.
func (v viewer) seesDomain(d *catalog.Domain) bool {
	uses := func(id string) bool {
		p := v.view.Package(id)
		return v.sees(id) && p.Owner == d.Owner && slices.ContainsFunc(p.Domains, func(pd catalog.PackageDomain) bool { return pd.Name == d.Name })
	}
	switch {
	case v.PackageID != "":
		return uses(v.PackageID)
	case v.seesOwner(d.Owner):
		return true
	}
	return v.User != nil && slices.ContainsFunc(v.view.SharedPackages(v.User.ID, d.Owner), uses)
}

// showDomain returns an action that leads to a domain's records, if the user may see them.
func (v viewer) showDomain(d *catalog.Domain, text string) Action {
	if !v.mayAll() && v.view.Role(v.User.ID, d.Owner) == "" {
		return Action{Text: "Tell an admin of " + d.Owner + "."}
	}
	return Action{Text: text, Label: "Show correct record", Path: display.URL("/domains", [][2]string{{"owner", d.Owner}, {"q", d.Name}, {"id", d.ID}})}
}

func (v viewer) hostProblems(facts hostFacts) (list List) {
	for _, s := range facts.domains {
		if d := v.view.Domain(s.ID); d != nil && v.seesDomain(d) {
			list = append(list, v.domainProblem(d, s))
		}
	}
	for _, c := range facts.certificates.Troubled {
		d := v.view.ServingDomain(c.Name)
		if v.seesCertificate(d, c) {
			list = append(list, v.certificateProblem(d, c))
		}
	}
	return list
}

// seesCertificate reports whether a certificate's problem is in the scope. d is nil for one of the gateway's own names.
func (v viewer) seesCertificate(d *catalog.Domain, c Certificate) bool {
	if d == nil {
		return v.seesCluster()
	}

	// A scope with the cluster's problems already has an entry for the shared certificate itself.
	isDuplicate := c.Shared && v.seesCluster()
	return v.seesDomain(d) && !isDuplicate
}

func (v viewer) domainProblem(d *catalog.Domain, s domains.Status) Problem {
	p := Problem{Check: Domains, Host: d.Name, Severity: Warning, Cause: s.Summary, Action: v.showDomain(d, cmp.Or(s.Todo, "Check its records."))}
	p.Action.Obvious = p.Action.Path != "" && s.Serves == s.State.Serves()
	switch {
	case s.State == catalog.Pending:
		p.Kind, p.Title, p.Effect = "domain-pending", d.Name+" isn’t verified yet", "Downloads from it don’t work yet."
	case s.State == catalog.Ready && s.Serves:
		p.Kind, p.Title, p.Effect = "domain-pending", d.Name+" doesn’t point to this gateway yet", "Its downloads arrive here after you switch its DNS record."
	case !s.Serves:
		p.Kind, p.Title, p.Effect = "domain-not-served", d.Name+" isn’t served", "No package uses it."
		if v.view.Attachments(d.Owner, d.Name) > 0 {
			p.Severity, p.Effect, p.blocks = Critical, "Downloads from it fail.", "those from "+d.Name
		}
	case s.State == catalog.Failing:
		p.Kind, p.Title, p.Effect, p.Notify = "domain-failing", d.Name+" is about to stop working", "Its downloads fail unless the records are fixed.", true
		p.Severity = criticalIf(s.ServesUntil == nil || s.ServesUntil.Sub(v.now) < horizon)
		if check := v.view.DomainCheck(d.ID); check != nil {
			p.Since = check.FailingSince
		}
	default:
		p.Kind, p.Title, p.Effect = "domain-elsewhere", d.Name+" doesn’t point to this gateway", "Its downloads don’t arrive here."
	}
	return p
}

// certificateProblem describes the certificate of a domain, or of one of the gateway's own names if d is nil.
func (v viewer) certificateProblem(d *catalog.Domain, c Certificate) Problem {
	left := c.Expires.Sub(v.now)
	p := Problem{
		Check: Certificates, Kind: "certificate-not-renewed", Host: c.Name, Severity: criticalIf(left < horizon), Title: "The certificate of " + c.Name,
		Cause: "It was not renewed automatically.", Effect: "Downloads over HTTPS fail from " + v.moment(c.Expires) + ".",
		Action: Action{Text: "An operator can find the reason with `tallygate certificate list`, or in the leader’s log."},
	}
	if !c.Expires.IsZero() && !v.now.Before(c.WarnAt) { // until then, the next attempt may well succeed
		p.Since, p.Notify = c.WarnAt, true
	}
	switch {
	case c.Expires.IsZero():
		p.Kind, p.Title = "certificate-missing", c.Name+" has no certificate"
	case left <= 0:
		p.Title += " has expired"
	case left < 48*time.Hour:
		p.Title += " expires in " + display.Duration(left)
	default:
		p.Title += " expires in " + count(int(left.Hours()/24), "day", "days")
	}
	if left <= 0 {
		p.Effect, p.blocks = "Downloads over HTTPS fail.", "those from "+c.Name+" over HTTPS"
	}
	switch {
	case c.Shared:
		p.Cause, p.Action.Text = "It uses a multi-domain certificate that wasn’t replaced.", "An operator must replace it."
	case c.Uploaded:
		p.Kind, p.Cause = "certificate-uploaded", cmp.Or(sentence(c.Problem), "It was uploaded, so it isn’t renewed automatically.")
		p.Action.Text = "An operator can upload a new one with `tallygate certificate set`."
	case c.Problem != "":
		if p.Cause = sentence(c.Problem); d != nil {
			p.Action = v.showDomain(d, "Check the domain’s DNS records.")
			p.Action.Obvious = p.Action.Path != ""
		}
	}
	return p
}
