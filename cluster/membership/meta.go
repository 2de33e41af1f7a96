package membership

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"unicode/utf8"
)

// MaxMetaBytes is the maximum size of a node's encoded metadata, which is memberlist's limit.
const MaxMetaBytes = 512

// ErrMeta is returned for metadata that is too large, or that can't be read.
var ErrMeta = errors.New("node metadata")

// Roles are a node's tasks in addition to serving downloads.
type Roles uint16

// The roles of nodes.
const (
	RoleVoter     Roles = 1 << iota // belongs to the consensus group
	RoleEligible                    // may become a voter
	RoleAnalytics                   // stores events and answers queries about them
	RoleDNS                         // responds to DNS queries for the base domain
)

// Has reports whether r includes all of other.
func (r Roles) Has(other Roles) bool { return r&other == other }

// Flags describe the state of a node.
type Flags uint16

// The flags of nodes.
const (
	FlagDraining Flags = 1 << iota // gets no new traffic
	FlagLeaving                    // is about to leave the cluster or stop
)

// Has reports whether f includes all of other.
func (f Flags) Has(other Flags) bool { return f&other == other }

// Head is the state of a node's catalog: its version, and the first bytes of its digest, which
// covers all commands up to that version.
type Head struct {
	Version uint64
	Digest  [8]byte
}

// Meta is the metadata that a node announces. The zero value of each field means unknown or
// disabled.
type Meta struct {
	ID     string // of the node's data directory
	Name   string // for people; unique among members
	Region string

	Roles Roles
	Flags Flags

	// Further ports, on the same address as the gossip port.
	ClusterPort, NATSPort, GatewayPort, AdminPort uint16

	Version string // of the program
	Formats [2]int // oldest and newest catalog format that it reads

	CatalogVersion uint64
	Digest         [8]byte // of the catalog at that version, its first bytes

	KeyGeneration int // newest generation of the cluster's key on this node
	KeyInUse      int // generation that it encrypts gossip with

	Started int64 // Unix time of the process's start, seconds

	// Extra holds numbers that other packages announce, under keys that those packages define. Unknown keys are preserved.
	Extra map[uint16]uint64
}

// Head returns the announced state of the catalog.
func (m Meta) Head() Head { return Head{m.CatalogVersion, m.Digest} }

// clone returns a copy that shares no memory with m.
func (m Meta) clone() Meta {
	m.Extra = maps.Clone(m.Extra)
	return m
}

// The fields of encoded metadata. A number is never reused for another field, and unknown fields
// are ignored, so that different versions can read each other's metadata.
const (
	fieldID uint64 = 1 + iota
	fieldName
	fieldRegion
	fieldRoles
	fieldFlags
	fieldClusterPort
	fieldNATSPort
	fieldGatewayPort
	fieldAdminPort
	fieldVersion
	fieldFormatOldest
	fieldFormatNewest
	fieldCatalogVersion
	fieldDigest
	fieldKeyGeneration
	fieldKeyInUse
	fieldStarted
	fieldExtra // this and all higher numbers are entries of Extra, numbered fieldExtra + key
)

// metaVersion is the first byte of the encoding. It only changes if nodes of the previous release must not read it.
const metaVersion = 1

// encode returns the version byte and the fields in ascending order. Each field is
// uvarint(field<<1 | kind) and a value: a uvarint for kind 0, or a uvarint length and that many
// bytes for kind 1. Zero values are omitted.
func (m Meta) encode() ([]byte, error) {
	b := make([]byte, 1, 160)
	b[0] = metaVersion
	number := func(field, v uint64) {
		if v != 0 {
			b = binary.AppendUvarint(b, field<<1)
			b = binary.AppendUvarint(b, v)
		}
	}
	text := func(field uint64, v string) {
		if v != "" {
			b = binary.AppendUvarint(b, field<<1|1)
			b = binary.AppendUvarint(b, uint64(len(v)))
			b = append(b, v...)
		}
	}

	for _, n := range []int{m.Formats[0], m.Formats[1], m.KeyGeneration, m.KeyInUse} {
		if n < 0 {
			return nil, fmt.Errorf("%w: a negative number", ErrMeta)
		}
	}

	text(fieldID, m.ID)
	text(fieldName, m.Name)
	text(fieldRegion, m.Region)
	number(fieldRoles, uint64(m.Roles))
	number(fieldFlags, uint64(m.Flags))
	number(fieldClusterPort, uint64(m.ClusterPort))
	number(fieldNATSPort, uint64(m.NATSPort))
	number(fieldGatewayPort, uint64(m.GatewayPort))
	number(fieldAdminPort, uint64(m.AdminPort))
	text(fieldVersion, m.Version)
	number(fieldFormatOldest, uint64(m.Formats[0]))
	number(fieldFormatNewest, uint64(m.Formats[1]))
	number(fieldCatalogVersion, m.CatalogVersion)
	if m.Digest != [8]byte{} {
		text(fieldDigest, string(m.Digest[:]))
	}
	number(fieldKeyGeneration, uint64(m.KeyGeneration))
	number(fieldKeyInUse, uint64(m.KeyInUse))
	number(fieldStarted, uint64(max(m.Started, 0)))
	for _, fact := range slices.Sorted(maps.Keys(m.Extra)) {
		number(fieldExtra+uint64(fact), m.Extra[fact])
	}

	if len(b) > MaxMetaBytes {
		return nil, fmt.Errorf("%w: %d bytes, but the limit is %d; shorten --name or --region", ErrMeta, len(b), MaxMetaBytes)
	}
	validText := utf8.ValidString(m.ID) && utf8.ValidString(m.Name) && utf8.ValidString(m.Region) && utf8.ValidString(m.Version)
	if !validText {
		return nil, fmt.Errorf("%w: not valid UTF-8", ErrMeta)
	}
	return b, nil
}

