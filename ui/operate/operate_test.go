package operate

import "testing"

func TestPositionOf(t *testing.T) {
	for _, c := range []struct {
		message, query string
		line, column   int
	}{
		{"Parser Error", "select", 0, 0},
		{"x\n\nLINE 1: SELECT foo FROM events\n               ^", "SELECT foo FROM events", 1, 8},
		{"x\n\nLINE 3: ...ere bar = 1\n               ^", "select 1\nfrom events\nwhere x and where bar = 1", 3, 19},
		{"x\n\nLINE 1: é, foo\n           ^", "é, foo", 1, 4},
		{"x\n\nLINE 9: foo\n        ^", "foo", 0, 0},
		{"x\n\nLINE 1: other\n        ^", "foo", 1, 1},
	} {
		if line, column := positionOf(c.message, c.query); line != c.line || column != c.column {
			t.Errorf("%q is at %d:%d, want %d:%d", c.message, line, column, c.line, c.column)
		}
	}
}

func TestShareIsRoundedDown(t *testing.T) {
	for _, c := range []struct {
		up, down int
		want     string
	}{{0, 0, "–"}, {1440, 0, "100%"}, {1439, 1, "99.93%"}, {129_599, 1, "99.99%"}, {1, 1, "50%"}, {0, 7, "0%"}} {
		if got := share(c.up, c.down); got != c.want {
			t.Errorf("share(%d, %d) = %s, want %s", c.up, c.down, got, c.want)
		}
	}
}
