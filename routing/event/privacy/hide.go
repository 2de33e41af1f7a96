package privacy

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// shortestHidden is the minimum length of a value that is searched for in other texts. A shorter value, such as 7,
// would match by chance.
const shortestHidden = 8

// HideValue replaces the value of a variable with {name} in all texts of an event. It ignores values shorter than shortestHidden.
func HideValue(e *event.Event, name, value string) {
	value = strings.TrimSpace(value)
	if len(value) >= shortestHidden {
		secret{value: normalized(value), placeholder: "{" + name + "}"}.hideIn(e)
	}
}

// secret is a text that must not be stored. It is found regardless of case, and however many times it was URL-escaped.
type secret struct {
	value       string // normalized, and not empty
	placeholder string

	// digits are the characters of a number. A match next to one of them is part of a longer number, and isn't replaced.
	digits string
}

func (s secret) hideIn(e *event.Event) { replaceTexts(e, s.replaceIn) }

// replaceTexts hides something in all texts of an event, except the fields that [keepOurTexts] restores. So a newly added column is
// covered by default.
func replaceTexts(e *event.Event, hide func(text string) string) {
	before := *e
	e.Variables = slices.Clone(e.Variables)
	e.ReplaceTexts(hide)
	keepOurTexts(e, &before)

	if e.UniqueID != before.UniqueID { // events that differ only by the secret must stay apart
		e.UniqueID = event.HashedID(before.UniqueID)
	}
	if !slices.Equal(e.Variables, before.Variables) { // their names must stay sorted and distinct
		var set variables.Set
		set.AddAll(e.Variables)
		e.Variables = set.List()
	}
}

// keepOurTexts restores the fields that don't come from the client, and the fields that decide what counts. They may contain a
// secret by chance: an erased value "business" is also a network type.
func keepOurTexts(e, before *event.Event) {
	e.Owner, e.PackageID, e.Package, e.PackageType = before.Owner, before.PackageID, before.Package, before.PackageType
	e.PixelID, e.Pixel, e.Node, e.Region = before.PixelID, before.Pixel, before.Node, before.Region
	e.ClientClass, e.Sender, e.Uncounted, e.Exclusion = before.ClientClass, before.Sender, before.Uncounted, before.Exclusion
	e.NetworkType, e.NetworkSource, e.ImportID, e.Imported = before.NetworkType, before.NetworkSource, before.ImportID, before.Imported

	if isLookedUp := before.NetworkSource != "" && before.NetworkSource != event.FromImport; isLookedUp {
		e.State, e.City = before.State, before.City
		e.NetworkOwner, e.Company, e.CompanyDomain = before.NetworkOwner, before.Company, before.CompanyDomain
	}

	for _, known := range event.TypeNames {
		if before.Type == known {
			e.Type = known
		}
	}
	if e.Type == event.ManifestFetch { // the requests of a pull are joined by their version
		e.Version = before.Version
	}
}

func (s secret) isIn(text string) bool { return s.replaceIn(text) != text }

func (s secret) replaceIn(text string) string {
	if len(text) < len(s.value) {
		return text
	}

	plain := normalized(text)
	if !strings.Contains(plain, s.value) {
		return text
	}

	var out strings.Builder
	for {
		before, after, found := strings.Cut(plain, s.value)
		if !found {
			return out.String() + text
		}

		start, end := writtenLength(text, len(before)), writtenLength(text, len(before)+len(s.value))
		continuesNumber := strings.TrimRight(before, s.digits) != before || strings.TrimLeft(after, s.digits) != after
		if continuesNumber {
			out.WriteString(text[:end])
		} else {
			out.WriteString(text[:start] + s.placeholder)
		}
		text, plain = text[end:], after
	}
}

// normalized returns a text in the form in which texts are compared.
func normalized(text string) string {
	var plain strings.Builder
	plain.Grow(len(text))
	for text != "" {
		c, size := nextByte(text)
		plain.WriteByte(c)
		text = text[size:]
	}
	return plain.String()
}

// writtenLength returns how many bytes of text encode the first n bytes of its normalized form.
func writtenLength(text string, n int) (length int) {
	for range n {
		_, size := nextByte(text[length:])
		length += size
	}
	return length
}

// nextByte returns the first byte of a text's normalized form, and how many bytes of text encode it: "@", "%40" and
// "%2540" are the same.
func nextByte(text string) (c byte, size int) {
	c, size = variables.UnescapeByte(text)
	switch {
	case c == '+':
		return ' ', size
	case 'A' <= c && c <= 'Z':
		return c + 'a' - 'A', size
	}
	return c, size
}
