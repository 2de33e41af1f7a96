package compare

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/routing/clientaddress"
)

// compareWithLog judges entries by their logged answers.
func (c *Comparison) compareWithLog(ctx context.Context, entries []*entry) error {
	log := newestAnswers(entries)

	var open, targets []*entry // entries whose redirects end at a URL that the log lacks, and entries for these URLs
	for _, e := range entries {
		if reason := log.whyUnusable(e); reason != "" {
			c.count(e, reason, e.loggedAnswer())
			continue
		}

		// The logged redirect's target doesn't matter if the gateway sends the request on to the old server.
		if e.loggedAnswer().isRedirect() && fallsBack(e, c.secondName) {
			c.count(e, ToOldServer, e.loggedAnswer())
			continue
		}

		was, body, err := log.follow(e)
		if err == nil {
			verdict := c.judgeLogged(e, was, body)
			was.Size = body.size // set only after judging, because a logged size isn't exact
			c.count(e, verdict, &was)
			continue
		}

		target := &entry{line: e.line}
		target.URL = withoutPort(parseURL(was.Via[len(was.Via)-1]))
		open, targets = append(open, e), append(targets, target)
	}

	if err := c.preview(ctx, targets); err != nil {
		return err
	}
	for i, e := range open {
		c.count(e, judgeByTarget(targets[i].ours.Answer, e.ours.Answer), e.loggedAnswer())
	}
	return nil
}

// judgeLogged compares the logged answer at the end of an entry's redirects with ours.
func (c *Comparison) judgeLogged(e *entry, was Answer, body loggedBody) Verdict {
	verdict := c.judgeEntry(e, was)
	if verdict == NoContents && body.rulesOut(e.ours.Answer.Size, e.UserAgent) {
		return AnotherSize
	}
	return verdict
}

// judgeByTarget judges a redirect within the domain whose end isn't in the log. The verdict is "same" if the gateway answers the
// request as it answers that redirect's target.
func judgeByTarget(ofTarget, is Answer) Verdict {
	endsAlike := ofTarget.SHA256 == is.SHA256 && targetOf(ofTarget.Location) == targetOf(is.Location) && !ofTarget.isError()

	switch {
	case is.isError():
		return judgeError(is)
	case !endsAlike:
		return AnotherTarget
	case is.isContent():
		return NoContents
	}
	return Same
}

// loggedAnswer returns the answer in an entry's lines, or nil if they are from a list.
func (e *entry) loggedAnswer() *Answer {
	if !e.logged {
		return nil
	}
	return &Answer{Status: e.status, Location: e.location, Type: e.body.mediaType}
}

// lacksLocation reports whether the logged answer is a redirect to an unknown target.
func (e *entry) lacksLocation() bool {
	return e.logged && e.loggedAnswer().isRedirect() && e.location == ""
}

// leadsToItself reports whether the logged answer changes only the scheme or the port.
func (e *entry) leadsToItself() bool {
	from, to := parseURL(e.URL), parseURL(e.location)
	if e.location == "" || !hasName(to, from.Host) || e.endsWhereOursDoes(to) {
		return false
	}
	return targetOf(withoutPort(to)) == targetOf(e.URL)
}

// endsWhereOursDoes reports whether the gateway sends the client to a URL. If such a URL uses the domain's name, it belongs to
// another server on another port.
func (e *entry) endsWhereOursDoes(u *url.URL) bool {
	return targetOf(u.String()) == targetOf(e.ours.Answer.Location)
}

// withoutPort normalizes a URL to the form used for logged requests: with HTTPS, and without a port.
func withoutPort(u *url.URL) string {
	return "https://" + clientaddress.Host(u.Host) + u.RequestURI()
}

// loggedAnswers maps each request to its newest answer, judged by when each answer first appears in the log.
type loggedAnswers map[Request]*entry

func newestAnswers(entries []*entry) loggedAnswers {
	log := loggedAnswers{}
	for _, e := range entries {
		hasAnswer := e.logged && !isFailure(e.status) && !e.leadsToItself()
		if !hasAnswer || e.lacksLocation() { // a redirect without a logged Location may only lead to HTTPS
			continue
		}

		if known := log[e.Request]; known == nil || e.first.After(known.first) {
			log[e.Request] = e
		}
	}
	return log
}

// whyUnusable returns the reason why an entry has no logged answer to compare, or "" if it has one.
func (log loggedAnswers) whyUnusable(e *entry) Verdict {
	// Answers that alternate, as with mirrors, are all compared.
	newest := log[e.Request]
	isReplaced := newest != nil && newest.first.After(e.last)

	switch {
	case !e.logged && e.ours.Answer.Status == http.StatusNotFound:
		return judgeError(e.ours.Answer)
	case !e.logged:
		return NoAnswer
	case isFailure(e.status):
		return Failed
	case e.leadsToItself():
		return ToHTTPS
	case isReplaced:
		return Outdated
	case e.lacksLocation() && log.seemsToStayInDomain(e):
		return NoLocation
	}
	return ""
}

// seemsToStayInDomain reports whether the log suggests that a redirect without a Location only leads to HTTPS or adds a
// last slash. Its status then proves no difference, because the same client went on to get another answer.
func (log loggedAnswers) seemsToStayInDomain(e *entry) bool {
	wasFollowedBy := func(r Request) bool { return log[r] != nil && !log[r].last.Before(e.first) }

	folder := e.Request
	path, query, hasQuery := strings.Cut(e.URL, "?")
	folder.URL = path + "/"
	if hasQuery {
		folder.URL += "?" + query
	}

	// An added slash explains the redirect only if the gateway serves content. An error from the gateway is a difference, wherever
	// the logged redirect led.
	addsSlash := wasFollowedBy(folder) && e.ours.Answer.isContent()
	return wasFollowedBy(e.Request) || addsSlash
}

var errNotLogged = errors.New("the log lacks the request")

// follow follows an entry's redirects within the domain through the log. It returns the final logged answer and that answer's body,
// or [errNotLogged].
func (log loggedAnswers) follow(e *entry) (Answer, loggedBody, error) {
	start := parseURL(e.URL)

	// Ignore the port: nginx adds its listening port to a relative target, and the log doesn't record that port.
	within := func(u *url.URL) bool { return hasName(u, start.Host) && !e.endsWhereOursDoes(u) }

	var body loggedBody
	was, err := Follow(start, within, func(at *url.URL) (Answer, error) {
		next := e
		if at != start {
			next = log[Request{Method: e.Method, URL: withoutPort(at), UserAgent: e.UserAgent}]
		}
		if next == nil {
			return Answer{}, errNotLogged
		}

		body = next.body
		return *next.loggedAnswer(), nil
	})
	return was, body, err
}
