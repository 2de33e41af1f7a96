// Package event defines recorded requests, their columns and their encoding. An event never contains a
// client's address, only keyed hashes of it.
//
// It imports no other package of this module, so that routing and analytics can share it without knowing each other.
package event

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/netip"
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

	// UpdateCheck is an installed program's request for the newest version. The event's Version is the installed version.
	UpdateCheck = "update-check"

	// FileCheck isn't a client's request: the cluster checked whether a file that clients are redirected to exists. Only failures
	// and recoveries are recorded. Status is the origin's HTTP status, or zero once the file is no longer missing.
	FileCheck = "file-check"
)

// TypeNames maps the names that pages show to event types.
var TypeNames = map[string]string{
	"pull": ManifestFetch, "layer": BlobFetch, "download": BinaryDownload,
	"package index": IndexFetch, "install": PackageInstall, "view": PixelFetch, "update check": UpdateCheck,
}

// hyphens replaces the underscores and spaces in a type's name with hyphens.
var hyphens = strings.NewReplacer("_", "-", " ", "-")

// KnownType translates the name of a type in an import to the event type. It accepts the names that pages show, and other
// spellings such as Manifest_Fetch. It returns any other name unchanged.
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

// Event is one recorded request or one collected object. The zero value of a field means unknown (NULL in SQL). [Columns]
// describes how events are stored.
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

	SourceID   [16]byte // keyed hash over address, user agent and identifying headers; see also [Source.Installation]
	EndpointID [16]byte // keyed hash over the address

	Country       string // ISO 3166-1 alpha-2
	State         string
	City          string
	Latitude      float64 // degrees; both zero: unknown
	Longitude     float64
	NetworkType   string
	NetworkOwner  string // organization that uses the network, or else announces it
	Company       string
	CompanyDomain string
	Confidence    string
	NetworkSource string // the source of NetworkType and Company, such as [FromList]
	ASN           uint32 // placed next to the small fields, to share a machine word with them

	// Manifest lets the recorder see which part of a multi-platform image was fetched. It isn't stored.
	Manifest ManifestKind

	Bot bool

	// Countable reports whether the event may count as a download, view or collected
	// event, once the requests of one pull are folded. Uncounted is the reason why
	// reports leave it out. [Event.SetCountable] sets both.
	Countable bool
	Uncounted string

	// Sender is [Person], [Automation], or "" if it is unknown who sent the request.
	Sender string

	// Exclusion is the kind of exclusion that takes the event out of reports, such as [ByQuery], or "". It
	// doesn't change Countable and Uncounted, so that deleting the exclusion brings the event back.
	Exclusion string

	Status     int    // of the gateway's response
	OriginHost string // the origin that served or was redirected to
	Node       string
	Region     string
	UniqueID   string
	ImportID   string // the import that the event came with; see also [AddImport]
	Imported   string // when that import was sent, in UTC and in a format that sorts chronologically

	// ImportRecord carries a piece of an import's record through the spool, after the import's events. An event with this field set
	// doesn't describe a request, and isn't stored as a row.
	ImportRecord string
}

// ManifestKind is the type of [Event.Manifest]. It is zero for events that match neither of the kinds below.
type ManifestKind uint8

// The values of [Event.Manifest].
const (
	ImageIndex       ManifestKind = iota + 1 // a list of manifests
	PlatformManifest                         // a manifest from such a list; the event's platform comes from the list
)

// The values of [Event.NetworkSource]. Events of 0.3.0 and older have none.
const (
	FromList     = "list"     // the built-in list, whether or not it knew the ASN
	FromCatalog  = "catalog"  // the catalog's entry for the ASN
	FromRange    = "range"    // the catalog's entry for a range of addresses
	FromDatabase = "database" // a network database that includes network types
	FromImport   = "import"   // columns of an imported file
)

// The values of [Event.Exclusion].
const (
	ByQuery  = "query"
	ByImport = "import"
	ByCIDR   = "cidr" // never undone, because the address that was matched isn't stored
)

// Variable is one captured or recorded name and value.
type Variable struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Variable returns the value of a variable, or "". If the name occurs more than once, the last value wins.
func (e *Event) Variable(name string) (value string) {
	for _, v := range e.Variables {
		if v.Name == name {
			value = v.Value
		}
	}
	return value
}

// Cut returns s as a field of at most n bytes: truncated between characters, and with invalid UTF-8
// replaced, which columns can't store. It doesn't allocate if s needs no change.
func Cut(s string, n int) string {
	if len(s) <= n && utf8.ValidString(s) {
		return s
	}
	// Clip twice, because the replacement of an invalid byte is longer than the byte. Clone, so that the result doesn't keep a long
	// string in memory.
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
	Header http.Header // the request's headers; the identifying ones are hashed into SourceID

	// Installation is the ID that a program has sent, or "". If it is set, its pseudonym becomes both the SourceID and the EndpointID
	// of the event, so nothing links the installation to an address. Reports recognize such events by the two IDs being equal.
	Installation string

	// Unrecorded lists variables of the request that the event might not store. If an erasure covers such a variable, its value
	// must still be removed from the event's other texts.
	Unrecorded []Variable
}
