package catalog

import (
	"encoding/hex"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// checker collects the errors of one object in a command.
type checker struct {
	tx     *transaction
	op     int
	kind   Kind
	object string
}

// about sets the object that the following errors name.
func (c *checker) about(kind Kind, label string) {
	c.kind = kind
	c.object = label
}

func (c *checker) fail(field string, code Code, format string, args ...any) {
	c.tx.errors = append(c.tx.errors, &Error{
		Code:    code,
		Op:      c.op,
		Kind:    c.kind,
		Object:  printable(c.object),
		Field:   field,
		Message: strings.ToValidUTF8(fmt.Sprintf(format, args...), "\uFFFD"),
	})
}

// trusted reports whether the actor has the rights of the cluster's operator.
func (c *checker) trusted() bool { return c.tx.actor.trusted() }

func (a Actor) trusted() bool {
	return a.Operator || a.Kind == "local" || a.Kind == "node"
}

// text checks a single line of at most limit bytes, which may be empty.
func (c *checker) text(field, s string, limit int) bool {
	return c.textLike(field, s, limit, false)
}

// lines checks text that may have several lines.
func (c *checker) lines(field, s string, limit int) bool {
	return c.textLike(field, s, limit, true)
}

// textLike rejects text that can't be encoded (invalid UTF-8), can't be displayed safely
// (control characters), or is too long.
func (c *checker) textLike(field, s string, limit int, lines bool) bool {
	isForbidden := func(r rune) bool {
		if r == '\n' || r == '\t' || r == '\r' {
			return !lines
		}
		return isInvisible(r)
	}

	switch {
	case len(s) > limit:
		c.fail(field, CodeFieldTooLong, "is %d bytes long, but the limit is %d", len(s), limit)
	case isPrintableASCII(s):
		return true
	case !utf8.ValidString(s), strings.ContainsRune(s, utf8.RuneError): // JSON decoders replace invalid UTF-8 by the latter
		c.fail(field, CodeTextInvalid, "is not valid UTF-8; send it again as UTF-8")
	case strings.ContainsFunc(s, isForbidden):
		c.fail(field, CodeTextInvalid, "contains control characters or invisible ones; remove them")
	default:
		return true
	}
	return false
}

func isPrintableASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// isInvisible reports whether r is a control character or in [deceptive].
func isInvisible(r rune) bool { return unicode.IsControl(r) || unicode.Is(deceptive, r) }

// Cleaned removes the characters from a text that the catalog rejects.
func Cleaned(s string) string {
	return text.ReplaceFunc(s, func(r rune) bool { return isInvisible(r) || r == utf8.RuneError }, -1)
}

// deceptive contains characters that make text look like different text: those that change the
// direction of adjacent text (CVE-2021-42574), and zero-width spaces. Characters that scripts
// and emoji need, such as U+200D, are not included.
var deceptive = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x200b, Hi: 0x200b, Stride: 1},
	{Lo: 0x202a, Hi: 0x202e, Stride: 1},
	{Lo: 0x2060, Hi: 0x2069, Stride: 1},
	{Lo: 0xfeff, Hi: 0xfeff, Stride: 1},
}}

// required checks a single line that must not be empty.
func (c *checker) required(field, s string, limit int) bool {
	if s == "" {
		c.fail(field, CodeFieldIsEmpty, "must not be empty")
		return false
	}
	return c.text(field, s, limit)
}

func (c *checker) id(field, s string) bool { return c.required(field, s, MaxIDBytes) }

// count checks the length of a list. elements is their name in the message, and remedy says how to have fewer.
func (c *checker) count(field string, n, limit int, elements, remedy string) bool {
	if n > limit {
		c.fail(field, CodeTooMany, "has %d %s, but the limit is %d; %s", n, elements, limit, remedy)
		return false
	}
	return true
}

// sha256Hex checks a SHA-256 in lower-case hex.
func (c *checker) sha256Hex(field, s string) bool {
	if !isHex(s, 32) {
		c.fail(field, CodeHashInvalid, "must be a SHA-256 hash in 64 lower-case hex digits")
		return false
	}
	return true
}

// isHex reports whether s is the hexadecimal form of n bytes, in lower case.
func isHex(s string, n int) bool {
	if len(s) != 2*n || strings.ToLower(s) != s {
		return false
	}
	_, err := hex.DecodeString(s)
	return err == nil
}

