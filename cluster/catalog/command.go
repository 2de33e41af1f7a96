package catalog

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/google/uuid"
)

// Kind is a type of objects in the catalog.
type Kind string

// Kinds of objects.
const (
	KindOrganization Kind = "organization"
	KindUser         Kind = "user"
	KindPackage      Kind = "package"
	KindDomain       Kind = "domain"
	KindPixel        Kind = "pixel"
	KindCollection   Kind = "collection"
	KindToken        Kind = "token"
	KindSession      Kind = "session"
	KindSignInLink   Kind = "sign-in-link"
	KindCluster      Kind = "cluster"
	KindNode         Kind = "node"
	KindDataKey      Kind = "data-key"
	KindSecret       Kind = "secret"
	KindCredential   Kind = "credential"
	KindMembership   Kind = "membership"
	KindPermission   Kind = "permission"
	KindInvitation   Kind = "invitation"
	KindLogin        Kind = "login"
	KindNetwork      Kind = "network"
	KindDomainCheck  Kind = "domain-check"
	KindSegment      Kind = "segment"
	KindShare        Kind = "share"
	KindFormerName   Kind = "former-name"
	KindAddress      Kind = "address"
	KindExclusion    Kind = "exclusion"
	KindErasure      Kind = "erasure"
	KindSetup        Kind = "setup"
	KindDeletion     Kind = "deletion"
	KindFormerOwner  Kind = "former-owner"
)

// Command is one atomic change of the catalog: all of its operations take
// effect, or none does.
type Command struct {
	Format int       `json:"format"` // see [FormatOf]
	ID     string    `json:"id"`     // chosen by the proposer; a command with the same ID returns the first result
	Time   time.Time `json:"time"`   // according to the proposer's clock, UTC; becomes CreatedAt and UpdatedAt
	Actor  Actor     `json:"actor"`  // who requested the change, for the audit log
	Ops    []Op      `json:"ops"`
}

// Governs reports whether the command changes the cluster itself: its members, voters or keys.
// Only the leader creates such commands.
func (cmd *Command) Governs() bool {
	return slices.ContainsFunc(cmd.Ops, func(op Op) bool {
		puts := op.Cluster != nil || op.Node != nil || op.DataKey != nil
		deletes := op.deletes(KindCluster) || op.deletes(KindNode) || op.deletes(KindDataKey)
		return puts || deletes
	})
}

// Actor identifies who requested a change.
type Actor struct {
	Kind      string `json:"kind"` // "user", "token", "local" (the node's socket), "node"
	ID        string `json:"id,omitempty"`
	Name      string `json:"name,omitempty"`
	Operator  bool   `json:"operator,omitempty"`
	RequestID string `json:"request_id,omitempty"`
	SessionID string `json:"session_id,omitempty"` // of a signed-in user
}

// delegatedPrefix begins the kind of a delegated actor.
const delegatedPrefix = "node for "

// Delegated returns the actor for a command that a node proposes with its own rights on behalf of the requester a. The node must
// have checked the request. [View.Audit] shows the requester.
func (a Actor) Delegated() Actor {
	a.Kind, a.Operator = delegatedPrefix+a.Kind, true
	return a
}

