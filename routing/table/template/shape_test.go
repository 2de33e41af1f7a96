package template

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// TestVariableShapes matches file names of release tools and scripts with the templates that
// their maintainers would write.
func TestVariableShapes(t *testing.T) {
	for _, tt := range []struct{ template, path, want string }{
		// GoReleaser
		{"/rocket_{version}_{platform}_{arch}.tar.gz", "/rocket_1.2.0_Linux_x86_64.tar.gz", "version=1.2.0 platform=Linux arch=x86_64"},
		{"/rocket_{version}_{platform}_{arch}.tar.gz", "/rocket_1.2.0_Darwin_all.tar.gz", "version=1.2.0 platform=Darwin arch=all"},
		{"/rocket_{version}_{platform}_{arch}.tar.gz", "/rocket_1.2.0-rc.1_Windows_x86_64.tar.gz", "version=1.2.0-rc.1 platform=Windows arch=x86_64"},
		{"/rocket_{version}_{platform}_{arch}.tar.gz", "/rocket_1.2.0_linux_mips64le_softfloat.tar.gz", "version=1.2.0 platform=linux arch=mips64le_softfloat"},
		{"/rocket_{version}_{platform}_{arch}.tar.gz", "/rocket_v1.2.0_linux_amd64v3.tar.gz", "version=v1.2.0 platform=linux arch=amd64v3"},
		{"/rocket_{version}_{platform}_{arch}.tar.gz", "/rocket_nightly_Linux_x86_64.tar.gz", "version=nightly platform=Linux arch=x86_64"},
		{"/rocket_{version}_{platform}_{arch}.tar.gz", "/rocket_1.2.0_Serenity_x86_64.tar.gz", "version=1.2.0 platform=Serenity arch=x86_64"},
		{"/{version}/rocket_{version}_{platform}_{arch}.zip", "/1.2.0/rocket_1.2.0_Linux_x86_64.zip", "version=1.2.0 platform=Linux arch=x86_64"},
		{"/rocket_{os}_{arch}", "/rocket_Linux_x86_64", "os=Linux arch=x86_64"},
		{"/{name}_{version}_{platform}_{arch}.tar.gz", "/rocket_cli_1.2.0_Linux_x86_64.tar.gz", "name=rocket_cli version=1.2.0 platform=Linux arch=x86_64"},
		// cargo-dist and Rust's target triples
		{"/rocket-{version}-{platform}.tar.xz", "/rocket-1.2.0-x86_64-unknown-linux-musl.tar.xz", "version=1.2.0 platform=x86_64-unknown-linux-musl"},
		{"/rocket-{version}-{platform}.{ext}", "/rocket-1.2.0-win-x64.exe", "version=1.2.0 platform=win-x64 ext=exe"},
		{"/rocket-{version}-{platform}.{ext}", "/rocket-1.2.0-win-x64.exe.blockmap", "version=1.2.0 platform=win-x64 ext=exe.blockmap"},
		{"/rocket-{version}-{platform}.{ext}", "/rocket-1.2.0-beta.2-mac-arm64.zip.blockmap", "version=1.2.0-beta.2 platform=mac-arm64 ext=zip.blockmap"},
		{"/rocket-{version}-{platform}.tar.xz", "/rocket-1.2.0-rc.1-aarch64-apple-darwin.tar.xz", "version=1.2.0-rc.1 platform=aarch64-apple-darwin"},
		{"/rocket-{version}-{arch}-{platform}.zip", "/rocket-1.2.0-x86_64-pc-windows-msvc.zip", "version=1.2.0 arch=x86_64 platform=pc-windows-msvc"},
		{"/{name}-{version}-{platform}.tar.gz", "/rocket-cli-1.2.0-armv7-unknown-linux-gnueabihf.tar.gz", "name=rocket-cli version=1.2.0 platform=armv7-unknown-linux-gnueabihf"},
		{"/{name}-{version}-{platform}-{arch}.{ext}", "/rocket-1.2.0-x86_64-unknown-linux-gnu.tar.gz", "name=rocket version=1.2.0 platform=x86_64-unknown-linux arch=gnu ext=tar.gz"},
		{"/{name}-{version}-{platform}-{arch}.{ext}", "/rocket-1.2.0-linux-arm64.tar.gz", "name=rocket version=1.2.0 platform=linux arch=arm64 ext=tar.gz"},
		{"/{name}-{version}-{platform}-{arch}.{ext}", "/rocket-1.2.0-windows-arm64.zip", "name=rocket version=1.2.0 platform=windows arch=arm64 ext=zip"},
		// electron-builder
		{"/Rocket-{version}-{platform}.zip", "/Rocket-1.2.0-win32-x64.zip", "version=1.2.0 platform=win32-x64"},
		{"/Rocket-{version}-{platform}.zip", "/Rocket-1.2.0-beta.3-arm64-mac.zip", "version=1.2.0-beta.3 platform=arm64-mac"},
		{"/Rocket-{version}-{arch}.AppImage", "/Rocket-1.2.0-beta-x86_64.AppImage", "version=1.2.0-beta arch=x86_64"},
		// hand-written
		{"/{version}-{platform}-{arch}", "/1.2.0-rc.1-linux-amd64", "version=1.2.0-rc.1 platform=linux arch=amd64"},
		{"/{version}-{platform}-{arch}", "/1.2.0-rc.1-linux-musl-amd64", "version=1.2.0-rc.1 platform=linux-musl arch=amd64"},
		{"/{version}-{platform}-{arch}", "/1.2.0-linux-arm-v7", "version=1.2.0 platform=linux arch=arm-v7"},
		{"/{version}-{platform}-{arch}", "/1.2.0-linux-x86-64", "version=1.2.0 platform=linux arch=x86-64"},
		{"/{version}-{platform}", "/1.2.0-darwin-arm64", "version=1.2.0 platform=darwin-arm64"},
		{"/{version}-{platform}", "/1.2.0-ubuntu-22.04", "version=1.2.0 platform=ubuntu-22.04"},
		{"/{version}-{platform}", "/2024-01-15-linux-x64", "version=2024-01-15 platform=linux-x64"},
		{"/{version}-{platform}", "/nightly-linux-x64", "version=nightly platform=linux-x64"},
		{"/{platform}-{version}.zip", "/linux-x64-1.2.0-rc.1.zip", "platform=linux-x64 version=1.2.0-rc.1"},
		{"/{platform}-{version}.zip", "/linux-x64-1.0-2.zip", "platform=linux-x64 version=1.0-2"},
		{"/{platform}-{version}.zip", "/ubuntu-22.04-1.2.0.zip", "platform=ubuntu-22.04 version=1.2.0"},
		{"/{name}-{version}.{platform}-{arch}.tar.gz", "/rocket-1.7.0-rc.0.linux-amd64.tar.gz", "name=rocket version=1.7.0-rc.0 platform=linux arch=amd64"},
		{"/{name}-{version}.tar.gz", "/rocket-cli-1.2.0-rc.1.tar.gz", "name=rocket-cli version=1.2.0-rc.1"},
		{"/{name}-{version}.tar.gz", "/rocket-2-1.2.0.tar.gz", "name=rocket-2 version=1.2.0"},
		{"/{name}_{version}-{revision}_{arch}.deb", "/rocket_1.2.0-rc.1-1_amd64.deb", "name=rocket version=1.2.0-rc.1 revision=1 arch=amd64"},
		{"/get?file=rocket_{version}_{platform}_{arch}.zip", "/get?file=rocket_1.2.0_Linux_x86_64.zip", "version=1.2.0 platform=Linux arch=x86_64"},
		{"/{+dir}/{version}/{file}", "/pool/main/1.2.0/rocket.deb", "dir=pool/main version=1.2.0 file=rocket.deb"},
		// Values or variables without a known shape: the first variable gets the longest value.
		{"/{version}-{platform}", "/a-b-c", "version=a-b platform=c"},
		{"/{a}_{b}", "/1.2.0_Linux_x86_64", "a=1.2.0_Linux_x86 b=64"},
		// A value that is repeated in the query decides.
		{"/{version}-{platform}?v={version}", "/1.2.0-linux-x64?v=1.2.0-linux", "version=1.2.0-linux platform=x64"},
		{"/{version}-{platform}?v={version}", "/1.2.0-linux-x64?v=1.2.0", "version=1.2.0 platform=linux-x64"},
	} {
		want := map[string]string{}
		for f := range strings.FieldsSeq(tt.want) {
			name, value, _ := strings.Cut(f, "=")
			want[name] = value
		}

		got, ok := matchURL(mustIncoming(t, tt.template), tt.path)
		if assert.True(t, ok, "%s must match %s", tt.template, tt.path) {
			assert.Equal(t, want, got, "values of %s in %s", tt.template, tt.path)
		}
	}
}

// TestHostileFileNames matches names with so many possible values that trying all of them would
// never end.
func TestHostileFileNames(t *testing.T) {
	in := mustIncoming(t, "/{a}-{b}-{c}-{version}-{d}-{e}-{platform}-{arch}")
	for _, n := range []int{100, maxShapedBytes - 2, MaxPath - 10} {
		if _, ok := matchURL(in, "/1"+strings.Repeat("-", n)+"1"); !ok {
			t.Errorf("%d dashes: no match", n)
		}
	}
}

func TestMatchByShapeDoesNotAllocate(t *testing.T) {
	in := mustIncoming(t, "/rocket_{version}_{platform}_{arch}.tar.gz")
	for _, path := range []string{"/rocket_1.2.0_linux_arm64.tar.gz", "/rocket_1.2.0_linux_x86_64.tar.gz"} {
		var s Subject
		var c Captures
		match := func() {
			if !s.Reset(path, "") || !in.Match(&s, &c) {
				t.Fatalf("the template does not match %s", path)
			}
		}
		match()
		if n := testing.AllocsPerRun(100, match); n > 0 {
			t.Errorf("%s: got %v allocations, want none", path, n)
		}
	}
}
