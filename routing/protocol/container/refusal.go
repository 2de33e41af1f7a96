package container

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/routing/origin"
)

// The error codes of the distribution specification, and two of its reference
// implementation (UNKNOWN, UNAVAILABLE) that clients know as well.
const (
	codeBlobUnknown     = "BLOB_UNKNOWN"
	codeDigestInvalid   = "DIGEST_INVALID"
	codeManifestUnknown = "MANIFEST_UNKNOWN"
	codeNameInvalid     = "NAME_INVALID"
	codeNameUnknown     = "NAME_UNKNOWN"
	codeUnauthorized    = "UNAUTHORIZED"
	codeDenied          = "DENIED"
	codeUnsupported     = "UNSUPPORTED"
	codeTooMany         = "TOOMANYREQUESTS"
	codeRangeInvalid    = "RANGE_INVALID"
	codeUnknown         = "UNKNOWN"
	codeUnavailable     = "UNAVAILABLE"
)

// refusal is an error response.
type refusal struct {
	status  int
	code    string
	message string // for the client
	header  http.Header
	cause   error // for the log; may be nil

	isOverQuota bool // the registry's 403 is for a limit or quota, and says nothing about access
}

func refuse(status int, code, message string) *refusal {
	return &refusal{status: status, code: code, message: message}
}

func (e *refusal) Error() string {
	if e.cause != nil {
		return fmt.Sprintf("%d %s: %v", e.status, e.code, e.cause)
	}
	return fmt.Sprintf("%d %s: %s", e.status, e.code, e.message)
}

func (e *refusal) Unwrap() error { return e.cause }

// because sets the cause, which is only logged.
func (e *refusal) because(err error) *refusal {
	e.cause = err
	return e
}

// set sets a header field of the response.
func (e *refusal) set(name, value string) {
	if e.header == nil {
		e.header = make(http.Header)
	}
	e.header.Set(name, value)
}

// retryAfter forwards a registry's Retry-After header.
func (e *refusal) retryAfter(resp *http.Response) {
	after := resp.Header.Get("Retry-After")
	if after != "" && len(after) <= 64 {
		e.set("Retry-After", after)
	}
}

// unreachable returns the response for a registry that didn't respond.
func unreachable(err error) *refusal {
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(err, &certificate):
		return refuse(http.StatusBadGateway, codeUnavailable, "the registry of this image has an invalid certificate").because(err)
	case errors.Is(err, context.Canceled):
		// The client has disconnected, so the response doesn't matter.
		return refuse(499, codeUnknown, "the request was canceled").because(err)
	case errors.Is(err, origin.ErrTimeout), errors.Is(err, context.DeadlineExceeded):
		return refuse(http.StatusGatewayTimeout, codeUnavailable, "the registry of this image did not respond in time").because(err)
	case errors.Is(err, origin.ErrPrivateAddress):
		return refuse(http.StatusBadGateway, codeUnavailable, "the registry of this image has a private IP address, which the gateway doesn't allow").because(err)
	}
	return refuse(http.StatusBadGateway, codeUnavailable, "cannot reach the registry of this image").because(err)
}

// badAnswer returns the response for an invalid response of a registry.
func badAnswer(format string, args ...any) *refusal {
	err := fmt.Errorf(format, args...)
	return refuse(http.StatusBadGateway, codeUnavailable, "the registry of this image sent an invalid response: "+err.Error()).because(err)
}

// errorBody is the JSON of a registry's errors.
type errorBody struct {
	Errors []errorEntry `json:"errors"`
}

type errorEntry struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

// write sends the response, in the error format of registries.
func (e *refusal) write(w http.ResponseWriter, r *http.Request) {
	body, err := json.Marshal(errorBody{[]errorEntry{{e.code, e.message}}})
	if err != nil {
		body = []byte(`{"errors":[{"code":"UNKNOWN","message":""}]}`) // two strings always encode
	}

	header := w.Header()
	maps.Copy(header, e.header)
	header.Set("Content-Type", "application/json; charset=utf-8")
	header.Set("Content-Length", strconv.Itoa(len(body)))

	w.WriteHeader(e.status)
	if r.Method != http.MethodHead {
		_, _ = w.Write(body)
	}
}

// Limits for the parts of a registry's error response that are used.
const (
	maxErrorBody    = 64 << 10 // bytes read
	maxErrorMessage = 512      // bytes passed on
)

