package variables

import (
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

func TestNormalizePlatform(t *testing.T) {
	tests := map[string][2]string{
		// The documented names.
		"macos": {"macos", ""}, "darwin": {"macos", ""}, "linux": {"linux", ""}, "windows": {"windows", ""},
		"ios": {"ios", ""}, "android": {"android", ""}, "aix": {"aix", ""}, "freebsd": {"freebsd", ""},
		"openbsd": {"openbsd", ""}, "sunos": {"sunos", ""}, "unknownplatform": {"", ""}, "allplatforms": {"all", ""},
		// Python's platform.system(), Node's os.platform(), sys.platform.
		"Linux": {"linux", ""}, "Darwin": {"macos", ""}, "Windows": {"windows", ""}, "win32": {"windows", ""},
		"linux2": {"linux", ""}, "cygwin": {"windows", ""}, "freebsd14": {"freebsd", ""},
		// What release files are called.
		"osx": {"macos", ""}, "mac": {"macos", ""}, "Mac OS X": {"macos", ""}, "win64": {"windows", "amd64"},
		"linux-amd64": {"linux", "amd64"}, "linux-x86_64": {"linux", "amd64"}, "Linux_x86_64": {"linux", "amd64"},
		"linux-x64": {"linux", "amd64"}, "linux_arm64": {"linux", "arm64"}, "darwin_arm64": {"macos", "arm64"},
		"darwin-universal": {"macos", "all"}, "macos-aarch64": {"macos", "arm64"}, "win32-x64": {"windows", "amd64"},
		"windows-386": {"windows", "386"}, "linux/arm/v7": {"linux", "arm"}, "linux/arm64/v8": {"linux", "arm64"},
		"linux-armv7l": {"linux", "arm"}, "32-bit": {"", "386"}, "win32-ia32": {"windows", "386"}, "linux-musl-arm64": {"linux", "arm64"},
		"linux-arm64-musl": {"linux", "arm64"},
		"linux-armv8":      {"linux", "arm64"}, "linux-armel": {"linux", "arm"}, "armv2": {"armv2", ""},
		// Rust's target triples.
		"x86_64-unknown-linux-musl": {"linux", "amd64"}, "aarch64-apple-darwin": {"macos", "arm64"},
		"x86_64-pc-windows-msvc": {"windows", "amd64"}, "aarch64-apple-ios": {"ios", "arm64"},
		"armv7-linux-androideabi": {"android", "arm"}, "aarch64-linux-android": {"android", "arm64"},
		"i686-pc-windows-gnu": {"windows", "386"}, "arm-unknown-linux-gnueabihf": {"linux", "arm"},
		"riscv64gc-unknown-linux-gnu": {"linux", "riscv64"},
		// Wheel tags.
		"manylinux_2_28_x86_64": {"linux", "amd64"}, "manylinux2014_aarch64": {"linux", "arm64"},
		"macosx_11_0_arm64": {"macos", "arm64"}, "macosx_10_9_universal2": {"macos", "all"}, "win_amd64": {"windows", "amd64"},
		"musllinux_1_2_x86_64": {"linux", "amd64"}, "any": {"all", ""},
		// An architecture alone, unknown names, nothing.
		"amd64": {"", "amd64"}, "x86_64": {"", "amd64"}, "esp32": {"esp32", ""}, "linux-for-workgroups": {"linux-for-workgroups", ""},
		" LINUX ": {"linux", ""}, "": {"", ""}, "unknown": {"", ""}, "null": {"", ""},
		strings.Repeat("Ä", 1000): {strings.Repeat("ä", 32), ""},
	}
	for name, want := range tests {
		p, a := NormalizePlatform(name)
		assert.Equal(t, want[0], p, "platform of %.60q", name)
		assert.Equal(t, want[1], a, "architecture of %.60q", name)
	}
}

func TestNormalizeIsIdempotent(t *testing.T) {
	for name := range systems {
		p, _ := NormalizePlatform(name)
		if again, _ := NormalizePlatform(p); again != p {
			t.Errorf("NormalizePlatform(%q) = %q, which normalizes to %q", name, p, again)
		}
	}
	for name, arch := range arches {
		if got := NormalizeArch(arch); got != arch {
			t.Errorf("architecture of %q is %q, which normalizes to %q", name, arch, got)
		}
	}
}

func TestFill(t *testing.T) {
	type columns struct{ page, version, platform, arch string }
	known := columns{platform: "linux", arch: "amd64"} // by the client
	tests := map[string]struct {
		vars      []event.Variable
		overrides map[string]string
		want      columns
	}{
		"no variables: the client's columns are kept": {want: known},
		"the default names": {
			vars: []event.Variable{{Name: "page", Value: "/docs"}, {Name: "platform", Value: "darwin_arm64"}, {Name: "version", Value: "1.10"}},
			want: columns{"/docs", "1.10", "macos", "arm64"},
		},
		"another platform than the client's drops the client's architecture": {
			vars: []event.Variable{{Name: "platform", Value: "windows"}},
			want: columns{platform: "windows"},
		},
		"the client's own platform keeps its architecture": {
			vars: []event.Variable{{Name: "platform", Value: "Linux"}},
			want: known,
		},
		"os gives the platform": {
			vars: []event.Variable{{Name: "arch", Value: "aarch64"}, {Name: "os", Value: "Darwin"}},
			want: columns{platform: "macos", arch: "arm64"},
		},
		"platform takes precedence over os": {
			vars: []event.Variable{{Name: "os", Value: "darwin"}, {Name: "platform", Value: "ios"}},
			want: columns{platform: "ios"},
		},
		"the release of a system in os is no platform": {
			vars: []event.Variable{{Name: "os", Value: "22.04"}},
			want: known,
		},
		"an unknown platform is ignored": {
			vars: []event.Variable{{Name: "platform", Value: "unknownplatform"}},
			want: known,
		},
		"an empty value is ignored": {
			vars: []event.Variable{{Name: "platform", Value: ""}, {Name: "version", Value: ""}},
			want: known,
		},
		"overrides map custom names to columns": {
			vars:      []event.Variable{{Name: "os", Value: "osx"}, {Name: "release", Value: "7"}, {Name: "url", Value: "/a"}},
			overrides: map[string]string{"os": "platform", "release": "version", "url": "page"},
			want:      columns{"/a", "7", "macos", ""},
		},
		"an override takes precedence over the default name": {
			vars:      []event.Variable{{Name: "release", Value: "7"}, {Name: "version", Value: "6"}},
			overrides: map[string]string{"release": "version"},
			want:      columns{version: "7", platform: "linux", arch: "amd64"},
		},
		"an override with an empty value is ignored": {
			vars:      []event.Variable{{Name: "release", Value: ""}, {Name: "version", Value: "6"}},
			overrides: map[string]string{"release": "version"},
			want:      columns{version: "6", platform: "linux", arch: "amd64"},
		},
		"of two overrides the first by name wins": {
			vars:      []event.Variable{{Name: "a", Value: "1"}, {Name: "b", Value: "2"}},
			overrides: map[string]string{"a": "version", "b": "version"},
			want:      columns{version: "1", platform: "linux", arch: "amd64"},
		},
		"Page is accepted for page, as pixels send it": {
			vars: []event.Variable{{Name: "Page", Value: "/docs"}},
			want: columns{page: "/docs", platform: "linux", arch: "amd64"},
		},
		"an architecture as the platform keeps the client's system": {
			vars: []event.Variable{{Name: "platform", Value: "arm64"}},
			want: columns{platform: "linux", arch: "arm64"},
		},
		"an ABI is no architecture":         {vars: []event.Variable{{Name: "arch", Value: "gnu"}}, want: known},
		"a missing architecture is ignored": {vars: []event.Variable{{Name: "arch", Value: "undefined"}}, want: known},
		"overrides of page and platform take precedence, the first by name": {
			vars:      []event.Variable{{Name: "a", Value: "/a"}, {Name: "b", Value: "/b"}, {Name: "c", Value: "osx"}, {Name: "d", Value: "ios"}, {Name: "page", Value: "/p"}, {Name: "platform", Value: "win"}},
			overrides: map[string]string{"a": "page", "b": "page", "c": "platform", "d": "platform"},
			want:      columns{page: "/a", platform: "macos"},
		},
		"arch is normalized": {
			vars: []event.Variable{{Name: "arch", Value: "aarch64"}},
			want: columns{platform: "linux", arch: "arm64"},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			e := &event.Event{Platform: "linux", Arch: "amd64", Variables: tt.vars}
			Fill(e, tt.overrides)
			if got := (columns{e.Page, e.Version, e.Platform, e.Arch}); got != tt.want {
				t.Errorf("the event's columns, filled from its variables: got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestSet(t *testing.T) {
	var s Set
	s.Add("b", "1")
	s.Add("a", "2")
	s.Add("b", "3")
	s.Add("", "4")
	s.Add("c", "")
	got := s.List()
	want := []event.Variable{{Name: "a", Value: "2"}, {Name: "b", Value: "1"}, {Name: "c", Value: ""}}
	if len(got) != len(want) {
		t.Fatalf("the set has the wrong number of variables: got %v, want %v", got, want)
	}
	for i := range want {
		if got[i] != want[i] {
			t.Errorf("variables of the set: got %v, want %v", got, want)
		}
	}
	if len(s.List()) != 0 {
		t.Error("List did not empty the set")
	}
}

func TestSetLimits(t *testing.T) {
	var s Set
	for i := range 10 * MaxCount {
		s.Add("n"+strconv.Itoa(i), strings.Repeat("v", 10))
	}
	if s.Dropped() != 9*MaxCount {
		t.Errorf("dropped %d variables, want %d", s.Dropped(), 9*MaxCount)
	}
	if n := len(s.List()); n != MaxCount {
		t.Errorf("got %d variables, want %d", n, MaxCount)
	}
	for i := range 100 {
		s.Add("n"+strconv.Itoa(i), strings.Repeat("v", 2*MaxValue))
	}
	s.Add(strings.Repeat("n", MaxName+1), "")
	total := 0
	for _, v := range s.List() {
		total += len(v.Name) + len(v.Value)
	}
	if total > MaxBytes {
		t.Errorf("got variables of %d bytes, want at most %d", total, MaxBytes)
	}
	s.Add(strings.Repeat("n", MaxName+1), "")
	s.Add(strings.Repeat("n", MaxName), "")
	for i := range 8 {
		s.Add(strconv.Itoa(i), strings.Repeat("v", 2*MaxValue))
	}

	dropped, list := s.Dropped(), s.List()
	assert.Equal(t, 2, dropped, "dropped variables (the long name and the last value)")
	require.Len(t, list, 8, "kept variables")
	assert.Len(t, list[0].Value, MaxValue, "truncated value")
}

func FuzzNormalizePlatform(f *testing.F) {
	for name := range systems {
		f.Add(name + "-x86_64")
	}
	f.Fuzz(func(t *testing.T, s string) {
		p, a := NormalizePlatform(s)
		assert.LessOrEqual(t, len(p), maxPlatform+3, "%q: length of the platform %q", s, p)
		assert.LessOrEqual(t, len(a), maxPlatform, "%q: length of the architecture %q", s, a)
		assert.True(t, utf8.ValidString(p), "%q: the platform %q is not UTF-8", s, p)
		assert.True(t, utf8.ValidString(a), "%q: the architecture %q is not UTF-8", s, a)
	})
}

func TestShape(t *testing.T) {
	for name, ratings := range map[string]map[int]string{
		Version:  {2: "1.2 v1.2.0-rc.1", 1: "20260101 1.2-3.4 1.x", 0: "latest v", -1: "1.2-linux 1.2-amd64 1.2-py3 1.2-cp312 1.2-pp39 1.2-static"},
		Platform: {2: "linux linux-x86_64", 1: "amd64 linux-1", 0: "rocket 1-linux"},
		"arch":   {2: "amd64 x86_64 all", 1: "arm-7 x86_64-musl arm64-musl", 0: "rocket musl-amd64 amd64-rocket"},
		"ext":    {1: "tar.gz", 0: "gz"},
		"name":   {0: "rocket 1.2", -1: "rocket-linux"},
	} {
		if HasShape(name) != (ratings[2] != "") {
			t.Errorf("HasShape(%s) = %v", name, HasShape(name))
		}
		for want, values := range ratings {
			for value := range strings.FieldsSeq(values) {
				if got := Shape(name, value); got != want {
					t.Errorf("Shape(%s, %s) = %d, want %d", name, value, got, want)
				}
			}
		}
	}
}

func TestLongRefererIsCut(t *testing.T) {
	const page = "https://a.test/"
	assert.Equal(t, page+strings.Repeat("x", maxURL-len(page)), Referer(page+strings.Repeat("x", maxURL)))
}
