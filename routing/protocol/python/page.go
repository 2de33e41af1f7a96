package python

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table/template"
)

// page is the list of a project's files as defined by PEP 691 and extended by PEP 700, 714, 740 and 792. HTML pages are read into
// the same form. Fields that the origin doesn't provide are omitted.
type page struct {
	Meta     meta     `json:"meta"`
	Name     string   `json:"name"`
	Status   status   `json:"project-status,omitzero"`
	Versions []string `json:"versions,omitempty"`
	Files    []*file  `json:"files"`
}

type meta struct {
	APIVersion string `json:"api-version"`
}

// status is a project's status marker (PEP 792). The zero value means that the project has no marker.
type status struct {
	Status string `json:"status,omitempty"` // active, archived, quarantined, deprecated
	Reason string `json:"reason,omitempty"`
}

// file is a link on a page, with its attributes. After [file.clean], it is immutable and shared.
type file struct {
	Name           string          `json:"filename"`
	URL            string          `json:"url"` // absolute, http or https, without a fragment
	Hashes         hashes          `json:"hashes"`
	RequiresPython string          `json:"requires-python,omitempty"`
	Metadata       *flagOr[hashes] `json:"core-metadata,omitempty"`      // nil unless URL + ".metadata" exists (PEP 658)
	OldMetadata    *flagOr[hashes] `json:"dist-info-metadata,omitempty"` // Metadata under its name before PEP 714; only read from an origin's page
	GPGSig         *bool           `json:"gpg-sig,omitempty"`
	Yanked         flagOr[string]  `json:"yanked,omitzero"` // with the reason (PEP 592)
	Size           *int64          `json:"size,omitempty"`  // in bytes
	UploadTime     string          `json:"upload-time,omitempty"`
	Provenance     string          `json:"provenance,omitempty"` // an absolute URL (PEP 740)

	host string // of URL, with its port if it has one
	dist distribution

	withdrawal *catalog.Withdrawal // only in a view
	original   *file               // the same file at the project's own index; only for a mirror's file
}

// flagOr is a JSON value that is either a boolean or a T, such as the reason for yanking a file. A T implies true.
type flagOr[T string | hashes] struct {
	set    bool
	detail T
}

func (v flagOr[T]) MarshalJSON() ([]byte, error) {
	if len(v.detail) > 0 {
		return marshal(v.detail), nil
	}
	return strconv.AppendBool(nil, v.set), nil
}

func (v *flagOr[T]) UnmarshalJSON(data []byte) error {
	switch string(data) {
	case "null", "false", `""`: // an empty reason means false (PEP 691)
		return nil
	case "true":
		v.set = true
		return nil
	}
	v.set = true
	return json.Unmarshal(data, &v.detail)
}

// Limits for an origin's page. Indexes of nightly builds have tens of thousands of files.
const (
	maxFiles  = 100_000 // also limits the number of versions
	maxURL    = 4096    // bytes
	maxText   = 1024    // bytes of one piece of text: a reason, a specifier, a version
	maxHashes = 8       // per file
)

// errBadPage is wrapped by errors about the content of an origin's page.
var errBadPage = errors.New("invalid page from the origin")

// errTooManyFiles is returned for a page above the limits. If the page were truncated instead, installers would
// silently choose other versions.
var errTooManyFiles = fmt.Errorf("the page lists more than %d files or versions", maxFiles)

// clean removes invalid and unsafe entries from an origin's page, and resolves its links against base. It returns an error if the
// API's major version isn't 1 (PEP 629), or if the page lists too many files.
func (p *page) clean(base *url.URL, project string) error {
	if major, _, _ := strings.Cut(strings.TrimSpace(p.Meta.APIVersion), "."); major != "1" {
		return fmt.Errorf("%w: unsupported API version %.20q", errBadPage, p.Meta.APIVersion)
	}
	if len(p.Files) > maxFiles || len(p.Versions) > maxFiles {
		return errTooManyFiles
	}

	clean := page{Meta: meta{"1." + strconv.Itoa(minorVersion(p.Meta.APIVersion))}}
	switch p.Status.Status {
	case "active", "archived", "quarantined", "deprecated":
		clean.Status = status{p.Status.Status, cleanText(p.Status.Reason)}
	}
	for _, v := range p.Versions {
		if v = cleanText(v); v != "" {
			clean.Versions = append(clean.Versions, v)
		}
	}
	seen := map[string]bool{}
	for _, f := range p.Files {
		if f != nil && f.clean(base, project) && !seen[f.Name] {
			seen[f.Name] = true
			clean.Files = append(clean.Files, f)
		}
	}
	*p = clean
	return nil
}

// maxMinor is the newest supported minor version of the API (PEP 792).
const maxMinor = 4

// minorVersion returns the N of "1.N", but at most maxMinor.
func minorVersion(version string) int {
	_, minor, _ := strings.Cut(strings.TrimSpace(version), ".")
	n, _ := strconv.ParseUint(minor, 10, 16) // 0 if it isn't a number
	return min(int(n), maxMinor)
}