// refusalFor returns the response to an error.
func refusalFor(err error) *refusal {
	// These errors have their own response, even if they wrap a refusal.
	aboutAccess := errors.Is(err, errUnchecked) || errors.Is(err, errNotPublic) || errors.Is(err, errStored)

	var e *refusal
	switch {
	case !aboutAccess && errors.As(err, &e):
		return e
	case errors.Is(err, errNotPublic):
		return refuse(http.StatusUnauthorized, codeUnauthorized, "this image is not public").because(err)
	case errors.Is(err, errStored):
		return refuse(http.StatusForbidden, codeDenied, "the registry of this image rejected the gateway's stored credentials; the image's owner must update them").because(err)
	case errors.Is(err, errCredentials):
		return refuse(http.StatusUnauthorized, codeUnauthorized, "the registry of this image rejected the credentials").because(err)
	case errors.Is(err, errUnchecked):
		return refuse(http.StatusUnauthorized, codeUnauthorized, "cannot check the credentials because the registry of this image is unavailable; try again later").because(err)
	}
	return unreachable(err)
}

// refusalOf returns the response for an error response of a registry. It forwards the code and the
// message if they are valid, but not the details: they contain the repository's name at the
// registry, which can be different here.
func refusalOf(resp *http.Response, t target, ep endpoint) *refusal {
	status, code, message := resp.StatusCode, codeUnknown, "the registry of this image rejected the request"
	switch {
	case status == http.StatusUnauthorized:
		code, message = codeUnauthorized, "this image is not public"
	case status == http.StatusForbidden:
		code, message = codeDenied, "access to this image is denied"
	case status == http.StatusNotFound, status == http.StatusGone:
		status = http.StatusNotFound
		switch t.kind {
		case blob:
			code, message = codeBlobUnknown, "blob unknown to registry"
		case tags:
			code, message = codeNameUnknown, "repository name not known to registry"
		default:
			code, message = codeManifestUnknown, "manifest unknown"
		}
	case status == http.StatusMethodNotAllowed:
		code, message = codeUnsupported, "the operation is unsupported"
	case status == http.StatusRequestedRangeNotSatisfiable:
		code, message = codeRangeInvalid, "the requested range is not available"
	case status == http.StatusTooManyRequests:
		code, message = codeTooMany, "too many requests to the registry of this image"
	case status == http.StatusServiceUnavailable, status == http.StatusGatewayTimeout:
		code, message = codeUnavailable, "the registry of this image is unavailable"
	case status == http.StatusLoopDetected: // reported by another gateway, which is not down
		code, message = codeUnavailable, "the registry of this image redirects back to this gateway"
	case status < 400, status >= 500, status == http.StatusRequestTimeout:
		code, message = codeUnavailable, fmt.Sprintf("the registry of this image returned status %d", status)
		status = http.StatusBadGateway
	}

	isOverQuota := status == http.StatusForbidden && origin.AnswerOf(resp).Limited
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBody))
	var parsed errorBody
	if json.Unmarshal(body, &parsed) == nil && len(parsed.Errors) > 0 && status < 500 {
		first := parsed.Errors[0]
		if isKnownCode(first.Code) {
			code = first.Code
		}
		text := first.Message
		if text != "" && len(text) <= maxErrorMessage && utf8.ValidString(text) {
			message = strings.ReplaceAll(text, ep.repository, t.name)
		}
	}

	e := refuse(status, code, message).because(fmt.Errorf("%s answered %d", ep.host, resp.StatusCode))
	e.isOverQuota = isOverQuota
	e.retryAfter(resp)
	contentRange := resp.Header.Get("Content-Range")
	if contentRange != "" && status == http.StatusRequestedRangeNotSatisfiable {
		e.set("Content-Range", contentRange)
	}
	return e
}

func isKnownCode(code string) bool {
	switch code {
	case codeBlobUnknown, codeDigestInvalid, codeManifestUnknown, codeNameInvalid, codeNameUnknown, codeUnauthorized,
		codeDenied, codeUnsupported, codeTooMany, codeRangeInvalid, codeUnknown, codeUnavailable,
		"MANIFEST_INVALID", "MANIFEST_BLOB_UNKNOWN", "TAG_INVALID", "PAGINATION_NUMBER_INVALID":
		return true
	}
	return false
}
