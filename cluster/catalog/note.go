package catalog

import (
	"iter"
	"time"
)

// Note is a remark about one day of a package or an organization, such as an article or an outage.
// Charts show it.
type Note struct {
	ID     string `json:"id"`
	Date   string `json:"date"` // such as 2026-11-30
	Text   string `json:"text"`
	Shared bool   `json:"shared,omitempty"` // also visible to anyone with a shared link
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

// PackagesWithNotes returns an owner's packages that have notes. An empty owner selects all owners.
func (v *View) PackagesWithNotes(owner string) iter.Seq[*Package] {
	if owner == "" {
		return list[Package](v, byNotes, "")
	}
	return list[Package](v, byNotes, join(owner, ""))
}