// clean removes invalid attributes, and reports whether the file can be listed.
func (f *file) clean(base *url.URL, project string) bool {
	u := resolve(base, f.URL)
	if u == nil {
		return false
	}
	if !validFileName(f.Name) {
		f.Name = lastSegment(u)
	}
	for part := range strings.SplitSeq(u.Fragment, "&") {
		f.Hashes = f.Hashes.with(part)
	}
	u.Fragment, u.RawFragment = "", ""
	u.RawPath = template.EncodePlus(u.EscapedPath(), u.RawQuery)
	f.URL, f.host, f.dist = u.String(), u.Host, parseFileName(f.Name, project)

	if f.Metadata = cmp.Or(f.Metadata, f.OldMetadata); f.Metadata != nil && !f.Metadata.set {
		f.Metadata = nil
	}
	f.OldMetadata = nil // this JSON key crashes pip 22.3 to 23.1, including Debian 12's pip (pypa/pip#12042)
	f.RequiresPython = cleanText(f.RequiresPython)
	f.Yanked.detail = cleanText(f.Yanked.detail)
	f.UploadTime = cleanText(f.UploadTime)
	if f.Size != nil && *f.Size < 0 {
		f.Size = nil
	}
	provenance := resolve(base, f.Provenance)
	if f.Provenance = ""; provenance != nil {
		f.Provenance = provenance.String()
	}
	return len(f.URL) <= maxURL && validFileName(f.Name)
}

// resolve resolves a link against base. It returns nil unless the result is an http or https URL without
// credentials.
func resolve(base *url.URL, href string) *url.URL {
	href = strings.TrimSpace(href)
	if href == "" || len(href) > maxURL || strings.ContainsFunc(href, isControl) {
		return nil
	}
	u, err := base.Parse(href)
	if err != nil {
		return nil
	}

	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	if !isHTTP || u.Host == "" || u.User != nil {
		return nil
	}
	return u
}

// lastSegment returns the end of a URL's path. An escaped slash doesn't separate segments.
func lastSegment(u *url.URL) string {
	path := u.EscapedPath()
	segment, _ := url.PathUnescape(path[strings.LastIndexByte(path, '/')+1:]) // "" if it is invalid
	return segment
}

// cleanText returns s if it is short text without control characters, else "".
func cleanText(s string) string {
	s = strings.TrimSpace(s)
	if len(s) > maxText || strings.ContainsFunc(s, isControl) {
		return ""
	}
	return strings.ToValidUTF8(s, "")
}

func isControl(r rune) bool { return r < ' ' || r == 0x7f }

// hashes are the digests of a file in the form used in links, "sha256=…", in lower case. In JSON they are a dictionary, which
// would take several times the memory.
type hashes []string

// with returns h with a digest added, unless the digest is invalid, h is full, or h already contains a digest for that algorithm.
// A valid digest consists of a name such as sha256, blake2b_256 or sha3-512, and a hex value at least as long as an MD5 sum. So
// "egg=…" in a URL's fragment is not a digest.
func (h hashes) with(digest string) hashes {
	digest = strings.ToLower(digest)
	algorithm, value, _ := strings.Cut(digest, "=")

	isAlgorithm := len(algorithm) >= 3 && len(algorithm) <= 16 && alnumOr(algorithm, "_-")
	hasDigestLength := len(value) >= 32 && len(value) <= 128 && len(value)%2 == 0
	isDigest := hasDigestLength && strings.Trim(value, "0123456789abcdef") == ""
	if !isAlgorithm || !isDigest {
		return h
	}

	if len(h) == maxHashes || h.by(algorithm) != "" {
		return h
	}
	return append(h, digest)
}

// by tries the given algorithms in order, and returns the first digest that it finds in h, or "".
func (h hashes) by(algorithms ...string) string {
	for _, algorithm := range algorithms {
		for _, digest := range h {
			if name, _, _ := strings.Cut(digest, "="); name == algorithm {
				return digest
			}
		}
	}
	return ""
}

// preferred returns the best digest that installers support, or "". According to PEP 503, a link contains a single digest,
// preferably SHA-256.
func (h hashes) preferred() string {
	return h.by("sha256", "sha512", "sha384", "sha3_256", "sha3_512", "sha3_384", "blake2b", "blake2s", "sha224", "sha3_224", "sha1", "md5")
}

func (h hashes) MarshalJSON() ([]byte, error) {
	dictionary := make(map[string]string, len(h))
	for _, digest := range h {
		algorithm, value, _ := strings.Cut(digest, "=")
		dictionary[algorithm] = value
	}
	return json.Marshal(dictionary)
}

func (h *hashes) UnmarshalJSON(data []byte) error {
	var dictionary map[string]string
	err := json.Unmarshal(data, &dictionary)
	// In a fixed order, so that all nodes keep the same ones if there are too many.
	for _, algorithm := range slices.Sorted(maps.Keys(dictionary)) {
		*h = h.with(algorithm + "=" + dictionary[algorithm])
	}
	return err
}

// marshal encodes a value that can always be encoded.
func marshal(v any) []byte {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false) // ">=3.9" stays readable
	if err := enc.Encode(v); err != nil {
		panic("python: " + err.Error())
	}
	return bytes.Clone(b.Bytes()) // without the buffer's spare room, because pages are cached
}

// bytes returns the approximate memory of a page.
func (p *page) bytes() int64 {
	const perFile = 400 // the struct, and its entries in slices and maps
	n := 256 + textBytes(p.Versions)
	for _, f := range p.Files {
		n += perFile + 2*len(f.Name) + len(f.URL) + len(f.RequiresPython) + len(f.Yanked.detail) + len(f.UploadTime) + len(f.Provenance)
		n += textBytes(f.Hashes)
		if f.Metadata != nil {
			n += 32 + textBytes(f.Metadata.detail)
		}
	}
	return int64(n)
}

// textBytes returns the memory of a list of strings.
func textBytes(list []string) (n int) {
	for _, s := range list {
		n += 16 + len(s)
	}
	return n
}
