package repository

import (
	"strings"
	"testing"
)

func TestMainPackage(t *testing.T) {
	release := func(suite, tag, names string) (files []Entry) {
		for name := range strings.FieldsSeq(names) {
			files = append(files, Entry{Name: name, Suite: suite, Tag: tag})
		}
		return files
	}
	stable := func(names string) []Entry { return release(Stable, "v2", names) }

	for _, c := range []struct {
		name, project string
		files         []Entry
		want          string
	}{
		{name: "the project's name wins", project: "Kite_Line", files: stable("kl kite-line-dbgsym kite-line"), want: "kite-line"},
		{
			name:    "a program wins over its parts",
			project: "kite",
			files:   stable("kite-dbg kite-devel kite-doc kite-libs libkite1 kite-server"),
			want:    "kite-server",
		},
		{name: "the program may have another name", project: "kite", files: stable("kite-common libkite1 windlass-gui windlass"), want: "windlass"},
		{name: "a bundled dependency loses", project: "kite", files: stable("jq kite-cli"), want: "kite-cli"},
		{
			name:    "a library wins over its headers",
			project: "kite",
			files:   stable("libkite-dev libkite1.2-0-dbgsym libkite1.2-0"),
			want:    "libkite1.2-0",
		},
		{
			name:    "the project's name isn't a role",
			project: "libre-data",
			files:   stable("helper libre-data-dbg libre-data-cli"),
			want:    "libre-data-cli",
		},
		{
			name:    "a renamed package has its new name",
			project: "kite",
			files:   append(stable("kite-cli"), release(Stable, "v1", "kite")...),
			want:    "kite-cli",
		},
		{
			name:    "a release without the program is skipped",
			project: "kite",
			files:   append(stable("kite-doc"), release(Stable, "v1", "kite")...),
			want:    "kite",
		},
		{name: "a pre-release loses", project: "kite", files: append(stable("libkite1"), release(Next, "v3-rc1", "kite")...), want: "libkite1"},
		{
			name:    "a file that is left out isn't named",
			project: "kite",
			files:   []Entry{{Name: "kite", Omitted: addedLater}},
			want:    "",
		},
	} {
		if got := MainPackage(c.files, "", c.project); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