// decodeMeta decodes the result of encode, and ignores unknown fields.
func decodeMeta(b []byte) (Meta, error) {
	var m Meta
	if len(b) > MaxMetaBytes {
		return m, fmt.Errorf("%w: %d bytes", ErrMeta, len(b))
	}
	if len(b) == 0 || b[0] != metaVersion {
		return m, fmt.Errorf("%w: version is not %d; another program or a newer version is using this cluster's key", ErrMeta, metaVersion)
	}

	b = b[1:]
	for len(b) > 0 {
		tag, n := binary.Uvarint(b)
		if n <= 0 {
			return m, fmt.Errorf("%w: truncated", ErrMeta)
		}
		b = b[n:]

		v, n := binary.Uvarint(b)
		if n <= 0 {
			return m, fmt.Errorf("%w: truncated", ErrMeta)
		}
		b = b[n:]

		isNumber := tag&1 == 0
		if isNumber {
			m.setNumber(tag>>1, v)
			continue
		}

		if v > uint64(len(b)) {
			return m, fmt.Errorf("%w: truncated", ErrMeta)
		}
		if err := m.setText(tag>>1, b[:v]); err != nil {
			return m, err
		}
		b = b[v:]
	}

	if m.ID == "" {
		return m, fmt.Errorf("%w: missing node ID", ErrMeta)
	}
	return m, nil
}

func (m *Meta) setNumber(field, v uint64) {
	switch field {
	case fieldRoles:
		m.Roles = Roles(v)
	case fieldFlags:
		m.Flags = Flags(v)
	case fieldClusterPort:
		m.ClusterPort = uint16(v)
	case fieldNATSPort:
		m.NATSPort = uint16(v)
	case fieldGatewayPort:
		m.GatewayPort = uint16(v)
	case fieldAdminPort:
		m.AdminPort = uint16(v)
	case fieldFormatOldest:
		m.Formats[0] = smallInt(v)
	case fieldFormatNewest:
		m.Formats[1] = smallInt(v)
	case fieldCatalogVersion:
		m.CatalogVersion = v
	case fieldKeyGeneration:
		m.KeyGeneration = smallInt(v)
	case fieldKeyInUse:
		m.KeyInUse = smallInt(v)
	case fieldStarted:
		m.Started = int64(v & math.MaxInt64)
	default:
		fact := field - fieldExtra
		isExtra := field >= fieldExtra && fact <= math.MaxUint16
		if isExtra && v != 0 {
			if m.Extra == nil {
				m.Extra = make(map[uint16]uint64)
			}
			m.Extra[uint16(fact)] = v
		}
	}
}

func (m *Meta) setText(field uint64, b []byte) error {
	var to *string
	switch field {
	case fieldID:
		to = &m.ID
	case fieldName:
		to = &m.Name
	case fieldRegion:
		to = &m.Region
	case fieldVersion:
		to = &m.Version
	case fieldDigest:
		if len(b) != len(m.Digest) {
			return fmt.Errorf("%w: a digest of %d bytes", ErrMeta, len(b))
		}
		copy(m.Digest[:], b)
		return nil
	default:
		return nil
	}

	if !utf8.Valid(b) {
		return fmt.Errorf("%w: not valid UTF-8", ErrMeta)
	}
	*to = string(b)
	return nil
}

// smallInt limits v to an int32. Only forged metadata has larger values, which must not overflow.
func smallInt(v uint64) int { return int(min(v, math.MaxInt32)) }
