package container

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"mime"
	"net/http"
	"strings"
)

var errWebPage = errors.New("it sent a web page instead of a manifest")

// checkHeader validates the headers of a response that should contain a manifest.
func (t target) checkHeader(resp *http.Response) error {
	encoding := resp.Header.Get("Content-Encoding")
	if encoding != "" && encoding != "identity" {
		return badAnswer("its manifest has the unsupported encoding %.32q", encoding)
	}
	if isNoManifest(resp) {
		return badAnswer("%w", errWebPage)
	}

	got := digestOf(resp)
	if t.byDigest() && contradicts(got, t.reference) {
		return badAnswer("it has %.80q for this digest", got)
	}

	if resp.ContentLength > maxManifest {
		return badAnswer("its manifest has %d bytes", resp.ContentLength)
	}
	return nil
}

// isPage reports whether a response is a web page, as proxies send for a server that is in maintenance or unreachable.
func isPage(resp *http.Response) bool {
	kind, _, _ := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	return kind == "text/html"
}

// isNoManifest reports whether a successful response to a request for a manifest is a web page, which may lack its type.
func isNoManifest(resp *http.Response) bool {
	return isPage(resp) || resp.Header.Get("Content-Type") == "" && digestOf(resp) == ""
}

// verify returns the digest of a manifest. It returns an error if the body doesn't match the requested digest or, for a tag, the
// digest in the response's header. If the response for a tag lacks a digest that can be checked, verify computes the digest and
// sets it in the header. Signed schema 1 manifests aren't checked; see [isSigned].
func (t target) verify(resp *http.Response, body []byte) (digest string, err error) {
	digest = digestOf(resp)
	switch {
	case isSigned(resp.Header.Get("Content-Type")):
		if t.byDigest() {
			digest = t.reference
		}
	case t.byDigest():
		// Clients check the digest as well, but some store the manifest first.
		computed, known := compute(t.reference, body)
		if known && computed != t.reference {
			return "", badAnswer("its manifest has the digest %s", computed)
		}
		digest = t.reference
	default:
		computed, known := compute(digest, body)
		if known && computed != digest {
			return "", badAnswer("its manifest has the digest %s instead of %s", computed, digest)
		}
		if !known {
			digest, _ = compute("sha256:", body) // there is no digest, or one that can't be checked
			resp.Header.Set("Docker-Content-Digest", digest)
		}
	}
	return digest, nil
}

// isSigned reports whether a manifest uses Docker's schema 1, whose digest doesn't cover the signatures in its body. Registries
// still generate such manifests, with a new signature each time, for clients that accept nothing else.
func isSigned(contentType string) bool {
	kind, _, _ := mime.ParseMediaType(contentType)
	return kind == "application/vnd.docker.distribution.manifest.v1+prettyjws"
}

// safeContentType returns the content type, or application/octet-stream if a browser could execute the content in the
// context of our host.
func safeContentType(contentType string) string {
	kind, _, err := mime.ParseMediaType(contentType)
	executable := strings.Contains(kind, "html") || strings.Contains(kind, "xml") || strings.Contains(kind, "script")
	if err != nil || !strings.HasPrefix(kind, "application/") || executable {
		return "application/octet-stream"
	}
	return contentType
}

// digestOf returns the digest in a response's header, or "" if it is missing or invalid.
func digestOf(resp *http.Response) string {
	if digest := resp.Header.Get("Docker-Content-Digest"); validDigest(digest) {
		return digest
	}
	return ""
}

// contradicts reports whether the digest in a response proves that the content differs from what was requested. A missing digest,
// or a digest with another algorithm, proves nothing.
func contradicts(got, requested string) bool {
	algorithm, _, _ := strings.Cut(got, ":")
	sameAlgorithm := strings.HasPrefix(requested, algorithm+":")
	return got != "" && sameAlgorithm && got != requested
}

// hasDigest reports whether body hashes to the given digest. It is false for unknown algorithms.
func hasDigest(body []byte, digest string) bool {
	computed, known := compute(digest, body)
	return known && computed == digest
}

// compute returns the digest of body, using the same algorithm as the digest "like". It returns false if that algorithm is
// unknown.
func compute(like string, body []byte) (digest string, known bool) {
	algorithm, _, _ := strings.Cut(like, ":")
	switch algorithm {
	case "sha256":
		sum := sha256.Sum256(body)
		return "sha256:" + hex.EncodeToString(sum[:]), true
	case "sha512":
		sum := sha512.Sum512(body)
		return "sha512:" + hex.EncodeToString(sum[:]), true
	}
	return "", false
}

// Limits of registries' responses, in bytes.
const (
	maxManifest = 4 << 20 // the distribution specification recommends this limit to registries
	maxList     = 16 << 20
	maxBlob     = 256 << 30 // stops an endless stream
)

// forwardedHeaders lists the fields of a registry's response that are forwarded to the client, in
// addition to the content's type and length. Others are not: cookies, challenges, hop-by-hop
// fields, and quotas of the gateway.
var forwardedHeaders = []string{
	"Docker-Content-Digest", "Etag", "Last-Modified", "Cache-Control", "Accept-Ranges", "Content-Range",
	"Oci-Filters-Applied", "Warning",
}
