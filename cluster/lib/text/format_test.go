package text

import (
	"testing"
	"unicode"
)

func TestFormats(t *testing.T) {
	for i, tc := range [][2]string{
		{Some([]string{"a", "b"}, 2), "a, b"},
		{Some([]string{"a", "b", "c"}, 2), "a, b and 1 more"},
		{Clip("äö", 4), "äö"},
		{Clip("äö", 3), "ä…"},
		{ReplaceFunc("a\tb", unicode.IsControl, ' '), "a b"},
		{Letters("User-Agent_2"), "useragent2"},
		{Sentence("über all."), "Über all."},
		{Sentence("no"), "No."},
		{Sentence(""), ""},
	} {
		if tc[0] != tc[1] {
			t.Errorf("case %d: got %q, want %q", i, tc[0], tc[1])
		}
	}
}
