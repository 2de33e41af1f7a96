package compare

import (
	"net/http"
	"slices"
)

// Verdict is the result for one request.
type Verdict string

// The verdicts for requests whose clients get what they got before.
const (
	Same          Verdict = "the same"
	AnotherStatus Verdict = "the same, with another status" // 302 for 301, or 404 for 410
	EscapedPlus   Verdict = "the same, with %2B for + in the target"
	ToOldServer   Verdict = "left to the old server"

	SameFailure      Verdict = "ends in an error on both sides"
	VerifiedRedirect Verdict = "was 200, is a verified redirect"
)

// The verdicts that are differences.
const (
	AnotherTarget  Verdict = "another target"
	AnotherQuery   Verdict = "another query in the target"
	AnotherContent Verdict = "another content"
	AnotherSize    Verdict = "another size than in the log"
	IsPlainFile    Verdict = "was a page, is a plain file" // or was a part of a page
	NoRoute        Verdict = "no route"
	NoFile         Verdict = "the route matches, but the file is missing"
	IsRedirect     Verdict = "was 200, is a redirect"
	IsFallback     Verdict = "was 200, is a redirect to the old server"
	IsContent      Verdict = "was a redirect, is 200"
	IsError        Verdict = "is an error"
	IsServed       Verdict = "was an error, is served"
	TargetFails    Verdict = "the target fails"
	LeadsBack      Verdict = "leaves the domain, and returns to it"

	AnotherDisposition Verdict = "another Content-Disposition"
	AnotherLink        Verdict = "another Link"
)

// The reasons why a request isn't compared.
const (
	NoLocation   Verdict = "no Location was found in the log; log it, name it with --fields, or add --with URL"
	NoContents   Verdict = "both are 200, but the contents are unknown; use --with URL and GET"
	TooLarge     Verdict = "both are 200 and begin alike, but are too large to compare whole"
	NoAnswer     Verdict = "a list has no answers; add --with URL"
	ToHTTPS      Verdict = "the log has only the redirect to HTTPS"
	Outdated     Verdict = "the log has a newer answer"
	Failed       Verdict = "the logged request failed"
	NotSampled   Verdict = "not in the sample; raise --sample"
	Unanswered   Verdict = "the old server gave no answer"
	NotFollowed  Verdict = "the target has a refused address"
	TargetLimits Verdict = "the target limits requests; try again later, with a lower --sample"
	OtherMethod  Verdict = "neither GET nor HEAD"
	NoHost       Verdict = "the line has no domain; add --domain"
	OtherHost    Verdict = "not one of your domains; add it to a package, or use --domain"
)

// Class is what a verdict means for the whole comparison.
type Class string

// The values of [Class].
const (
	ClassSame        Class = "same"
	ClassDifferent   Class = "different"
	ClassNotCompared Class = "not compared"
)

func (v Verdict) class() Class {
	switch v {
	case Same, AnotherStatus, EscapedPlus, ToOldServer, SameFailure, VerifiedRedirect:
		return ClassSame
	case AnotherTarget, AnotherQuery, AnotherContent, AnotherSize, IsPlainFile, NoRoute, NoFile, IsRedirect, IsFallback, IsContent, IsError, IsServed,
		TargetFails, LeadsBack, AnotherDisposition, AnotherLink:
		return ClassDifferent
	default:
		return ClassNotCompared
	}
}

const acceptable = "curl without -L breaks. If your users follow redirects, add --accept-redirects."

// notes explain the verdicts whose names don't say enough.
var notes = map[Verdict]string{
	IsRedirect:  acceptable,
	IsFallback:  acceptable,
	IsPlainFile: "Browsers no longer show it as a page or an image, or use it as CSS or JavaScript. Redirect to it instead.",
	NoFile:      "The origin answers 404 or refuses, or no release has the file. `tallygate explain URL` shows where the route leads.",
	EscapedPlus: "Servers decode both to the same file. Only a script that reads the target sees the change.",
	LeadsBack:   "After the move, that request reaches the gateway itself. Use an origin that doesn't redirect to the domain.",

	AnotherDisposition: "Browsers and curl -OJ save it under another name, or show it. Redirect to a host that sends this header.",
	AnotherLink:        "Programs that read this header, such as Nix, lose it.",
}

// noteOf returns the note of a verdict, or "".
func (c *Comparison) noteOf(v Verdict) string {
	hasTarget := slices.Contains([]Verdict{AnotherTarget, AnotherQuery, IsRedirect, IsServed, ToOldServer, IsFallback}, v)
	if hasTarget && c.opts.Old == nil {
		return "Targets on other hosts weren't requested, and may not exist. Add --with URL to follow them."
	}
	return notes[v]
}

// judge compares the old server's answer with ours.
func judge(was, is Answer) Verdict {
	redirects := is.isRedirect() || len(is.Via) > 0

	switch {
	case is.LeadsBack:
		return LeadsBack
	case was.isError() && !is.isError():
		return IsServed
	case was.isError() && is.Status < http.StatusInternalServerError:
		return judgeStatus(was, is)
	case is.isError():
		return judgeError(is)
	case was.isContent():
		return judgeContent(was, is)
	case was.Location == "" && redirects:
		return NoLocation
	case is.isContent():
		return IsContent
	}

	old, ours := targetOf(was.Location), targetOf(is.Location)
	switch {
	case !isSameFile(old.file, ours.file):
		return AnotherTarget
	case old.query != ours.query:
		return AnotherQuery
	case old.file != ours.file:
		return EscapedPlus
	}
	return judgeStatus(was, is)
}

// judgeError returns the verdict when the gateway answers with an error for a URL that should work.
func judgeError(is Answer) Verdict {
	switch {
	case is.LacksFile:
		return NoFile
	case is.Status == http.StatusNotFound:
		return NoRoute
	}
	return IsError
}

// judgeContent returns the verdict when the old server sent content, and the gateway's answer isn't an error.
func judgeContent(was, is Answer) Verdict {
	// A new redirect within the domain counts too, because it also breaks clients that don't follow redirects.
	gainsRedirect := is.isRedirect() || len(is.Via) > 0 && len(was.Via) == 0

	hasBodies := was.SHA256 != "" && is.SHA256 != ""

	switch {
	case gainsRedirect:
		return IsRedirect
	case contentsDiffer(was, is), !hasBodies && is.FrontPage:
		return AnotherContent
	case breaksInBrowsers(was, is):
		return IsPlainFile
	case !hasBodies:
		return NoContents
	case is.Partial:
		return TooLarge
	}
	return Same
}

// contentsDiffer reports whether the checksums or the sizes of two bodies are known to differ.
func contentsDiffer(was, is Answer) bool {
	bodiesDiffer := was.SHA256 != "" && is.SHA256 != "" && (was.SHA256 != is.SHA256 || was.Partial != is.Partial)
	sizesDiffer := was.Size > 0 && is.Size > 0 && was.Size != is.Size
	return bodiesDiffer || sizesDiffer
}

func judgeStatus(was, is Answer) Verdict {
	if was.Status != is.Status {
		return AnotherStatus
	}
	return Same
}

// isFailure reports whether a status describes a failed attempt, such as 429 or 502, rather than the URL itself.
func isFailure(status int) bool {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound, http.StatusGone, http.StatusUnavailableForLegalReasons:
		return false
	}
	return status < http.StatusOK || status >= http.StatusBadRequest
}
