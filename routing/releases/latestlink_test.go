package releases

import "testing"

func TestLatestLinksOfEachHost(t *testing.T) {
	for link, want := range map[string]string{
		"https://github.com/a/r/releases/latest/download/r.tgz?x=1":          "r.tgz",
		"https://git.test/a/r/releases/download/latest/r.tgz":                "r.tgz",
		"https://git.test/a/r/-/releases/permalink/latest/downloads/bin/r.x": "bin/r.x",
		"https://github.com/a/r/releases/download/latest/r.tgz":              "", // a tag
		"https://git.test/a/r/releases/download/v1.0/r.tgz":                  "",
	} {
		if _, got, ok := CutLatestLink(link); got != want || ok != (want != "") {
			t.Errorf("%s: got %q, want %q", link, got, want)
		}
	}
}