// Op puts, deletes or converts one object, or records the use of tokens. Exactly one of the pointers is set.
type Op struct {
	Organization *Organization `json:"organization,omitempty"`
	User         *User         `json:"user,omitempty"`
	Package      *Package      `json:"package,omitempty"`
	Domain       *Domain       `json:"domain,omitempty"`
	Pixel        *Pixel        `json:"pixel,omitempty"`
	Collection   *Collection   `json:"collection,omitempty"`
	Token        *Token        `json:"token,omitempty"`
	Session      *Session      `json:"session,omitempty"`
	SignInLink   *SignInLink   `json:"sign_in_link,omitempty"`
	Cluster      *Cluster      `json:"cluster,omitempty"`
	Node         *Node         `json:"node,omitempty"`
	DataKey      *DataKey      `json:"data_key,omitempty"`
	Secret       *Secret       `json:"secret,omitempty"`
	Credential   *Credential   `json:"credential,omitempty"`
	Membership   *Membership   `json:"membership,omitempty"`
	Permission   *Permission   `json:"permission,omitempty"`
	Invitation   *Invitation   `json:"invitation,omitempty"`
	Login        *Login        `json:"login,omitempty"`
	Network      *Network      `json:"network,omitempty"`
	DomainCheck  *DomainCheck  `json:"domain_check,omitempty"`
	Segment      *Segment      `json:"segment,omitempty"`
	Share        *Share        `json:"share,omitempty"`
	Address      *Address      `json:"address,omitempty"`
	Exclusion    *Exclusion    `json:"exclusion,omitempty"`
	Erasure      *Erasure      `json:"erasure,omitempty"`
	Setup        *Setup        `json:"setup,omitempty"`

	Delete *Ref `json:"delete,omitempty"`

	// Convert converts a user to an organization. IfVersion is compared with the user's version.
	Convert *Conversion `json:"convert,omitempty"`

	// Used records that tokens were used.
	Used *TokenUse `json:"used,omitempty"`

	// Approve undoes a withdrawal or confirms a replaced file.
	Approve *Approval `json:"approve,omitempty"`

	// AptKeys and RPMKeys set the keys of an owner's repositories. IfVersion is compared with the version of
	// the secret that holds the keys.
	AptKeys *RepositoryKeys `json:"apt_keys,omitempty"`
	RPMKeys *RepositoryKeys `json:"rpm_keys,omitempty"`

	// IfVersion is the version that the object must have. Zero means that it must not exist; nil
	// means no condition.
	IfVersion *uint64 `json:"if_version,omitempty"`

	// DiscardNotes creates Package without the notes that were [Kept] when it was deleted. An empty list of notes can't express
	// this, because it is encoded like a missing list.
	DiscardNotes bool `json:"discard_notes,omitempty"`
}

// Ref identifies an object.
type Ref struct {
	Kind Kind   `json:"kind"`
	ID   string `json:"id"`
}

// Result is the result of a command, the same on every node.
type Result struct {
	Version uint64   `json:"version"` // of the catalog after the command; unchanged if it was rejected
	Errors  []*Error `json:"errors,omitempty"`
}

// Change is one object before and after a command. Before is nil for a new
// object and After for a deleted one; both are pointers to catalog types.
type Change struct {
	Kind   Kind
	ID     string
	Before any
	After  any

	renamed bool // only the name of its owner has changed
}

// MergeChanges combines the changes of consecutive commands, so that each object occurs once, with
// its state before the first and after the last change. It reuses the slice.
func MergeChanges(changes []Change) []Change {
	positions := make(map[Ref]int, len(changes))
	merged := changes[:0]
	for _, ch := range changes {
		ref := Ref{Kind: ch.Kind, ID: ch.ID}
		if i, ok := positions[ref]; ok {
			merged[i].After = ch.After
			continue
		}

		positions[ref] = len(merged)
		merged = append(merged, ch)
	}
	return remaining(merged)
}

// remaining removes objects that were created and deleted again. It reuses the slice.
func remaining(changes []Change) []Change {
	return slices.DeleteFunc(changes, func(ch Change) bool { return ch.Before == nil && ch.After == nil })
}

// Error describes a problem with one field of one object, and how to fix it.
type Error struct {
	Code    Code   `json:"code"`
	Op      int    `json:"op"` // index into Command.Ops
	Kind    Kind   `json:"kind,omitempty"`
	Object  string `json:"object,omitempty"` // the object as a person names it: "acme/rocket"
	Field   string `json:"field,omitempty"`  // "routes[2].outgoing_url"
	Message string `json:"message"`          // the problem and the remedy, in lower case

	format int // of the catalog, from which Apply finds this error; zero if it always does
}

func (e *Error) Error() string {
	s := e.Message
	if e.Field != "" {
		s = e.Field + ": " + s
	}
	if e.Object != "" {
		s = string(e.Kind) + " " + e.Object + ": " + s
	}
	return s
}

// Code classifies errors for callers. It includes the codes of the public API.
type Code string

