package draft

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// Outcome is whether a download works.
type Outcome string

// The outcomes.
const (
	Works  Outcome = "works"
	Unsure Outcome = "unsure" // it works for some clients, or couldn't be checked
	Fails  Outcome = "fails"
)

// Verdict is the result of checking a download, with an explanation for people.
type Verdict struct {
	Outcome Outcome `json:"outcome" enum:"works,unsure,fails" doc:"unsure: it works for some clients, or couldn't be checked"`
	Title   string  `json:"title"`
	Detail  string  `json:"detail"`
	LeadsTo string  `json:"leads_to,omitempty" doc:"Host and path at the origin"`
}

// CheckFunc is [Origins.Check].
type CheckFunc func(ctx context.Context, p *catalog.Package, sample string) ([]Finding, error)

// judgeTimeout is the time limit for asking the origin, while a person waits.
const judgeTimeout = 5 * time.Second

// Judge returns whether an explained request works. If the gateway doesn't refuse it, Judge checks whether the origin has the
// content.
func Judge(ctx context.Context, e table.Explanation, check CheckFunc) Verdict {
	if e.Hidden {
		return Verdict{Outcome: Unsure, Title: "This download can’t be checked.", Detail: e.Summary}
	}

	if e.IsElsewhere {
		return Elsewhere(e)
	}

	what := "This download"
	place, asked := whereAsked(e)
	p, sample := requested(e)
	if p != nil && p.Image != nil {
		what = "This pull"
	}
	v := Verdict{Outcome: Works, Title: what + " works.", Detail: cmp.Or(e.Caveat, "The gateway answers it without an origin.")}
	unchecked := what + " has a route, but its origin couldn’t be checked."
	switch {
	case e.Fails:
		return Verdict{Outcome: Fails, Title: what + " fails.", Detail: e.Failure, LeadsTo: place}
	case e.Unanswered:
		return Verdict{Outcome: Unsure, Title: unchecked, Detail: "The origin didn’t answer in time."}
	case e.OnlyCounts && namesProgram(e.URL):
		return Verdict{Outcome: Fails, Title: what + " fails.", Detail: "The route has no outgoing URL, so clients get a line of JSON in place of the file."}
	case e.MayWorkOnce:
		return Verdict{Outcome: Unsure, Title: unchecked, Detail: "The link has a query or a code, and may work only once. To check the file, ask for a link without them."}
	case p == nil:
		return v
	}

	ctx, cancel := context.WithTimeout(ctx, judgeTimeout)
	defer cancel()
	findings, err := check(ctx, p, sample)
	if _, v.LeadsTo, _ = strings.Cut(e.Location, "://"); len(findings) > 0 && p.Type != catalog.File {
		v.LeadsTo = findings[0].Origin + "/" + findings[0].Asked
	}
	switch i := slices.IndexFunc(findings, func(f Finding) bool { return !f.Found }); {
	case err != nil:
		return Verdict{Unsure, unchecked, sentence(err.Error(), ""), v.LeadsTo}
	case i < 0 && e.HasRange:
		return Verdict{Unsure, "The project works, but its versions weren’t checked.", "To check one version, name it with ==.", v.LeadsTo}
	case len(findings) == 0:
	case i < 0:
		v.Detail = findings[0].Origin + " has just answered. " + findings[0].Text
	case findings[i].Unsure:
		return Verdict{Unsure, unchecked, findings[i].Text, v.LeadsTo}
	case findings[i].IsMissing && e.MayBePrivate:
		const title = " fails for clients that aren’t signed in to its host."
		return Verdict{Unsure, what + title, findings[i].Origin + ": " + findings[i].Text, v.LeadsTo}
	case i > 0:
		return Verdict{Unsure, what + " fails at a mirror.", findings[i].Origin + ": " + findings[i].Text, v.LeadsTo}
	case !findings[i].IsPassedOn && isServedWithout(e, findings[i]):
		return Verdict{Unsure, what + " works, but its origin doesn’t have it at the moment.", findings[i].Origin + ": " + findings[i].Text, v.LeadsTo}
	default:
		return Verdict{Fails, what + " fails.", findings[i].Origin + ": " + findings[i].Text + asked, v.LeadsTo}
	}
	return v
}

// namesProgram reports whether a URL ends in the name of an archive, a package, a shell script or a build such as rocket-linux-amd64.
func namesProgram(address string) bool {
	address, _, _ = strings.Cut(strings.ToLower(address), "?")
	isBuild := !variables.HasExtension(address) && variables.IsNameOfBuild(path.Base(address))
	return event.IsPackage(address) || variables.IsShellScript(address) || isBuild
}

// isServedWithout reports whether the gateway serves a request without the origin of a finding: from its cache, from a failover, or
// with the previous version of a withdrawn image.
func isServedWithout(e table.Explanation, f Finding) bool {
	return e.Status == http.StatusOK || strings.Contains(e.Location, "://") && origin.HostOf(e.Location) != f.Origin
}

// requested returns a package and a sample that make [Origins.Check] ask for exactly the content of the explained request. The
// package is nil if no origin is involved.
func requested(e table.Explanation) (p *catalog.Package, sample string) {
	u, err := url.Parse(e.URL)
	if err != nil {
		return nil, ""
	}
	name, reference, _ := strings.Cut(strings.TrimPrefix(u.Path, "/v2/"), "/manifests/")
	switch c := e.Collection; {
	case c != nil:
		name, _, _ = strings.Cut(strings.NewReplacer("/blobs/", " ", "/tags/", " ", "/referrers/", " ").Replace(name), " ")
		image := &catalog.Image{Registry: c.Registry, Repository: name, PlainHTTP: c.PlainHTTP, PrivatePulls: c.PrivatePulls}
		return &catalog.Package{Owner: c.Owner, Name: name, Type: catalog.Docker, Image: image}, reference
	case e.Package == nil:
		return nil, ""
	case e.Package.Image != nil:
		return e.Package, reference
	case strings.Contains(e.Location, "://"): // the file, with "latest" replaced, and at the origin that is used now
		route := catalog.Route{ID: "file", IncomingPath: "/file", OutgoingURL: &e.Location}
		return &catalog.Package{Owner: e.Package.Owner, Name: e.Package.Name, Type: catalog.File, Routes: []catalog.Route{route}}, route.IncomingPath
	case e.Package.Index != nil:
		return e.Package, e.Pinned
	}
	return nil, ""
}
