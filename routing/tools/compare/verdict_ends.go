package compare

import (
	"cmp"
	"mime"
	"path"
	"strings"
)

// sampled is what both sides have answered to a request of the sample.
type sampled struct {
	was           Answer
	wasEnd, isEnd End
	sameTarget    bool  // both redirect to one URL, so their ends are the same
	err           error // error from the old server; if set, the other fields are zero
}

// judgeSampled refines the verdict about the two answers by where they end.
func (c *Comparison) judgeSampled(e *entry, s sampled) Verdict {
	first := c.judgeEntry(e, s.was)
	gainsRedirect := first == IsRedirect || first == IsFallback
	isAccepted := first.class() == ClassSame || gainsRedirect && c.opts.AcceptRedirects

	switch {
	case s.isEnd.LeadsBack:
		return LeadsBack
	case s.isEnd.refused && isAccepted:
		return NotFollowed
	case s.isEnd.isUnknown() && isAccepted:
		return TargetLimits
	case s.isEnd.fails() && e.ours.Answer.isRedirect():
		return judgeFailedTarget(first, s)
	case !s.isEnd.isContent() || !s.wasEnd.isContent():
		return first
	}

	isEqualSoFar := isAccepted || gainsRedirect || first == NoContents || first == TooLarge
	becomesPage := s.isEnd.Size == 0 && useInBrowsers(s.isEnd.Type) == "page" && useInBrowsers(s.wasEnd.Type) != "page" // such as a sign-in page
	switch {
	case !isEqualSoFar:
		return first
	case contentsDiffer(s.wasEnd.Answer, s.isEnd.Answer), becomesPage:
		return AnotherContent
	case losesDisposition(e.URL, s.was, s.isEnd.Answer):
		return AnotherDisposition
	case s.was.Link != "" && s.was.Link != cmp.Or(e.ours.Answer.Link, s.isEnd.Link):
		return AnotherLink
	case gainsRedirect && breaksInBrowsers(s.was, s.isEnd.Answer):
		return IsPlainFile
	case gainsRedirect && isAccepted:
		return VerifiedRedirect
	}
	return first
}

// judgeFailedTarget judges a redirect of the gateway that ends in an error, or without an answer.
func judgeFailedTarget(first Verdict, s sampled) Verdict {
	bothLackIt := !isFailure(s.isEnd.Status) && s.wasEnd.fails()
	switch {
	case !s.sameTarget && !bothLackIt:
		return TargetFails
	case first == IsServed, first == Same, first == AnotherStatus:
		return SameFailure
	}
	return first
}

// losesDisposition reports whether a file that the old server has sent with Content-Disposition gets another name, or is shown
// instead of saved. Without a name in the header, curl -OJ takes the name from the requested URL.
func losesDisposition(requested string, was, is Answer) bool {
	if was.Disposition == "" || was.Disposition == is.Disposition || !was.isContent() {
		return false
	}

	wasKind, wasParameters, err := mime.ParseMediaType(was.Disposition)
	isKind, isParameters, _ := mime.ParseMediaType(is.Disposition)
	fromURL := path.Base(parseURL(requested).Path)

	isRenamed := cmp.Or(wasParameters["filename"], fromURL) != cmp.Or(isParameters["filename"], fromURL)
	isShown := wasKind == "attachment" && isKind != wasKind && strings.HasPrefix(is.Type, "text/")
	return err != nil || isRenamed || isShown
}
