// Package event defines recorded requests and their encoding. An event never contains a client's
// address, only keyed hashes of it.
//
// It imports the standard library only, so that routing and analytics can share
// it without knowing each other.
package event

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// The types of events. Imports may have others.
const (
	ManifestFetch  = "manifest-fetch"
	BlobFetch      = "blob-fetch"
	BinaryDownload = "binary-download"
	IndexFetch     = "index-fetch"
	PackageInstall = "package-install"
	PixelFetch     = "pixel-fetch"
	Custom         = "event"

	// UpdateCheck is an installed program's request for the newest version. Version is the installed
	// one.
	UpdateCheck = "update-check"

	// FileCheck is no request: the cluster checked whether a file to which clients are redirected
	// exists. Only failures and their end are recorded: Status is that of the origin, or zero once the
	// file is no longer missing.
	FileCheck = "file-check"
)

// TypeNames has the types by the names that pages show.
var TypeNames = map[string]string{
	"pull": ManifestFetch, "layer": BlobFetch, "download": BinaryDownload,
	"package index": IndexFetch, "install": PackageInstall, "view": PixelFetch, "update check": UpdateCheck,
}

// hyphens replaces the other separators of words in a type.
var hyphens = strings.NewReplacer("_", "-", " ", "-")

// KnownType returns the type that a name in an import means: as pages show it, or in another spelling,
// such as Manifest_Fetch. Other names are types of their own.
func KnownType(name string) string {
	plain := strings.ToLower(strings.TrimSpace(name))
	if known := TypeNames[plain]; known != "" {
		return known
	}
	plain = hyphens.Replace(plain)
	for _, known := range TypeNames {
		if plain == known {
			return known
		}
	}
	return name
}

// Event is one recorded request or one collected object. The zero value of a
// field means unknown (NULL in SQL).
type Event struct {
	ID   [16]byte // UUID version 7
	Time time.Time
	Type string

	Owner       string
	PackageID   string
	Package     string
	PackageType string
	PixelID     string
	Pixel       string

	Domain    string // the requested host, in lower case and without port
	Path      string // as requested, escaped, without the query
	Reference string // requested tag or digest
	Version   string
	Digest    string // algorithm:hex of the manifest served

	Platform      string // operating system: linux, macos, windows, ...
	Arch          string
	Client        string
	ClientVersion string
	ClientClass   string // client, browser, mirror, automation, bot
	UserAgent     string
	Referer       string
	Page          string

	Variables []Variable // by name, ascending

	SourceID   [16]byte // keyed hash over address, user agent and identifying headers
	EndpointID [16]byte // keyed hash over the address

	Country       string // ISO 3166-1 alpha-2
	State         string
	City          string
	Latitude      float64 // degrees; both zero: unknown
	Longitude     float64
	NetworkType   string
	ASN           uint32
	NetworkOwner  string // organization that uses the network, or else announces it
	Company       string
	CompanyDomain string
	Confidence    string

	Bot bool

	// Sender is [Person], [Automation], or "" if it is unknown who sent the request.
	Sender string

	// Countable reports whether the event may count as a download, view or collected
	// event, once the requests of one pull are folded. Uncounted is the reason why
	// reports leave it out. [Event.SetCountable] sets both.
	Countable bool
	Uncounted string

	Status     int    // of the gateway's response
	OriginHost string // the origin that served or was redirected to
	Node       string
	Region     string
	UniqueID   string
}

// Variable is one captured or recorded name and value.
type Variable struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Cut returns s as a field of at most n bytes: truncated between characters, and with invalid UTF-8
// replaced, which columns can't store. It doesn't allocate if s needs no change.
func Cut(s string, n int) string {
	if len(s) <= n && utf8.ValidString(s) {
		return s
	}
	// Twice, because the replacement of an invalid byte is longer than the byte. The copy releases a long text.
	return strings.Clone(clip(strings.ToValidUTF8(clip(s, n), "\uFFFD"), n))
}

// clip truncates s to at most n bytes between characters.
func clip(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for back := 0; n > 0 && back < utf8.UTFMax-1 && !utf8.RuneStart(s[n]); back++ {
		n--
	}
	return s[:n]
}

// NewID returns a UUID of version 7 (RFC 9562 section 5.7) for an event received at t: 48 bits of
// milliseconds, 12 bits for the fraction of a millisecond (section 6.2, method 3) and 62 random
// bits. So IDs are sorted by time, with a precision of a quarter of a microsecond. The random bits
// are from the runtime's ChaCha8 generator: IDs are unique, not secret.
func NewID(t time.Time) [16]byte {
	nanos := max(t.UnixNano(), 0)
	ms, rest := nanos/1e6, nanos%1e6
	var id [16]byte
	binary.BigEndian.PutUint64(id[:8], uint64(ms)<<16|0x7000|uint64(rest)*4096/1e6)
	binary.BigEndian.PutUint64(id[8:], rand.Uint64()>>2|1<<63)
	return id
}

