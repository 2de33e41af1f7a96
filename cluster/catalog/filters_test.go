package catalog

import "testing"

func TestANewFilterNeedsItsFormat(t *testing.T) {
	filterFormats["color"] = Format + 1
	defer delete(filterFormats, "color")

	for name, c := range map[string]struct {
		op   Op
		want int
	}{
		"an exclusion with it":    {Op{Exclusion: &Exclusion{Query: "city=Ulm&color!=red"}}, Format + 1},
		"a segment with it":       {Op{Segment: &Segment{Query: "color=red"}}, Format + 1},
		"an exclusion without it": {Op{Exclusion: &Exclusion{Query: "variable:color=red"}}, CorrectionsFormat},
		"a segment without it":    {Op{Segment: &Segment{Query: "city=color"}}, 1},
	} {
		if got := FormatOf([]Op{c.op}); got != c.want {
			t.Errorf("%s has format %d, want %d", name, got, c.want)
		}
	}
}