// time checks that t can be encoded (RFC 3339 has four digits for a year).
func (c *checker) time(field string, t time.Time) bool {
	if !validTime(t) {
		c.fail(field, CodeTimeInvalid, "must be in the years 1 to 9999")
		return false
	}
	return true
}

func validTime(t time.Time) bool {
	y := t.UTC().Year()
	return y >= 1 && y <= 9999
}

// printable returns a name in a form that is safe in an error message.
func printable(s string) string {
	return text.ReplaceFunc(text.Clip(strings.ToValidUTF8(s, "\uFFFD"), 200), unicode.IsControl, '\uFFFD')
}

// quoted returns s in quotes for a message.
func quoted(s string) string { return fmt.Sprintf("%q", printable(s)) }

// at returns the name of a field in a list: at("routes", 2, "id") is "routes[2].id".
func at(list string, i int, field string) string {
	if field == "" {
		return list + "[" + strconv.Itoa(i) + "]"
	}
	return list + "[" + strconv.Itoa(i) + "]." + field
}

// Limits of commands. Apply uses them, so they must be the same in all versions with the same
// [Format]. Lengths are in bytes.
const (
	// RememberedCommands is the number of applied commands whose IDs are kept, to recognize
	// repeated ones.
	RememberedCommands = 4096
	// MaxOps is the maximum number of operations in one command. A larger import needs several.
	MaxOps = 10_000
	// MaxCommandBytes is the maximum size of an encoded command. It limits how long one command can
	// delay others.
	MaxCommandBytes = 16 << 20

	MaxIDBytes          = 255
	MaxNameBytes        = 255
	MaxOwnerBytes       = 63 // a DNS label, RFC 1035 section 2.3.4
	MaxDescriptionBytes = 1 << 10
	MaxLongTextBytes    = 64 << 10
	MaxURLBytes         = 2 << 10 // also of incoming paths and outgoing templates
	MaxImageNameBytes   = 255
	MaxHSTS             = 2 * 366 * 24 * 60 * 60 // seconds
	MaxDomains          = 100                    // of a package or a pixel
	MaxUnprovedDomains  = 100                    // of an owner: each is checked repeatedly
	MaxFormerNames      = 50                     // earlier names kept for a user or organization
	MaxRoutes           = 2_000
	MaxFailovers        = 8
	MaxMirrors          = 16  // of a route, image or project
	MaxMirrorClients    = 100 // countries and networks of one mirror
	MaxPythonFiles      = 10_000
	MaxTokenHashes      = 1_000
	MaxNotes            = 500 // of a package or an organization
	MaxPublicCounts     = 50  // of a package
	MaxOverrides        = 200
	MaxVariables        = 64 // of one template
	MaxAuthorities      = 4
	MaxCertificateBytes = 8 << 10
	MaxSecretNameBytes  = 512
	MaxSecretBytes      = 256 << 10

	// MaxSealedPasswordBytes allows passwords of 4 KiB, because some registries use tokens as
	// passwords, and the overhead of encryption.
	MaxSealedPasswordBytes = 8 << 10

	// MaxRegexpBytes and MaxRegexpSize limit the regular expression of a route: its length, and its
	// number of instructions with all repetitions expanded.
	MaxRegexpBytes = 1 << 10
	MaxRegexpSize  = 5_000
)

// website checks the address of a website, whose scheme is optional.
func (c *checker) website(s string) {
	if s == "" || !c.text("website", s, MaxURLBytes) {
		return
	}

	if !strings.Contains(s, "://") {
		s = "https://" + s
	}
	if err := checkURL(s, "http", "https"); err != nil {
		c.fail("website", CodeInvalidWebsiteURL, "%s; use a URL such as https://example.com", err)
	}
}

// checkURL checks an absolute URL with a host and one of the schemes.
func checkURL(s string, schemes ...string) error {
	u, err := url.Parse(s)
	if err != nil {
		return fmt.Errorf("is not a URL")
	}

	switch {
	case !slices.Contains(schemes, u.Scheme):
		return fmt.Errorf("must start with %s://", strings.Join(schemes, ":// or "))
	case u.User != nil:
		return fmt.Errorf("must not contain a username or password")
	}
	return checkAuthority(u.Host)
}

