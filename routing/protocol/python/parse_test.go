package python

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func mustURL(s string) *url.URL {
	u, err := url.Parse(s)
	if err != nil {
		panic(err)
	}
	return u
}

func manyLinks(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `<a href="rocket_skates-1.%d.tar.gz">x</a>`, i)
	}
	return b.String()
}

func TestNormalized(t *testing.T) {
	for in, want := range map[string]string{
		"skates": "skates", "Skates": "skates", "rocket_skates": "rocket-skates", "rocket.-_skates": "rocket-skates",
		"rocket-skates": "rocket-skates", "rocket--skates": "rocket-skates", "A": "a", "3to2": "3to2",
		"": "", "-a": "", "a-": "", "a b": "", "a/b": "", "é": "", "a\x00b": "", strings.Repeat("a", 256): "",
	} {
		got, ok := normalized(in)
		assert.Equal(t, want, got, "normalized(%q)", in)
		assert.Equal(t, want != "", ok, "whether %q is a valid name", in)
	}
}

func TestParseFileName(t *testing.T) {
	for _, tt := range []struct {
		name, project  string
		want           distribution
		platform, arch string
	}{
		{
			name:    "six-1.16.0-py2.py3-none-any.whl",
			project: "six",
			want:    distribution{kind: wheel, version: "1.16.0", python: "py2.py3", abi: "none", platform: "any"},
		},
		{
			name:     "numpy-1.26.4-cp312-cp312-manylinux_2_17_x86_64.manylinux2014_x86_64.whl",
			project:  "numpy",
			want:     distribution{kind: wheel, version: "1.26.4", python: "cp312", abi: "cp312", platform: "manylinux_2_17_x86_64.manylinux2014_x86_64"},
			platform: "linux",
			arch:     "amd64",
		},
		{
			name:     "numpy-1.26.4-cp312-cp312-musllinux_1_1_aarch64.whl",
			project:  "numpy",
			want:     distribution{kind: wheel, version: "1.26.4", python: "cp312", abi: "cp312", platform: "musllinux_1_1_aarch64"},
			platform: "linux",
			arch:     "arm64",
		},
		{
			name:     "numpy-1.26.4-cp312-cp312-macosx_11_0_arm64.whl",
			project:  "numpy",
			want:     distribution{kind: wheel, version: "1.26.4", python: "cp312", abi: "cp312", platform: "macosx_11_0_arm64"},
			platform: "macos",
			arch:     "arm64",
		},
		{
			name:     "x-1-cp39-abi3-macosx_10_9_universal2.whl",
			project:  "x",
			want:     distribution{kind: wheel, version: "1", python: "cp39", abi: "abi3", platform: "macosx_10_9_universal2"},
			platform: "macos",
		},
		{
			name:     "x-1-cp39-abi3-macosx_10_9_x86_64.macosx_11_0_arm64.whl",
			project:  "x",
			want:     distribution{kind: wheel, version: "1", python: "cp39", abi: "abi3", platform: "macosx_10_9_x86_64.macosx_11_0_arm64"},
			platform: "macos",
		},
		{
			name:     "x-1-cp39-cp39-win_amd64.whl",
			project:  "x",
			want:     distribution{kind: wheel, version: "1", python: "cp39", abi: "cp39", platform: "win_amd64"},
			platform: "windows",
			arch:     "amd64",
		},
		{
			name:     "x-1-cp39-cp39-win32.whl",
			project:  "x",
			want:     distribution{kind: wheel, version: "1", python: "cp39", abi: "cp39", platform: "win32"},
			platform: "windows",
			arch:     "386",
		},
		{
			name:     "x-1-cp313-cp313-ios_13_0_arm64_iphoneos.whl",
			project:  "x",
			want:     distribution{kind: wheel, version: "1", python: "cp313", abi: "cp313", platform: "ios_13_0_arm64_iphoneos"},
			platform: "ios",
			arch:     "arm64",
		},
		{
			name:     "x-1-cp313-cp313-android_21_arm64_v8a.whl",
			project:  "x",
			want:     distribution{kind: wheel, version: "1", python: "cp313", abi: "cp313", platform: "android_21_arm64_v8a"},
			platform: "android",
			arch:     "arm64",
		},
		{
			name:     "torch-2.0.0+cu118-cp311-cp311-linux_x86_64.whl",
			project:  "torch",
			want:     distribution{kind: wheel, version: "2.0.0+cu118", python: "cp311", abi: "cp311", platform: "linux_x86_64"},
			platform: "linux",
			arch:     "amd64",
		},
		{
			name:    "x-1.0-2local-py3-none-any.whl",
			project: "x",
			want:    distribution{kind: wheel, version: "1.0", build: "2local", python: "py3", abi: "none", platform: "any"},
		},
		{name: "x-1.0-local-py3-none-any.whl", project: "x", want: distribution{kind: wheel}},
		{name: "x-y-1.0-py3-none-any.whl", project: "x", want: distribution{kind: wheel}},
		{name: "x-1-2-3-py3-none-any.whl", project: "x", want: distribution{kind: wheel}},
		{name: "x-1--py3-none-any.whl", project: "x", want: distribution{kind: wheel}},
		{
			name:    "x-1-py3-none-linux_x86_64.win_amd64.whl",
			project: "x",
			want:    distribution{kind: wheel, version: "1", python: "py3", abi: "none", platform: "linux_x86_64.win_amd64"},
			arch:    "amd64",
		},
		{name: "x-.tar.gz", project: "x", want: distribution{kind: sdist}},
		{name: "x.egg", project: "x", want: distribution{kind: egg}},
		{name: "x-y.egg", project: "x", want: distribution{kind: egg}},
		{name: "broken.whl", project: "broken", want: distribution{kind: wheel}},
		{name: "rocket_skates-1.0.tar.gz", project: "rocket-skates", want: distribution{kind: sdist, version: "1.0"}},
		{name: "Rocket-Skates-1.0rc1.post2.zip", project: "rocket-skates", want: distribution{kind: sdist, version: "1.0rc1.post2"}},
		{name: "foo-2-1.0.tar.gz", project: "foo-2", want: distribution{kind: sdist, version: "1.0"}},
		{name: "foo-2-1.0.tar.gz", project: "foo", want: distribution{kind: sdist, version: "2-1.0"}},
		{name: "other-1.0.tar.bz2", project: "foo", want: distribution{kind: sdist, version: "1.0"}},
		{name: "foo-v1.0.tgz", project: "foo", want: distribution{kind: sdist, version: "v1.0"}},
		{name: "foo-1!2.0.tar.xz", project: "foo", want: distribution{kind: sdist, version: "1!2.0"}},
		{name: "foo.tar.gz", project: "foo", want: distribution{kind: sdist}},
		{name: "foo-latest.tar.gz", project: "foo", want: distribution{kind: sdist}},
		{name: "foo-1.0.linux-x86_64.tar.gz", project: "foo", want: distribution{kind: sdist, version: "1.0"}},
		{name: "foo-1.0-py2.7-win32.egg", project: "foo", want: distribution{kind: egg, version: "1.0"}},
		{name: "foo-1.0.win32-py2.7.exe", project: "foo", want: distribution{kind: installer, version: "1.0"}},
		{name: "foo-1.0.win-amd64-py2.7.msi", project: "foo", want: distribution{kind: installer, version: "1.0"}},
		{name: "foo-1.0-1.noarch.rpm", project: "foo", want: distribution{kind: installer, version: "1.0-1"}},
		{name: "foo-1.0.txt", project: "foo", want: distribution{}},
		{name: ".whl", project: "foo", want: distribution{}},
	} {
		got := parseFileName(tt.name, tt.project)
		if got != tt.want {
			t.Errorf("%s of %s:\n got %+v\nwant %+v", tt.name, tt.project, got, tt.want)
		}
		platform, arch := got.system()
		assert.Equal(t, tt.platform, platform, "platform of %s", tt.name)
		assert.Equal(t, tt.arch, arch, "architecture of %s", tt.name)
	}
}

