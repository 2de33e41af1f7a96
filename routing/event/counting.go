package event

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// The reasons why reports exclude a recorded request. They are also listed in docs/reference/what-counts.md.
const (
	Head      = "head"      // a HEAD request, which only asks whether the file exists
	Method    = "method"    // a method that downloads nothing, such as OPTIONS or POST
	Blob      = "blob"      // a layer of an image; the image's manifest counts instead
	Index     = "index"     // a list of versions or files
	Companion = "companion" // a signature, checksum, attestation or bill of materials
	Range     = "range"     // continues a download
	Prefetch  = "prefetch"  // a browser fetched it before anyone clicked
	Bot       = "bot"       // a crawler, scanner or link preview

	Failed      = "failed"       // the origin is down or denies access, so nothing was downloaded
	Missing     = "missing"      // redirected to a file for which the origin answers 404 or 410, or an installer found no file
	Withdrawn   = "withdrawn"    // refused, because the version is withdrawn
	Conditional = "conditional"  // asked whether the client's copy is current, and got 304, or a redirect that may end in 304
	Route       = "route"        // the catalog excludes the route from counts
	Check       = "check"        // a [FileCheck]
	Update      = "update-check" // an [UpdateCheck], which counts as an active installation
	Visit       = "visit"        // a browser opened a page, the address of an [UpdateCheck], or the install script at a domain's root
	Inspection  = "inspection"   // a signature verifier or an update watcher read a manifest

	// SamePull is set by the store if an earlier request of the same pull counts.
	SamePull = "same-pull"
	// Excluded is shown in place of any other reason for an event with an [Event.Exclusion].
	Excluded = "excluded"
)

// The values of [Event.Sender].
const (
	Person     = "person"
	Automation = "automation" // CI, mirrors, scanners, scheduled jobs
)

// SetCountable decides whether an event counts, taken alone. The gateway may still find that it repeats an earlier one
// (routing/repeat.go), and an imported export keeps its own decision.
//
// It sets Countable and Uncounted, and reads neither. The event's type, path, reference, status and client must be set. r is the
// event's request, or nil to judge the event without one. counts is the route's setting in the catalog; if it is nil, the
// requested content decides.
//
// earlierReason is a reason not to count that the caller has already found, or "":
//
//   - [Failed] or [Withdrawn] if the request was refused. These take precedence over all other reasons.
//   - For a download, a reason that the requested path doesn't show: [Route] if another route will count the download, or
//     [Index], [Companion] or [Visit] because of the file that was served.
//   - For a manifest, [Companion] if the manifest is known to be attached to an image.
//
// The last two kinds apply only if counts is nil.
func (e *Event) SetCountable(r *http.Request, counts *bool, earlierReason string) {
	// Microsoft Office fetches a link itself before opening it in the browser, so treat that download as a bot's. This doesn't
	// apply to pixels: when Office requests an image, someone is viewing it.
	if e.Type == BinaryDownload && (strings.HasPrefix(e.UserAgent, "Microsoft Office") || strings.Contains(e.UserAgent, "ms-office")) {
		e.Bot = true
	}
	e.Uncounted = e.uncountedReason(r, counts, earlierReason)
	// A bot's event stays countable, so that its repeats are folded too: reports can include bots.
	e.Countable = e.Uncounted == "" || e.Uncounted == Bot
}

// uncountedReason returns the first reason not to count that applies to the event, or "".
func (e *Event) uncountedReason(r *http.Request, counts *bool, earlierReason string) string {
	if earlierReason == Failed || earlierReason == Withdrawn {
		return earlierReason
	}

	switch e.Type {
	case FileCheck:
		return Check
	case BlobFetch:
		return Blob
	case IndexFetch:
		return Index
	}

	if reason := e.requestReason(r); reason != "" {
		return reason
	}
	if e.Type == UpdateCheck {
		return Update
	}

	// The route's setting overrides the content, in both directions.
	if counts != nil && !*counts {
		return Route
	}
	if counts == nil {
		if reason := e.contentReason(earlierReason); reason != "" {
			return reason
		}
	}

	if e.Bot {
		return Bot
	}
	return ""
}