// checkHostPort checks host or host:port, where the host is a domain name or an IP address. Private
// addresses are only rejected when a connection is opened.
func checkHostPort(s string) error {
	host := s
	i := strings.LastIndexByte(s, ':')
	hasPort := i >= 0 && !strings.HasSuffix(s, "]")
	if hasPort {
		host = s[:i]
		port := s[i+1:]
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return fmt.Errorf("%s is not a valid port", quoted(port))
		}
	}

	if inner, ok := strings.CutPrefix(host, "["); ok {
		address, closed := strings.CutSuffix(inner, "]")
		ip, err := netip.ParseAddr(address)
		if err != nil || !closed || !ip.Is6() || ip.Zone() != "" {
			return fmt.Errorf("%s is not an IPv6 address", quoted(host))
		}
		return nil
	}

	_, err := CanonicalDomain(host)
	return err
}

// Errors of Restore and DecodeCommand, in addition to those of their input.
var (
	// ErrSnapshotDamaged is returned for a snapshot that is incomplete or has a wrong checksum.
	ErrSnapshotDamaged = errors.New("catalog snapshot is damaged")
	// ErrSnapshotFormat is returned for a snapshot of a newer version.
	ErrSnapshotFormat = errors.New("catalog snapshot was written by a newer version")
	// ErrCommandDamaged is returned for data that is not a command.
	ErrCommandDamaged = errors.New("not a catalog command")
	// ErrCommandFormat is returned for a command of a newer version.
	ErrCommandFormat = errors.New("catalog command was written by a newer version")
)

// Refusal is a Go error with all errors of a rejected command.
type Refusal []*Error

func (r Refusal) Error() string {
	return slicesx.Join(r, "\n", (*Error).Error)
}

// Unwrap allows errors.As to find the individual errors.
func (r Refusal) Unwrap() []error {
	return slicesx.Map(r, func(e *Error) error { return e })
}

// Err returns nil if the command was applied, and otherwise a [Refusal].
func (r Result) Err() error {
	if len(r.Errors) == 0 {
		return nil
	}
	return Refusal(r.Errors)
}

func checkFormat(format, inUse int) *Error {
	if format >= 1 && format <= inUse {
		return nil
	}
	return &Error{
		Code: CodeCommandFormat,
		Message: fmt.Sprintf("command has format %d, but some members of the cluster only read formats 1 to %d; upgrade them (`tallygate members` shows their versions)",
			format, inUse),
	}
}

func sizeError(size int) *Error {
	return &Error{
		Code: CodeCommandTooLarge,
		Message: fmt.Sprintf("command is %d bytes long, but the limit is %d; split it",
			size, MaxCommandBytes),
	}
}

// Error codes of the public API (reference/public-api.openapi.json) that the catalog returns. The
// API has different codes for the same error of different objects, such as "public-domain-…" for
// packages and "domain-…" for domains.
const (
	CodePackageAlreadyExists Code = "package-already-exists"
	CodePackageIsConflicting Code = "package-is-conflicting"
	CodePackageNameIsEmpty   Code = "package-name-is-empty"
	CodeNotAFilePackage      Code = "not-a-file-package"

	CodeIncomingPathIsEmpty          Code = "incoming-path-must-not-be-empty"
	CodeIncomingPathNotRelative      Code = "incoming-path-must-be-relative"
	CodeIncomingPathWithoutSlash     Code = "incoming-path-must-start-with-slash"
	CodeIncomingPathInvalidTemplate  Code = "incoming-path-invalid-url-template"
	CodeIncomingPathMissingVariables Code = "incoming-path-missing-variables"
	CodeOutgoingURLIsEmpty           Code = "outgoing-url-must-not-be-empty"
	CodeOutgoingURLNotAbsolute       Code = "outgoing-url-must-be-absolute"
	CodeOutgoingURLInvalidTemplate   Code = "outgoing-url-invalid-url-template"

	CodeImageNameTooLong           Code = "docker-image-name-is-longer-than-255-characters"
	CodeImageNameEmptySegments     Code = "docker-image-name-has-empty-segments"
	CodeImageNameInvalidCharacters Code = "docker-image-name-has-invalid-characters"
	CodeRegistryIsEmpty            Code = "backend-registry-is-empty"
	CodeRegistryInvalidCharacters  Code = "backend-registry-has-invalid-characters"

	CodePublicDomainIsEmpty           Code = "public-domain-is-empty"
	CodePublicDomainInUse             Code = "public-domain-is-already-in-use"
	CodePublicDomainInvalidCharacters Code = "public-domain-has-invalid-characters"
	CodePublicDomainIsReserved        Code = "public-domain-is-invalid-scarf-domain"
	CodeDomainIsEmpty                 Code = "domain-is-empty"
	CodeDomainInUse                   Code = "domain-is-already-in-use"
	CodeDomainInvalidCharacters       Code = "domain-has-invalid-characters"
	CodeDomainIsReserved              Code = "domain-is-invalid-scarf-domain"

	CodeInvalidPythonProject     Code = "invalid-python-project-name"
	CodeRepositoryURLInvalid     Code = "repository-url-invalid"
	CodeRepositoryURLNotHTTPS    Code = "repository-url-not-https"
	CodeRepositoryURLNoTrailing  Code = "repository-url-missing-trailing-slash"
	CodeCollectionConflict       Code = "collection-is-conflicting"
	CodePatternIsEmpty           Code = "pattern-is-empty"
	CodePatternIsInvalid         Code = "pattern-is-invalid"
	CodePatternIsDuplicated      Code = "pattern-is-duplicated"
	CodePatternInvalidCharacters Code = "pattern-has-invalid-characters"
	CodeNameIsEmpty              Code = "name-is-empty"
	CodeNameAlreadyExists        Code = "name-already-exists"
	CodeInvalidPackageOwner      Code = "invalid-package-owner"
	CodeInvalidOrganizationName  Code = "invalid-organization-name"
	CodeEntityAlreadyExists      Code = "entity-already-exists"
	CodeInvalidBillingEmail      Code = "invalid-billing-email"
	CodeInvalidWebsiteURL        Code = "invalid-website-url"
	CodeTypeIsInvalid            Code = "type-is-invalid"
	CodeNotFound                 Code = "not-found"
	CodeCannotDeleteOwner        Code = "cannot-delete-owner"
	CodeCannotRevokeOwnership    Code = "cannot-revoke-ownership"
)

