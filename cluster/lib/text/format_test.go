package text

import (
	"testing"
	"unicode"
)

func TestFormats(t *testing.T) {
	for _, tc := range []struct{ name, got, want string }{
		{"Count uses the singular for one", Count(1, "event", "events"), "1 event"},
		{"Count doesn't separate thousands", Count(2000, "event", "events"), "2000 events"},
		{"Some lists all names within the limit", Some([]string{"a", "b"}, 2), "a, b"},
		{"Some counts the names beyond the limit", Some([]string{"a", "b", "c"}, 2), "a, b and 1 more"},
		{"Clip keeps a text that fits", Clip("äö", 4), "äö"},
		{"Clip doesn't cut within a character", Clip("äö", 3), "ä…"},
		{"ReplaceFunc replaces the characters that match", ReplaceFunc("a\tb", unicode.IsControl, ' '), "a b"},
		{"Letters drops punctuation and case", Letters("User-Agent_2"), "useragent2"},
		{"Sentence capitalizes any letter and keeps one full stop", Sentence("über all."), "Über all."},
		{"Sentence adds a full stop", Sentence("no"), "No."},
		{"Sentence leaves an empty text empty", Sentence(""), ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.got != tc.want {
				t.Errorf("formatted text: got %q, want %q", tc.got, tc.want)
			}
		})
	}
}