// FormatID formats an ID as a UUID. For the zero ID, which means unknown, it returns "".
func FormatID(id [16]byte) string {
	if id == [16]byte{} {
		return ""
	}
	var out [36]byte
	hex.Encode(out[:8], id[:4])
	hex.Encode(out[9:13], id[4:6])
	hex.Encode(out[14:18], id[6:8])
	hex.Encode(out[19:23], id[8:10])
	hex.Encode(out[24:], id[10:])
	out[8], out[13], out[18], out[23] = '-', '-', '-', '-'
	return string(out[:])
}

// ErrUnavailable is returned if events can't be stored now, because the spool is full or
// broken. It is defined here, and also as routing.ErrUnavailable, so that recorders don't
// depend on package routing.
var ErrUnavailable = errors.New("cannot store events")

// Source is where a request came from. Only an enricher sees it.
type Source struct {
	Addr   netip.Addr
	Header http.Header // of the request; identifying headers enter SourceID
}

// The reasons why reports exclude a recorded request. They are also listed in docs/reports.md.
const (
	Head      = "head"      // asked whether it exists
	Method    = "method"    // a method that downloads nothing, such as OPTIONS or POST
	Blob      = "blob"      // a layer of an image, whose manifest counts
	Index     = "index"     // a list of versions or files
	Companion = "companion" // a signature, checksum, attestation or bill of materials
	Range     = "range"     // continues a download
	Prefetch  = "prefetch"  // a browser fetched it before anyone clicked
	Bot       = "bot"       // a crawler, scanner or link preview

	Failed      = "failed"       // the origin is down or denies access, so nothing was downloaded
	Conditional = "conditional"  // asked whether the client's copy is current; it is, or the origin decides
	Route       = "route"        // the catalog excludes the route from counts
	Check       = "check"        // a [FileCheck]
	Update      = "update-check" // an [UpdateCheck], which counts as an active installation
	Visit       = "visit"        // a person opened the address of an [UpdateCheck] in a browser
	Inspection  = "inspection"   // a verifier of signatures or an update watcher read a manifest

	// SamePull is set by the store if an earlier request of the same pull counts.
	SamePull = "same-pull"
)

// Who makes requests.
const (
	Person     = "person"
	Automation = "automation" // CI, mirrors, scanners, scheduled jobs
)

// SetCountable decides whether an event counts, and is the only place that does. It needs the
// event's type, path, reference and Bot. Uncounted must already be [Failed] if the origin failed,
// [Companion] if a manifest is known to be attached to an image, and [Index] if a path that the client
// chose isn't that of an artifact. If the query selects the file, it must be the [FileReason] of that.
// r is the request of the event, or nil for an imported event. counts is the route's setting in the catalog;
// if nil, the file name decides.
func (e *Event) SetCountable(r *http.Request, counts *bool) {
	// Microsoft Office fetches a link before it opens it in the browser. Its requests for images are views.
	if e.Type == BinaryDownload && (strings.HasPrefix(e.UserAgent, "Microsoft Office") || strings.Contains(e.UserAgent, "ms-office")) {
		e.Bot = true
	}
	e.Uncounted = e.uncountedReason(r, counts)
	// Pulls by bots are also folded, because reports can include them.
	e.Countable = e.Uncounted == "" || e.Uncounted == Bot
}

func (e *Event) uncountedReason(r *http.Request, counts *bool) string {
	switch {
	case e.Uncounted == Failed:
		return Failed
	case e.Type == FileCheck:
		return Check
	case e.Type == BlobFetch:
		return Blob
	case e.Type == IndexFetch:
		return Index
	case r != nil && r.Method == http.MethodHead:
		return Head
	case r != nil && r.Method != http.MethodGet && e.Type != Custom && e.Type != PackageInstall:
		return Method
	case r != nil && prefetches(r.Header):
		return Prefetch
	case r != nil && e.Type == BinaryDownload && continuesDownload(r.Header):
		return Range
	case r != nil && (e.Type == BinaryDownload || e.Type == ManifestFetch) && e.Status != http.StatusOK && (r.Header.Get("If-None-Match") != "" || r.Header.Get("If-Modified-Since") != ""):
		return Conditional
	case r != nil && e.Type == UpdateCheck && r.Header.Get("Sec-Fetch-Mode") == "navigate":
		return Visit
	case e.Type == UpdateCheck:
		return Update
	case counts != nil && !*counts:
		return Route
	}
	reason := ""
	switch {
	case counts != nil:
	case e.Type == BinaryDownload:
		reason = cmp.Or(FileReason(e.Path, e.program()), e.Uncounted)
	case e.Type == ManifestFetch && e.Uncounted == Companion:
		reason = Companion
	case e.Type == ManifestFetch:
		if reason = imageReason(e.Reference); reason == "" && inspects(e.Client) {
			reason = Inspection
		}
	}
	if reason == "" && e.Bot {
		return Bot
	}
	return reason
}

// program returns the client, or the updater that sends requests in its name.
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

// probeBytes is the largest range with which clients read a file's size, type or metadata without
// downloading it. pip reads 10 KiB of a wheel at a time, and uv 16 KiB. They download even a wheel
// that fits into one range again.
const probeBytes = 16 << 10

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
	return err == nil && to < probeBytes
}

// inspectors are parts of the names, in lower case, of programs that read an image's manifest to verify its
// signature or to see whether it has changed.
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