// Codes that the public API doesn't have.
const (
	// For the command as a whole.
	CodeCommandFormat   Code = "command-format-is-not-supported"
	CodeCommandInvalid  Code = "command-is-invalid"
	CodeCommandTooLarge Code = "command-is-too-large"

	// For an operation.
	CodeOperationInvalid Code = "operation-is-invalid"
	CodeVersionMismatch  Code = "version-mismatch" // IfVersion; HTTP 412
	CodeOperatorOnly     Code = "operator-only"

	// For any field.
	CodeFieldIsEmpty      Code = "field-is-empty"
	CodeFieldTooLong      Code = "field-is-too-long"
	CodeTextInvalid       Code = "text-has-invalid-characters"
	CodeTooMany           Code = "too-many-items"
	CodeDuplicate         Code = "item-is-duplicated"
	CodeTimeInvalid       Code = "time-is-invalid"
	CodeHashInvalid       Code = "hash-is-invalid"
	CodeHashInUse         Code = "hash-is-already-in-use"
	CodeFieldNotForType   Code = "field-does-not-fit-type"
	CodeFieldIsMissing    Code = "field-is-missing"
	CodeOwnerNotFound     Code = "owner-does-not-exist"
	CodeOwnerInUse        Code = "owner-still-owns-objects"
	CodeUserNotFound      Code = "user-does-not-exist"
	CodeInvalidUserName   Code = "invalid-user-name"
	CodeOverrideInvalid   Code = "variable-override-is-invalid"
	CodePackageNotFound   Code = "package-does-not-exist"
	CodeScopeInvalid      Code = "scope-is-invalid"
	CodeDomainNotClaimed  Code = "domain-is-not-claimed"
	CodeDomainNotAttached Code = "domain-is-not-attached"
	CodeDomainStillInUse  Code = "domain-is-still-attached"
	CodeDomainState       Code = "domain-state-is-invalid"
	CodeRouteKind         Code = "route-kind-is-invalid"
	CodeRedirectStatus    Code = "redirect-status-is-invalid"
	CodeOutgoingAuthority Code = "outgoing-url-host-must-be-literal"
	CodeOutgoingURLLoop   Code = "outgoing-url-leads-back"
	CodeRegexpInvalid     Code = "incoming-path-invalid-regular-expression"
	CodeCatchAllInvalid   Code = "catch-all-is-invalid"
	CodeFileNameInvalid   Code = "file-name-is-invalid"
	CodeFileURLInvalid    Code = "file-url-is-invalid"
	CodeClusterMismatch   Code = "cluster-does-not-match"
	CodeNodeState         Code = "node-state-is-invalid"
	CodeNodeIdentity      Code = "node-identity-does-not-match"
	CodeRoleInvalid       Code = "role-is-invalid"
	CodeInvitationInvalid Code = "invitation-is-invalid"
	CodeForbidden         Code = "role-does-not-allow" // the actor's role; HTTP 403
)
