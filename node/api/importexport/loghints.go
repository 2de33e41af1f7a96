package importexport

import (
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/event"
)

// logHints looks for signs that the figures from access logs may be wrong, where only the owner of the logs can tell for sure.
type logHints struct {
	choseRedirects bool
	appends        bool // the lines continue an import, so its requests may be elsewhere

	hasRequest   bool
	hasOtherLine bool // a line is valid, but has no request

	// Numbers of events.
	events, withAgent, withAddress, forwarded, byCDN, hiddenByCloudflare int

	// The packages with counted downloads, by whether the server sent the file itself or redirected the client.
	sent, redirected  map[string]bool
	sentAndRedirected bool

	newFile      bool
	start, end   time.Time // of the current file's first request, and of the latest one
	filesOverlap bool

	wasLate   bool // the last request was long before end
	jumpsBack bool

	unreadable int    // lines
	suggestion string // how to read them
}

// maxDisorder limits how far the times in two consecutive files may overlap because of a normal log rotation.
const maxDisorder = 10 * time.Minute

func (h *logHints) beginFile() { h.newFile = true }

// add notes a request, and its event, which may be nil.
func (h *logHints) add(r *accesslog.Request, e *event.Event) {
	h.hasRequest = true
	h.addTime(r)
	if e != nil {
		h.addEvent(r, e)
	}
}

// addTime detects overlapping files and jumps back in time. At such places, [accesslog.IDs] may mistake separate requests with
// identical lines for duplicates.
func (h *logHints) addTime(r *accesslog.Request) {
	// Separate requests can produce identical lines, unless the lines contain a CDN's request ID or times with microseconds.
	mayBeEqual := r.ID == "" && r.Time.Nanosecond()%int(time.Millisecond) == 0

	if h.newFile {
		beginsEarlier := h.end.Sub(r.Time) > maxDisorder || r.Time.Sub(h.start) < h.end.Sub(r.Time) || r.Time.Equal(h.start)
		h.filesOverlap = h.filesOverlap || beginsEarlier && mayBeEqual
		h.newFile, h.start = false, r.Time
	}

	// A single late line is just a slow download, because Apache logs the time at which a request began. Partial responses are
	// skipped, because a slow download can produce many late ones.
	if r.Status != http.StatusPartialContent {
		isLate := mayBeEqual && h.end.Sub(r.Time) > accesslog.RankWindow
		h.jumpsBack = h.jumpsBack || isLate && h.wasLate
		h.wasLate = isLate
	}

	if r.Time.After(h.end) {
		h.end = r.Time
	}
}

// maxExamined is how many unreadable lines are passed to [accesslog.Suggest] to guess the log's format.
const maxExamined = 100

// addUnreadable notes a line that the parser has rejected.
func (h *logHints) addUnreadable(line string) {
	h.unreadable++
	if h.suggestion != "" || h.unreadable > maxExamined {
		return
	}

	server, logFormat := accesslog.Suggest(line)
	if server != "" {
		h.suggestion = "this looks like an access log of " + server + "; read it with --log-format '" + logFormat + "'"
	}
}

func (h *logHints) addEvent(r *accesslog.Request, e *event.Event) {
	h.events++
	if r.UserAgent() != "" {
		h.withAgent++
	}
	if r.UserAgent() == "Amazon CloudFront" {
		h.byCDN++
	}
	if clientaddress.IsPublic(r.Addr) {
		h.withAddress++
	}
	if r.Forwarded {
		h.forwarded++
	}
	if r.HiddenByCloudflare {
		h.hiddenByCloudflare++
	}

	if e.Type != event.BinaryDownload || e.Uncounted != "" {
		return
	}
	if h.sent == nil {
		h.sent, h.redirected = map[string]bool{}, map[string]bool{}
	}
	if r.IsRedirect() {
		h.redirected[e.PackageID] = true
	} else {
		h.sent[e.PackageID] = true
	}
	h.sentAndRedirected = h.sentAndRedirected || h.sent[e.PackageID] && h.redirected[e.PackageID]
}

func (h *logHints) warnings() (list []imports.Log) {
	warnIf := func(condition bool, message string) {
		if condition {
			list = append(list, imports.Log{Type: imports.Ignored, Class: imports.Warning, Message: message})
		}
	}

	warnIf(h.suggestion != "", h.suggestion)

	lacksRequests := h.hasOtherLine && !h.hasRequest && !h.appends
	warnIf(lacksRequests && h.suggestion == "", "no line is a request; check that this is the access log, "+
		"and name the field that has the path with --fields path=NAME, or describe the lines with --log-format")
	if h.events == 0 {
		return list
	}

	warnIf(h.withAgent == 0, "no line has a User-Agent, so crawlers count, and clients are unknown; if the log has one, name it with --fields or --log-format")
	warnIf(h.withAddress == 0, "no line has a public address, so countries and companies are unknown; "+
		"if the log has the client's, name it with --fields or --log-format")
	warnIf(h.forwarded > h.events/2, "most lines came through a CDN or proxy, whose address is taken for the client's; "+
		"if it is yours, undo the import, and use --fields address=x_forwarded_for, or write $remote_addr only for the client's field in --log-format")
	warnIf(h.hiddenByCloudflare > 0, "some lines have Cloudflare's address and not the client's, so their sources, countries and companies are wrong; "+
		"log the header CF-Connecting-IP or X-Forwarded-For, or, if the log has it, name it with --log-format or --fields")
	warnIf(h.byCDN > 0, "some requests are CloudFront's own, each for many downloads; import CloudFront's log instead")
	warnIf(h.sentAndRedirected && !h.choseRedirects, "both redirects and files that the server has sent count; "+
		"if the redirects led to these files, each download counts twice: undo the import, and use --redirects none")
	warnIf(h.filesOverlap, "the files overlap in time, so equal lines in them count once; if they are from several servers, import each with its own --server")
	warnIf(h.jumpsBack && !h.filesOverlap, "the log jumps back in time, so equal lines before and after the jump count once; "+
		"if it is from several servers, undo the import, and import the log of each with its own --server")
	return list
}
