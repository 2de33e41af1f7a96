package catalog

import (
	"iter"
	"time"
)

// Segment is a named set of filters for statistics.
type Segment struct {
	ID    string `json:"id"`
	Owner string `json:"owner" memory:"shared"`
	Name  string `json:"name"`  // unique within an owner
	Query string `json:"query"` // of the page's address: "country=DE&client!=pip"

	Meta
}

// Share lets anyone with the link view the statistics of one package or segment without signing
// in.
type Share struct {
	ID        string `json:"id"`
	Owner     string `json:"owner" memory:"shared"`
	PackageID string `json:"package_id,omitempty"` // one of the two is set
	SegmentID string `json:"segment_id,omitempty"`
	Hash      string `json:"hash" audit:"secret"` // SHA-256 of the link's secret, hex

	Meta
}

func (s *Segment) kind() Kind    { return KindSegment }
func (s *Segment) id() string    { return s.ID }
func (s *Segment) label() string { return s.Owner + "/" + s.Name }

func (s *Segment) check(c *checker, before object) {
	s.Owner = c.owner(s.Owner)
	c.required("name", s.Name, MaxNameBytes)
	c.required("query", s.Query, MaxLongTextBytes)
	if other := c.tx.SegmentByName(s.Owner, s.Name); other != nil && other.ID != s.ID {
		c.fail("name", CodeNameAlreadyExists, "%s already has a saved filter with this name: segment %s", quoted(s.Owner), quoted(other.ID))
	}
	if b, ok := before.(*Segment); ok && b.Owner != s.Owner {
		c.fail("owner", CodeOperationInvalid, "the owner of a saved filter can't be changed; create a new one")
	}
}

// cascade deletes the links to a deleted segment.
func (s *Segment) cascade(tx *transaction, after object) {
	if after == nil {
		tx.endShares(s.Owner, func(sh *Share) bool { return sh.SegmentID == s.ID })
	}
}

func (s *Share) kind() Kind    { return KindShare }
func (s *Share) id() string    { return s.ID }
func (s *Share) label() string { return s.Owner + "/" + s.ID }

func (s *Share) check(c *checker, before object) {
	s.Owner = c.owner(s.Owner)
	c.secretHash(s, s.Hash)
	switch {
	case (s.PackageID == "") == (s.SegmentID == ""):
		c.fail("package_id", CodeOperationInvalid, "set either package_id or segment_id")
	case s.PackageID != "":
		if p := c.tx.Package(s.PackageID); p == nil || p.Owner != s.Owner {
			c.fail("package_id", CodePackageNotFound, "%s has no package with the ID %s", quoted(s.Owner), quoted(s.PackageID))
		}
	default:
		if g := c.tx.Segment(s.SegmentID); g == nil || g.Owner != s.Owner {
			c.fail("segment_id", CodeNotFound, "%s has no saved filter with the ID %s", quoted(s.Owner), quoted(s.SegmentID))
		}
	}
	if b, ok := before.(*Share); ok && (b.Owner != s.Owner || b.PackageID != s.PackageID || b.SegmentID != s.SegmentID) {
		c.fail("package_id", CodeOperationInvalid, "the package or saved filter of a link can't be changed; create a new link")
	}
}

// endShares deletes an owner's matching links.
func (tx *transaction) endShares(owner string, which func(*Share) bool) {
	for sh := range tx.SharesOf(owner) {
		if which(sh) {
			tx.remove(sh)
		}
	}
}

// endSegments deletes the segments and links of a deleted owner.
func (tx *transaction) endSegments(owner string) {
	tx.endShares(owner, func(*Share) bool { return true })
	removeAll(tx, tx.SegmentsOf(owner))
}

// Segment returns the segment with an ID, or nil.
func (v *View) Segment(id string) *Segment { return get[Segment](v, byID, id) }

// SegmentByName returns the segment with an owner and a name, or nil.
func (v *View) SegmentByName(owner, name string) *Segment {
	return get[Segment](v, byOwner, join(owner, name))
}

// SegmentsOf returns an owner's segments, ordered by name.
func (v *View) SegmentsOf(owner string) iter.Seq[*Segment] {
	return list[Segment](v, byOwner, join(owner, ""))
}

// Share returns the link with an ID, or nil.
func (v *View) Share(id string) *Share { return get[Share](v, byID, id) }

// ShareByHash returns the link with the SHA-256 of its secret, in hex, or nil.
func (v *View) ShareByHash(hex string) *Share { return get[Share](v, byHash, hex) }

// SharesOf returns an owner's links, ordered by ID.
func (v *View) SharesOf(owner string) iter.Seq[*Share] {
	return list[Share](v, byOwner, join(owner, ""))
}

// Note is a remark about one day of a package or an organization, such as an article or an outage.
// Charts show it.
type Note struct {
	ID     string `json:"id"`
	Date   string `json:"date"` // such as 2026-11-30
	Text   string `json:"text"`
	Shared bool   `json:"shared,omitempty"` // also visible on shared links, to anyone who has one
}

func (c *checker) notes(notes []Note) {
	if !c.count("notes", len(notes), MaxNotes, "notes", "delete old ones") {
		return
	}
	ids := make(map[string]bool)
	for i, n := range notes {
		c.unique(at("notes", i, "id"), n.ID, ids)
		if _, err := time.Parse(time.DateOnly, n.Date); err != nil {
			c.fail(at("notes", i, "date"), CodeTimeInvalid, "%s is not a date; use one such as 2026-11-30", quoted(n.Date))
		}
		c.required(at("notes", i, "text"), n.Text, MaxDescriptionBytes)
	}
}

// PackagesWithNotes returns an owner's packages that have notes, or those of all owners for "".
func (v *View) PackagesWithNotes(owner string) iter.Seq[*Package] {
	if owner == "" {
		return list[Package](v, byNotes, "")
	}
	return list[Package](v, byNotes, join(owner, ""))
}