// requestReason returns why the method or the headers of r keep the event from counting, or "". r may be nil.
func (e *Event) requestReason(r *http.Request) string {
	if r == nil {
		return ""
	}

	requiresGet := e.Type != Custom && e.Type != PackageInstall
	isFileOrManifest := e.Type == BinaryDownload || e.Type == ManifestFetch
	sentWholeContent := e.Status == http.StatusOK

	switch {
	case r.Method == http.MethodHead:
		return Head
	case requiresGet && r.Method != http.MethodGet:
		return Method
	case prefetches(r.Header):
		return Prefetch
	case e.Type == BinaryDownload && continuesDownload(r.Header):
		return Range
	case isFileOrManifest && !sentWholeContent && isConditional(r.Header):
		return Conditional
	case e.Type == UpdateCheck && r.Header.Get("Sec-Fetch-Mode") == "navigate":
		return Visit
	}
	return ""
}

// contentReason returns why the requested file or manifest doesn't count for the event's client, or "".
func (e *Event) contentReason(earlierReason string) string {
	switch e.Type {
	case BinaryDownload:
		return cmp.Or(FileReason(e.Path, e.program()), earlierReason)

	case ManifestFetch:
		if earlierReason == Companion || imageReason(e.Reference) == Companion {
			return Companion
		}
		if inspects(e.Client) {
			return Inspection
		}
	}
	return ""
}

// isConditional reports whether a request asks for the content only if the client's copy is outdated.
func isConditional(h http.Header) bool {
	return h.Get("If-None-Match") != "" || h.Get("If-Modified-Since") != ""
}

// program returns the name of the client. For an application that updates itself through Sparkle, it returns "Sparkle".
func (e *Event) program() string {
	if strings.Contains(e.UserAgent, "Sparkle/") {
		return "Sparkle"
	}
	return e.Client
}

// prefetches reports whether a browser sent the request before a click.
func prefetches(h http.Header) bool {
	for _, name := range []string{"Sec-Purpose", "Purpose", "X-Moz", "X-Purpose"} {
		for _, v := range h[name] {
			if v = strings.ToLower(v); strings.Contains(v, "prefetch") || strings.Contains(v, "prerender") || v == "preview" {
				return true
			}
		}
	}
	return false
}

// ProbeBytes is the largest range with which clients read a file's size, type or metadata without downloading it. pip reads 10
// KiB of a wheel at a time, and uv 16 KiB. Both download the wheel again afterwards, even if it fitted into one range.
const ProbeBytes = 16 << 10

// continuesDownload reports whether a request is for a range that doesn't start a download: the rest
// of an interrupted one, a part that a download manager fetches in parallel, or metadata.
func continuesDownload(h http.Header) bool {
	if len(h["Range"]) == 0 {
		return false
	}
	unit, ranges, _ := strings.Cut(h["Range"][0], "=")
	if !strings.EqualFold(strings.TrimSpace(unit), "bytes") {
		return false
	}
	first, last, _ := strings.Cut(ranges, "-")
	if from, err := strconv.ParseUint(strings.TrimSpace(first), 10, 64); err != nil || from > 0 {
		return true
	}
	last, _, _ = strings.Cut(last, ",") // several ranges at once
	to, err := strconv.ParseUint(strings.TrimSpace(last), 10, 64)
	return err == nil && to < ProbeBytes
}

// inspectors are lower-case substrings of client names. They identify programs that read an image's manifest only to verify its
// signature or to see whether the image has changed.
var inspectors = []string{
	"verif", "polic", "admission", "cosign", "sigstore", "notation", "kyverno", "ratify", "connaisseur",
	"watch", "image-update", "imageupdate", "reflector", "checker", "updatecli", "renovate", "dependabot", "diun",
}

// inspects reports whether a client looks at images without pulling them.
func inspects(client string) bool {
	client = strings.ToLower(client)
	return slices.ContainsFunc(inspectors, func(word string) bool { return strings.Contains(client, word) })
}

// imageReason returns [Companion] for tags of an image's signatures, attestations and bills of
// materials: sha256-HEX with .sig, .att, .sbom or no suffix. For other tags, it returns "".
func imageReason(reference string) string {
	hex, ok := strings.CutPrefix(reference, "sha256-")
	if !ok || len(hex) < 64 || strings.Trim(hex[:64], "0123456789abcdef") != "" {
		return ""
	}
	return Companion
}