// NewID returns an ID for a new object or command: a UUIDv7 (RFC 9562), which sorts by time. Only
// proposers use it; Apply is deterministic.
func NewID() string {
	id, err := uuid.NewV7()
	if err != nil {
		panic("catalog: no random numbers: " + err.Error()) // impossible on a working system
	}
	return id.String()
}

// NewCommand returns a command with a new ID and the proposer's time. To repeat a proposal, propose
// the same command again.
func NewCommand(now time.Time, actor Actor, ops ...Op) *Command {
	return &Command{Format: FormatOf(ops), ID: NewID(), Time: now.UTC().Round(0), Actor: actor, Ops: ops}
}

// deletes reports whether the operation deletes an object of a kind.
func (op *Op) deletes(kind Kind) bool { return op.Delete != nil && op.Delete.Kind == kind }

// Commands and snapshots are encoded as CBOR, Core Deterministic (RFC 8949, section 4.2.1), with
// the names of the json tags. The digest requires that a value has only one encoding.
var (
	encoding = must(cbor.EncOptions{
		Sort:          cbor.SortBytewiseLexical,
		ShortestFloat: cbor.ShortestFloat16,
		NaNConvert:    cbor.NaNConvert7e00,
		InfConvert:    cbor.InfConvertFloat16,
		IndefLength:   cbor.IndefLengthForbidden,
		TagsMd:        cbor.TagsForbidden,
		Time:          cbor.TimeRFC3339NanoUTC, // exact, and readable in a dump
	}.UserBufferEncMode())
	decoding = must(cbor.DecOptions{
		DupMapKey:         cbor.DupMapKeyEnforcedAPF,
		IndefLength:       cbor.IndefLengthForbidden,
		TagsMd:            cbor.TagsForbidden,
		ExtraReturnErrors: cbor.ExtraDecErrorUnknownField, // an older version must not ignore unknown fields
		FieldNameMatching: cbor.FieldNameMatchingCaseSensitive,
		MaxNestedLevels:   16,
		MaxArrayElements:  1 << 20,
		MaxMapPairs:       1 << 12,
	}.DecMode())
	// decodingFormat only decodes the format of a command.
	decodingFormat = must(cbor.DecOptions{
		IndefLength:      cbor.IndefLengthForbidden,
		MaxNestedLevels:  64,
		MaxArrayElements: 1 << 20,
		MaxMapPairs:      1 << 16,
	}.DecMode())
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // the options are constant, so any test would fail
	}
	return v
}

// EncodeCommand returns the canonical encoding of a command.
func EncodeCommand(cmd *Command) ([]byte, error) {
	b, err := encoding.Marshal(cmd)
	if err != nil {
		return nil, fmt.Errorf("encode command %s: %w", quoted(cmd.ID), err)
	}
	return b, nil
}

// DecodeCommand decodes the result of EncodeCommand. Errors: [ErrCommandFormat] for a command of a
// newer version, with a newer format or an unknown field; [ErrCommandDamaged] for other invalid
// data.
func DecodeCommand(b []byte) (*Command, error) {
	cmd := new(Command)
	err := decoding.Unmarshal(b, cmd)
	if err == nil && cmd.Format <= Format {
		return cmd, nil
	}

	if format, ok := commandFormat(b); ok && format > Format {
		return nil, fmt.Errorf("%w: format %d, but this version reads up to %d", ErrCommandFormat, format, Format)
	}
	if _, ok := errors.AsType[*cbor.UnknownFieldError](err); ok {
		// A node of the release that wrote the command applies it. If this node rejected it, their catalogs would diverge.
		return nil, fmt.Errorf("%w: it has an unknown field of a newer version", ErrCommandFormat)
	}

	if err == nil {
		err = errors.New("missing format")
	}
	return nil, fmt.Errorf("%w: %w", ErrCommandDamaged, err)
}

// commandFormat returns the format of a command that may contain unknown fields.
func commandFormat(b []byte) (int, bool) {
	var head struct {
		Format int `json:"format"`
	}
	if err := decodingFormat.Unmarshal(b, &head); err != nil {
		return 0, false
	}
	return head.Format, true
}
