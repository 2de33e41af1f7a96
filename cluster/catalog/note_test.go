package catalog

import (
	"errors"
	"slices"
	"testing"
)

func TestMistakesInNotes(t *testing.T) {
	noted := func(notes ...Note) Op { return putWith(pkg("acme", "noted"), func(p *Package) { p.Notes = notes }) }
	checkRefusals(t, operator(), []refusalCase{
		{"no date", noted(Note{ID: "n", Text: "x"}), CodeTimeInvalid, "notes[0].date"},
		{"a day that doesn't exist", noted(Note{ID: "n", Date: "2026-02-30", Text: "x"}), CodeTimeInvalid, "notes[0].date"},
		{"no text", noted(Note{ID: "n", Date: "2026-11-30"}), CodeFieldIsEmpty, "notes[0].text"},
		{"a duplicate ID", noted(Note{ID: "n", Date: "2026-11-30", Text: "x"}, Note{ID: "n", Date: "2026-11-30", Text: "y"}), CodeDuplicate, "notes[1].id"},
		{"too many notes", noted(make([]Note, MaxNotes+1)...), CodeTooMany, "notes"},
		{"an invalid date in a note of an organization", Op{Organization: &Organization{ID: "new", Name: "new", Notes: []Note{{ID: "n", Date: "today", Text: "x"}}}}, CodeTimeInvalid, "notes[0].date"},
	})
}

func TestLogsBeforeUpdateChecksReplayWithoutThem(t *testing.T) {
	checks := putWith(pkg("acme", "rocket"), func(p *Package) {
		p.Routes = []Route{{ID: "r", Kind: CheckRoute, IncomingPath: "/check", LatestVersion: "1"}}
	})
	for format, want := range map[int][]Code{2: {CodeRouteKind}, 3: nil} {
		cmd := NewCommand(testTime, operator(), org("acme"), checks)
		cmd.Format = format
		if r, _ := NewStore().Apply(cmd); !slices.Equal(codes(r.Errors), want) {
			t.Errorf("update checks in format %d: %v, want %v", format, r.Errors, want)
		}
	}
}

// A node stops at a command that needs an upgrade, but skips a damaged one.
func TestNewerCommandIsNotReportedAsDamaged(t *testing.T) {
	for _, tt := range []struct {
		value any
		want  error
	}{
		{map[string]any{"format": Format}, nil},
		{map[string]any{"format": Format + 1}, ErrCommandFormat},
		{map[string]any{"format": Format + 1, "ops": "of another type"}, ErrCommandFormat},
		{map[string]any{"format": Format, "unknown": 1}, ErrCommandFormat},
		{map[string]any{"format": Format, "ops": "of another type"}, ErrCommandDamaged},
		{"text", ErrCommandDamaged},
	} {
		if _, err := DecodeCommand(must(encoding.Marshal(tt.value))); !errors.Is(err, tt.want) {
			t.Errorf("%v: got %v, want %v", tt.value, err, tt.want)
		}
	}
}