func TestNegotiate(t *testing.T) {
	const (
		j = "application/vnd.pypi.simple.v1+json"
		h = "application/vnd.pypi.simple.v1+html"
	)
	for _, tt := range []struct {
		name   string
		accept []string
		want   format
	}{
		{"no header", nil, legacyHTML},
		{"empty header", []string{""}, legacyHTML},
		{"any", []string{"*/*"}, legacyHTML},
		{"Java's default", []string{"text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"}, legacyHTML},
		{"pip", []string{j + ", " + h + "; q=0.1, text/html; q=0.01"}, jsonV1},
		{"uv", []string{j + ", " + h + ";q=0.2, text/html;q=0.01"}, jsonV1},
		{"old pip", []string{"text/html"}, legacyHTML},
		{"browser", []string{"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"}, legacyHTML},
		{"JSON only", []string{j}, jsonV1},
		{"latest JSON", []string{"application/vnd.pypi.simple.latest+json"}, jsonV1},
		{"latest HTML", []string{"application/vnd.pypi.simple.latest+html"}, htmlV1},
		{"unsupported version preferred", []string{"application/vnd.pypi.simple.v2+json, " + h + ";q=0.5"}, htmlV1},
		{"upper case", []string{strings.ToUpper(j)}, jsonV1},
		{"several headers", []string{"text/html;q=0.1", j + ";q=0.9"}, jsonV1},
		{"equal weights", []string{"text/html, " + h + ", " + j}, jsonV1},
		{"any application type", []string{"application/*"}, jsonV1},
		{"any text type", []string{"text/*"}, legacyHTML},
		{"any but JSON", []string{"*/*, " + j + ";q=0"}, legacyHTML},
		{"any but HTML", []string{"*/*, text/html;q=0, " + h + ";q=0"}, jsonV1},
		{"specific type before any, equal weights", []string{"*/*, " + j}, jsonV1},
		{"unsupported type", []string{"application/json"}, noFormat},
		{"JSON refused", []string{j + ";q=0"}, noFormat},
		{"malformed weight", []string{j + ";q=x"}, noFormat},
		{"weight out of range", []string{j + ";q=2"}, noFormat},
		{"other parameters", []string{"text/html;level=1;q=0.5"}, legacyHTML},
		{"spaces and empty items", []string{" , ," + j + " ; q=1.0 ,"}, jsonV1},
	} {
		if got := negotiate(tt.accept); got != tt.want {
			t.Errorf("%s: got format %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestParseHTML(t *testing.T) {
	const page = `<!DOCTYPE html><html><head>
<meta name="pypi:repository-version" content="1.1">
<meta name="pypi:project-status" content="deprecated">
<base href="/pool/"><base href="/ignored/">
</head><body>
<a href="x-1.0.tar.gz#sha256=` + sum + `&amp;egg=x" data-requires-python="&gt;=3.8">x-1.0.tar.gz</a>
<A HREF='https://files.example/x-1.1-py3-none-any.whl' data-yanked data-core-metadata="sha256=` + sum2 + `" data-gpg-sig=true>x-1.1-py3-none-any.whl</A>
<a href="x-1.2+b.zip" data-yanked="broken" data-dist-info-metadata="true" data-core-metadata="false">
<a href="/download?id=7">x-1.3.tar.gz</a>
<a href="x-1.0.tar.gz">twice</a>
</body>`
	got, err := parseHTML([]byte(page), mustURL("https://index.example/simple/x/"), "x")
	require.NoError(t, err)
	metadata := &flagOr[hashes]{true, hashes{"sha256=" + sum2}}
	want := []*file{
		{Name: "x-1.0.tar.gz", URL: "https://index.example/pool/x-1.0.tar.gz", host: "index.example", Hashes: hashes{"sha256=" + sum}, RequiresPython: ">=3.8", dist: distribution{kind: sdist, version: "1.0"}},
		{Name: "x-1.1-py3-none-any.whl", URL: "https://files.example/x-1.1-py3-none-any.whl", host: "files.example", Yanked: flagOr[string]{set: true}, GPGSig: new(true), Metadata: metadata, dist: distribution{kind: wheel, version: "1.1", python: "py3", abi: "none", platform: "any"}},
		{Name: "x-1.2+b.zip", URL: "https://index.example/pool/x-1.2%2Bb.zip", host: "index.example", Yanked: flagOr[string]{true, "broken"}, dist: distribution{kind: sdist, version: "1.2+b"}},
		{Name: "x-1.3.tar.gz", URL: "https://index.example/download?id=7", host: "index.example", dist: distribution{kind: sdist, version: "1.3"}},
	}
	assert.Equal(t, want, got.Files, "files")
	assert.Equal(t, "1.1", got.Meta.APIVersion, "API version")
	assert.Equal(t, "deprecated", got.Status.Status, "project status")
}

// hostile has links that must not be served, with the names that a page gives them.
var hostile = []struct{ name, href, text string }{
	{"script", "javascript:alert(1)//x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"script after a space", " \tjavascript:alert(1)", "x-1.0.tar.gz"},
	{"data", "data:text/plain,x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"local file", "file:///etc/x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"unsupported scheme", "ftp://files.example/x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"version control system", "git+https://files.example/x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"credentials", "https://user:word@files.example/x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"no host", "https:///x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"parent folder in the name", "/a/b", "../../x-1.0.tar.gz"},
	{"escaped slash in the name", "/a/..%2f..%2fx.tar.gz", "x.tar.gz/../y.tar.gz"},
	{"leading dots in the name", "/a/..x..tar.gz", "..tar.gz"},
	{"markup in the name", "/a/b", "<b>x-1.0.tar.gz"},
	{"line feed in the name", "/a/x-1.0%0a.tar.gz", "x-1.0\n.tar.gz"},
	{"command-line option as the name", "/a/-r.tar.gz", "-r.tar.gz"},
	{"name too long", "/a/" + strings.Repeat("x", 300) + ".tar.gz", ""},
	{"URL too long", "/a/" + strings.Repeat("x", 5000) + "/x-1.0.tar.gz", ""},
	{"control character", "https://files.example/\x00x-1.0.tar.gz", "x-1.0.tar.gz"},
	{"empty link", "", "x-1.0.tar.gz"},
	{"parent page", "../", "Parent Directory"},
	{"sort order of a directory listing", "?C=M;O=A", "Last modified"},
	{"signature", "x-1.0.tar.gz.asc", "x-1.0.tar.gz.asc"},
}

func TestHostileLinksAreSkipped(t *testing.T) {
	base := mustURL("https://index.example/simple/x/")
	for _, tt := range hostile {
		if f := (file{URL: tt.href, Name: tt.text}); f.clean(base, "x") {
			t.Errorf("%s: got file %+v, want none", tt.name, f)
		}
	}
}

func TestParseJSON(t *testing.T) {
	base := mustURL("https://index.example/simple/x/")
	for _, tt := range []struct {
		name, json string
		files      int // negative: an error
	}{
		{"not JSON", `<html>`, -1},
		{"no files", `{"meta":{"api-version":"1.0"}}`, -1},
		{"no version", `{"files":[]}`, -1},
		{"unsupported major version", `{"meta":{"api-version":"2.0"},"files":[]}`, -1},
		{"empty page", `{"meta":{"api-version":"1.0"},"files":[]}`, 0},
		{"nulls", `{"meta":{"api-version":"1.0"},"versions":null,"files":[{"filename":"x-1.zip","url":"x-1.zip","hashes":null,"requires-python":null,"yanked":null,"core-metadata":null,"dist-info-metadata":null,"gpg-sig":null,"size":null,"upload-time":null,"provenance":null}]}`, 1},
		{"file without a URL", `{"meta":{"api-version":"1.0"},"files":[{"filename":"x-1.zip"}]}`, 0},
		{"file is null", `{"meta":{"api-version":"1.0"},"files":[null]}`, 0},
		{"wrong type", `{"meta":{"api-version":"1.0"},"files":[{"filename":7}]}`, -1},
		{"yanked is a list", `{"meta":{"api-version":"1.0"},"files":[{"filename":"x-1.zip","url":"x-1.zip","yanked":[]}]}`, -1},
	} {
		p, err := parseJSON([]byte(tt.json), base, "x")
		switch {
		case tt.files < 0 && err == nil:
			t.Errorf("%s: got no error", tt.name)
		case tt.files >= 0 && err != nil:
			t.Errorf("%s: got error %v", tt.name, err)
		case err == nil && len(p.Files) != tt.files:
			t.Errorf("%s: got %d files, want %d", tt.name, len(p.Files), tt.files)
		}
	}
}

func TestCoreMetadataTakesPrecedence(t *testing.T) {
	for in, want := range map[string]bool{
		`"core-metadata":true`:                              true,
		`"core-metadata":false,"dist-info-metadata":true`:   false,
		`"dist-info-metadata":true`:                         true,
		`"core-metadata":{}`:                                true,
		`"core-metadata":null,"dist-info-metadata":{}`:      true,
		`"core-metadata":{"sha256":"x"},"gpg-sig":false`:    true,
		`"requires-python":">=3","dist-info-metadata":null`: false,
	} {
		p, err := parseJSON([]byte(`{"meta":{"api-version":"1.0"},"files":[{"filename":"x-1.zip","url":"x-1.zip",`+in+`}]}`), mustURL("https://i.example/"), "x")
		require.NoError(t, err, in)
		require.Len(t, p.Files, 1, "%s: Files", in)
		assert.Equal(t, want, p.Files[0].Metadata != nil, "%s: whether the file has metadata", in)
	}
}

func TestYankedWithEmptyReason(t *testing.T) {
	for in, want := range map[string]bool{
		`"yanked":""`:        false,
		`"yanked":false`:     false,
		`"yanked":true`:      true,
		`"yanked":"a crash"`: true,
	} {
		p, err := parseJSON([]byte(`{"meta":{"api-version":"1.0"},"files":[{"filename":"x-1.zip","url":"x-1.zip",`+in+`}]}`), mustURL("https://i.example/"), "x")
		require.NoError(t, err, in)
		require.Len(t, p.Files, 1, "%s: Files", in)
		assert.Equal(t, want, p.Files[0].Yanked.set, "%s: whether the file is yanked", in)
	}
	p, err := parseHTML([]byte(`<a href="x-1.zip" data-yanked="">x-1.zip</a>`), mustURL("https://i.example/"), "x")
	require.NoError(t, err, "HTML")
	require.Len(t, p.Files, 1, "HTML: Files")
	assert.True(t, p.Files[0].Yanked.set, "HTML: an empty data-yanked must yank the file")
}

func FuzzNormalized(f *testing.F) {
	for _, s := range []string{"a", "A_b", "a--b", "-", "a.", "é"} {
		f.Add(s)
	}
	valid := regexp.MustCompile(`\A(?i)([A-Z0-9]|[A-Z0-9][A-Z0-9._-]*[A-Z0-9])\z`) // PEP 508
	runs := regexp.MustCompile(`[-_.]+`)                                           // PEP 503
	f.Fuzz(func(t *testing.T, s string) {
		got, ok := normalized(s)
		if ok != (len(s) <= maxName && valid.MatchString(s) && isASCII(s)) {
			t.Fatalf("normalized(%q) returns %v", s, ok)
		}
		if !ok {
			return
		}
		if want := strings.ToLower(runs.ReplaceAllString(s, "-")); got != want {
			t.Errorf("normalized(%q) = %q, want %q", s, got, want)
		}
		if again, _ := normalized(got); again != got {
			t.Errorf("normalized(%q) = %q, want no change", got, again)
		}
	})
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r >= 0x80 })
}

func FuzzParseFileName(f *testing.F) {
	f.Add("x-1.0-1-py3-none-any.whl", "x")
	f.Add("rocket_skates-1.0.tar.gz", "rocket-skates")
	f.Add("x-1.win32.exe", "x")
	f.Fuzz(func(t *testing.T, name, project string) {
		d := parseFileName(name, project)
		d.system()
		for _, part := range []string{d.version, d.build, d.python, d.abi, d.platform} {
			assert.Contains(t, name, part, "each parsed part must come from the file name")
		}
		if d.kind == "" && d.version != "" {
			t.Errorf("%q: got version %q without a kind", name, d.version)
		}
	})
}

func FuzzParseHTML(f *testing.F) {
	f.Add(`<base href="//h/"><a href="x-1.0.tar.gz#sha256=`+sum+`" data-yanked data-core-metadata>x</a>`, "https://i.example/simple/x/")
	for _, tt := range hostile {
		f.Add(`<a href="`+tt.href+`">`+tt.text+`</a>`, "https://i.example/simple/x/")
	}
	f.Fuzz(func(t *testing.T, data, base string) {
		u, err := url.Parse(base)
		if err != nil {
			return
		}
		p, err := parseHTML([]byte(data), u, "x")
		if err == nil {
			checkPage(t, p)
		}
	})
}

func FuzzParseJSON(f *testing.F) {
	f.Add(skates)
	f.Add(`{"meta":{"api-version":"1.0"},"files":[{"filename":"x-1.zip","url":"x-1.zip","yanked":"no","core-metadata":{}}]}`)
	f.Fuzz(func(t *testing.T, data string) {
		p, err := parseJSON([]byte(data), mustURL("https://i.example/simple/x/"), "x")
		if err == nil {
			checkPage(t, p)
		}
	})
}

// checkPage checks that names and URLs are valid, and that the pages rendered from p parse
// to the same files.
func checkPage(t *testing.T, p *page) {
	seen := map[string]bool{}
	for _, f := range p.Files {
		assert.True(t, validFileName(f.Name), "invalid file name %q", f.Name)
		assert.False(t, seen[f.Name], "repeated file name %q", f.Name)
		seen[f.Name] = true

		u, err := url.Parse(f.URL)
		require.NoError(t, err)
		assert.Contains(t, []string{"http", "https"}, u.Scheme, "scheme of %q", f.URL)
		assert.NotEmpty(t, u.Host, "host of %q", f.URL)
		assert.Nil(t, u.User, "credentials in %q", f.URL)
		assert.False(t, strings.ContainsAny(f.URL, " \r\n\x00#"), "whitespace, NUL or a fragment in %q", f.URL)
	}
	v := newView(p, skatesProject(), "h.example")
	base := mustURL("https://gateway.example/simple/rocket-skates/")
	fromHTML, err := parseHTML(renderHTML(&v.page), base, "rocket-skates")
	require.NoError(t, err)
	fromJSON, err := parseJSON(renderJSON(&v.page), base, "rocket-skates")
	require.NoError(t, err)
	require.Len(t, fromHTML.Files, len(p.Files), "files after a round trip through HTML")
	require.Len(t, fromJSON.Files, len(p.Files), "files after a round trip through JSON")

	for i, want := range p.Files {
		for format, got := range map[string]*file{"HTML": fromHTML.Files[i], "JSON": fromJSON.Files[i]} {
			assert.Equal(t, want.Name, got.Name, "%s in %s: Name", want.Name, format)
			assert.Equal(t, "https://gateway.example"+link("rocket-skates", want.Name), got.URL, "%s in %s: URL", want.Name, format)
			assert.Equal(t, want.RequiresPython, got.RequiresPython, "%s in %s: RequiresPython", want.Name, format)
			assert.Equal(t, want.Yanked, got.Yanked, "%s in %s: Yanked", want.Name, format)
			assert.Equal(t, want.Metadata == nil, got.Metadata == nil, "%s in %s: whether metadata is absent", want.Name, format)
			assert.Equal(t, want.Hashes.preferred(), got.Hashes.preferred(), "%s in %s: Hashes", want.Name, format)
			assert.Equal(t, want.GPGSig, got.GPGSig, "%s in %s: GPGSig", want.Name, format)
		}
	}
}

func FuzzNegotiate(f *testing.F) {
	f.Add("application/vnd.pypi.simple.v1+json, text/html;q=0.1")
	f.Add("*/*;q=0.1, *;q=2")
	f.Fuzz(func(t *testing.T, accept string) {
		got := negotiate([]string{accept})
		lower := strings.ToLower(accept)
		if got == jsonV1 && !strings.Contains(lower, "+json") && !strings.Contains(lower, "*") {
			t.Errorf("Accept %q: got JSON, which it doesn't list", accept)
		}
		if got > legacyHTML {
			t.Errorf("got unknown format %d", got)
		}
	})
}

func TestInvalidAttributesOfAFileAreDropped(t *testing.T) {
	base, _ := url.Parse("https://index.example/simple/x/")
	f := &file{
		Name: "x-1.zip", URL: "x-1.zip#SHA256=" + sum + "&sha256=" + sum2 + "&sha1=" + sum + "a&md5=" + strings.Repeat("z", 32) + "&a.b=" + sum,
		RequiresPython: ">=3\x7f", UploadTime: strings.Repeat("1", maxText+1), Yanked: flagOr[string]{true, "a\x1bb"},
		Size: new(int64(-1)), Provenance: "ftp://index.example/", Metadata: new(flagOr[hashes]),
	}
	want := &file{
		Name: "x-1.zip", URL: "https://index.example/simple/x/x-1.zip", Hashes: hashes{"sha256=" + sum}, Yanked: flagOr[string]{set: true},
		host: "index.example", dist: distribution{kind: sdist, version: "1"},
	}
	assert.True(t, f.clean(base, "x"), "the whole file was dropped")
	assert.Equal(t, want, f, "cleaned file")
}
