package routing

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/install"
)

// Shared header values; nothing changes them.
var (
	noStore   = []string{"no-store"}
	noSniff   = []string{"nosniff"}
	plainText = []string{"text/plain; charset=utf-8"}
)

// writeHeader sends the header, and stores the status.
func (rq *clientRequest) writeHeader(status int) {
	rq.status = status
	rq.w.WriteHeader(status)
}

// sendMessage responds with a line of plain text. If the client requested a script, an error is sent in the form of a script,
// because curl without -f passes the body to the shell. message must not contain a client's input.
func (rq *clientRequest) sendMessage(status int, message string) {
	rq.steps.noteMessage(message)

	shell, isScript := shellOf(rq.path)
	if isScript && status >= http.StatusBadRequest {
		message = strings.TrimSpace(string(install.Failure(shell, message)))
	}
	rq.sendText(status, message+"\n")
}

// sendText responds with plain text. Unlike sendMessage, it doesn't change the text.
func (rq *clientRequest) sendText(status int, text string) {
	rq.w.Header()["Cache-Control"] = noStore
	rq.send(status, plainText, text)
}

// send responds with a body.
func (rq *clientRequest) send(status int, contentType []string, text string) {
	h := rq.w.Header()
	h["Content-Type"] = contentType
	h["X-Content-Type-Options"] = noSniff
	h["Content-Length"] = []string{strconv.Itoa(len(text))}
	rq.writeHeader(status)

	if rq.r.Method != http.MethodHead {
		_, _ = rq.w.Write([]byte(text)) // fails only if the client has disconnected
	}
}

// notAllowed rejects a method, and lists those that the resource supports.
func (rq *clientRequest) notAllowed(allow string) {
	rq.w.Header()["Allow"] = []string{allow}
	rq.sendMessage(http.StatusMethodNotAllowed, "This address takes "+allow+" only.")
}

// retryAfter is how long clients should wait if events can't be stored, in seconds.
var retryAfter = []string{"5"}

// tooManyEvents responds to a client that exceeds the limit for events.
func (rq *clientRequest) tooManyEvents() {
	rq.w.Header()["Retry-After"] = []string{"1"}
	rq.sendMessage(http.StatusTooManyRequests, "Too many events from this IP address, so these were not stored. "+
		"Send fewer events per second, or use a token.")
}

// unavailable asks the client to retry.
func (rq *clientRequest) unavailable(message string) {
	rq.w.Header()["Retry-After"] = retryAfter
	rq.sendMessage(http.StatusServiceUnavailable, message)
}

// sendReceipt sends the response to collected events.
func (rq *clientRequest) sendReceipt(status int, events []*event.Event, fault *collect.Fault) {
	rq.status = status
	collect.Respond(rq.w, status, events, fault)
}
