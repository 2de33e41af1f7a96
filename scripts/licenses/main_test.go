package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, content := range files {
		os.MkdirAll(filepath.Dir(name), 0o700)
		require.NoError(t, os.WriteFile(name, []byte(content), 0o600))
	}
}

// enterRepository changes into a small repository. Its modules are folders, so that `go list` downloads nothing.
func enterRepository(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	t.Setenv("GOPROXY", "off")

	goMod := "module example.org/gate\ngo 1.24.0\n"
	for folder, name := range map[string]string{"all": "example.org/all", "win": "example.org/win", "check": "example.org/check", "duck": duckDBModule} {
		goMod += "require " + name + " v0.3.0\nreplace " + name + " => ./" + folder + "\n"
		write(t, map[string]string{folder + "/go.mod": "module " + name, folder + "/license.go": "package unwanted"})
	}
	write(t, map[string]string{
		"go.mod":                          goMod,
		"LICENSE":                         "shared terms",
		noticesFile:                       "",
		keptFolder + "/gate.txt":          "Gate\nFor go1.24 and " + duckDBModule + "@v0.3.0.\n-- parser --\nkept terms\n-- LICENSE --\n",
		"node/tallygate/main.go":          `package main; import _ "example.org/all/outer/inner"`,
		"node/tallygate/main_test.go":     `package main; import _ "example.org/check"`,
		"node/tallygate/main_windows.go":  `package main; import _ "example.org/win"`,
		"node/tallygate/store_arm64.go":   "//go:build cgo\n\npackage main; import _ \"" + duckDBModule + `"`,
		"all/COPYING":                     "  shared\r\nterms\r\n",
		"all/NOTICE.txt":                  "a notice",
		"all/PATENTS":                     "a patent grant",
		"all/outer/FORK_LICENSE":          "outer terms",
		"all/outer/inner/inner.go":        "// Copyright Kim\n\n// Permission is hereby granted\n\n// No warranty\n//\n// unwanted\npackage inner",
		"all/unused/LICENSE":              "unwanted",
		"check/LICENSE":                   "unwanted",
		"win/LICENSES/MPL-2.0.txt":        "Mozilla Public License",
		"duck/LICENSE":                    "server terms",
		"ui/node_modules/plot/LICENSE.md": "script terms",

		"ui/package-lock.json": `{"packages": {"": {}, "node_modules/plot": {}, "node_modules/simple-icons": {}, "node_modules/unwanted": {"dev": true}}}`,

		"ui/node_modules/simple-icons/LICENSE":                "shared terms",
		"ui/node_modules/simple-icons/data/simple-icons.json": `[{"title": "unwanted"}, {"title": "unwanted", "license": {"type": "CC-BY-NC-4.0"}}, {"title": "Rocket", "license": {"type": "CC-BY-4.0"}}]`,
	})
}

func generate(t *testing.T) string {
	t.Helper()
	require.NoError(t, run(false))
	document, _ := os.ReadFile(noticesFile)
	return string(document)
}

func TestNoticesOfAllBuildsAppearOnce(t *testing.T) {
	enterRepository(t)
	document := generate(t)

	for _, want := range []string{
		"shared", "kept terms", "a notice", "a patent grant", "outer terms", "server terms", "script terms",
		"Copyright Kim\n\nPermission is hereby granted\n\nNo warranty",
		"Go module example.org/all v0.3.0\n  [2] COPYING", "Text [2]\n\nshared terms",
		"go mod download", "example.org/win@v0.3.0",
		"Rocket\n  License: https://spdx.org/licenses/CC-BY-4.0",
	} {
		if n := strings.Count(document, want); n != 1 {
			t.Errorf("%q appears %d times in:\n%s", want, n, document)
		}
	}
	if strings.Contains(document, "unwanted") {
		t.Errorf("a text belongs to nothing that ships:\n%s", document)
	}
}

func TestNoticesAreFreshOnAnotherMachineUntilOneChanges(t *testing.T) {
	enterRepository(t)
	document := generate(t)

	enterRepository(t)
	t.Setenv("GOOS", "plan9")
	write(t, map[string]string{noticesFile: document})
	if err := run(true); err != nil {
		t.Errorf("in another folder and on another system: %v", err)
	}

	write(t, map[string]string{"all/NOTICE.txt": "another"})
	assert.ErrorContains(t, run(true), "is stale: run 'make licenses'", "after a change")
}

func TestCheckNamesWhatIsMissing(t *testing.T) {
	all := builds
	builds = builds[:1] // each build costs two runs of go list
	t.Cleanup(func() { builds = all })

	for _, tt := range []struct{ name, file, content, want string }{
		{name: "a module with only a notice and nested licenses", file: "all/COPYING", content: "", want: "example.org/all v0.3.0: has no license file"},
		{name: "a script without a license", file: "ui/node_modules/plot/LICENSE.md", content: "", want: "plot: has no license file"},
		{
			name:    "another DuckDB",
			file:    keptFolder + "/gate.txt",
			content: "go1.24 " + duckDBModule + "@v0.2.0",
			want:    "no notices for " + duckDBModule + "@v0.3.0",
		},
		{name: "another Go", file: keptFolder + "/gate.txt", content: "go1.23 " + duckDBModule + "@v0.3.0", want: "no notices for go1.24"},
		{
			name:    "new data",
			file:    "node/tallygate/data.go",
			content: "package main\nimport _ \"embed\"\n//go:embed towns.csv\nvar towns string",
			want:    "towns.csv is embedded",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			enterRepository(t)
			write(t, map[string]string{tt.file: tt.content, "node/tallygate/towns.csv": "Oslo"})

			assert.ErrorContains(t, run(true), tt.want)
		})
	}
}

func TestScanPrintsFilesAndCommentsWithLicenses(t *testing.T) {
	source := &fstest.MapFile{Data: []byte("/* Sorts.\n *\n * Copyright Lou\n * Redistribution and use\n */\nint sorted;\n")}
	var out strings.Builder
	err := scan(&out, fstest.MapFS{"LICENSE": {Data: []byte("terms")}, "sort/a.cpp": source, "sort/b.cpp": source})

	const want = "\n-- LICENSE --\nterms\n\n-- sort/a.cpp --\nCopyright Lou\nRedistribution and use\n"
	require.NoError(t, err)
	assert.Equal(t, want, out.String())
}
