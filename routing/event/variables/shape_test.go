package variables

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/event"
)

// releaseFiles are names of files on release pages and in repositories, with their version, platform,
// architecture and package name. "-" stands for an empty value.
const releaseFiles = `
Rocket-1.2.0-full.nupkg 1.2.0 - - -
Rocket-1.2.0-win-full.nupkg 1.2.0 windows - -
Rocket_1.2.0_x64-setup.exe 1.2.0 windows amd64 -
Rocket%20Setup%201.2.0.exe 1.2.0 windows - -
Rocket-1.2.0-rc.1-x86_64.AppImage 1.2.0-rc.1 linux amd64 -
Rocket_1.2.0_x64_en-US.msi 1.2.0 windows amd64 -
v1.30.1/bin/linux/amd64/kubectl 1.30.1 linux amd64 -
1.2.0/linux/rocket.tgz 1.2.0 linux - -
ubuntu/22.04/rocket.tgz - linux - -
1.2/rocket.dmg 1.2 macos - -
rocket-1.2.tar.gz 1.2 - - rocket
install.sh - - - -
rocket-v1.4.4-linux-amd64 1.4.4 linux amd64 -
rocket_2.2.32_darwin_arm64 2.2.32 macos arm64 -
rocket-1.2.0-rc.1-linux-amd64 1.2.0-rc.1 linux amd64 -
rocket-1.2.0rc1 1.2.0rc1 - - -
rocket-1.2.0.linux-amd64 1.2.0 linux amd64 -
rocket-1.2.0-linux-amd64.sha256 1.2.0 linux amd64 -
rocket-1.2.0b3-linux.zip 1.2.0b3 linux - -
v1.2.0/model-0.5b.zip 1.2.0 - - -
rocket-1.1.1w.tar.gz 1.1.1w - - rocket
rocket-1.2.0-Linux.tgz 1.2.0 linux - -
rocket-1.2.0-linux_amd64.tgz 1.2.0 linux amd64 -
cli-v1.2.0/rocket-linux-amd64 1.2.0 linux amd64 -
cli-1.2.0/rocket.zip 1.2.0 - - -
cli/v1.2.0/rocket.zip 1.2.0 - - -
cli%2Fv1.2.0/rocket.zip 1.2.0 - - -
@acme/cli@1.2/rocket.zip 1.2 - - -
rocket-1.7/rocket-linux64 1.7 linux amd64 -
rocket1.26/rocket.zip 1.26 - - -
rocket-v1.2.0-rc.1/rocket.zip 1.2.0-rc.1 - - -
cli-v1.2.0/rocket-ubuntu-22.04.zip 1.2.0 linux - -
v1.2.0%2Bacme1/rocket-arm64 1.2.0+acme1 - arm64 -
v1.2.0+acme.0/rocket-v1.2.0+acme.0-amd64 1.2.0+acme.0 - amd64 -
v1.2.0-2/rocket-1.2.0-linux.zip 1.2.0 linux - -
1.2.0-Linux/rocket.zip 1.2.0 linux - -
1.2.0/engine-3.1.4/rocket.zip 1.2.0 - - -
ubuntu-22.04.3/rocket.zip - linux - -
python-3.11.2/rocket.zip - - - -
openSUSE_Leap_15.5/rocket.zip - - - -
Rocket5.1.1.zip 5.1.1 - - -
rocket-1.2.0 1.2.0 - - -
rocket-ubuntu22.04.tgz - linux - -
rocket-ubuntu-22.04.tgz - linux - -
rocket_Ubuntu_24.10_amd64.zip - linux amd64 -
rocket-python3.11-1.2.tgz 1.2 - - rocket-python3.11
rocket-ubuntu-22.04-1.2.0.tar.gz 1.2.0 linux - -
rocket_macos_14.2_arm64_v1.2.0.zip 1.2.0 macos arm64 -
rocket-python-3.11-1.2.zip 1.2 - - -
v1.2.0/rocket-ubuntu-22.04.tar.gz 1.2.0 linux - -
1.2/rocket-macos-1.2.3.dmg 1.2.3 macos - -
rocket-windows-1.2.0-cuda-12.1.zip 1.2.0 windows - -
llvm-18.1.8-x86_64-linux-gnu-ubuntu-18.04.tar.xz 18.1.8 linux amd64 -
rocket-linux-riscv64 - linux riscv64 -
media.1/media - - - -
rocket-1.2.0beta2-setup.exe 1.2.0beta2 windows - -
releases/download/v1.2.0/rocket-x64.7z 1.2.0 - amd64 -
rocket-1.0.386-linux.zip 1.0.386 linux - -
chromedriver_linux64.zip - linux amd64 -
chromedriver_mac64.zip - macos amd64 -
chromedriver_win32.zip - windows 386 -
chromedriver-mac-arm64.zip - macos arm64 -
geckodriver-v0.33.0-linux64.tar.gz 0.33.0 linux amd64 -
geckodriver-v0.33.0-linux-aarch64.tar.gz 0.33.0 linux arm64 -
geckodriver-v0.33.0-macos-aarch64.tar.gz 0.33.0 macos arm64 -
geckodriver-v0.33.0-win64.zip 0.33.0 windows amd64 -
nvim-linux64.tar.gz - linux amd64 -
nvim-linux-x86_64.appimage - linux amd64 -
nvim-macos-arm64.tar.gz - macos arm64 -
nvim-win64.msi - windows amd64 -
diamond-linux64.tar.gz - linux amd64 -
jq-win64.exe - windows amd64 -
jq-osx-amd64 - macos amd64 -
jq-linux32 - linux 386 -
julia-1.10.0-mac64.dmg 1.10.0 macos amd64 -
julia-1.10.0-macaarch64.dmg 1.10.0 macos arm64 -
julia-1.10.0-musl-x86_64.tar.gz 1.10.0 linux amd64 -
julia-1.10.0-linux-i686.tar.gz 1.10.0 linux 386 -
arduino-1.8.19-linuxarm.tar.xz 1.8.19 linux arm -
arduino-1.8.19-linuxaarch64.tar.xz 1.8.19 linux arm64 -
arduino-1.8.19-windows.exe 1.8.19 windows - -
arduino-cli_0.35.0_Linux_64bit.tar.gz 0.35.0 linux amd64 -
arduino-cli_0.35.0_Linux_ARMv7.tar.gz 0.35.0 linux arm -
arduino-cli_latest_Windows_64bit.zip - windows amd64 -
lazygit_0.40.2_Linux_32-bit.tar.gz 0.40.2 linux 386 -
lazygit_0.40.2_Darwin_arm64.tar.gz 0.40.2 macos arm64 -
lnav-0.8.2-linux-64bit.zip 0.8.2 linux amd64 -
evilginx-v3.3.0-linux-64bit.zip 3.3.0 linux amd64 -
kepubify-linux-64bit - linux amd64 -
micromamba-linux-64 - linux amd64 -
micromamba-win-64.exe - windows amd64 -
Git-2.43.0-64-bit.exe 2.43.0 windows amd64 -
PortableGit-2.43.0-64-bit.7z.exe 2.43.0 windows amd64 -
MinGit-2.43.0-busybox-32-bit.zip 2.43.0 - 386 -
putty-64bit-0.80-installer.msi 0.80 windows amd64 -
protoc-25.1-linux-x86_64.zip 25.1 linux amd64 -
protoc-25.1-linux-x86_32.zip 25.1 linux 386 -
protoc-25.1-linux-aarch_64.zip 25.1 linux arm64 -
protoc-25.1-linux-ppcle_64.zip 25.1 linux ppc64le -
protoc-25.1-linux-s390_64.zip 25.1 linux s390x -
protoc-25.1-osx-universal_binary.zip 25.1 macos all -
protoc-25.1-win64.zip 25.1 windows amd64 -
build-wrapper-linux-x86-64.zip - linux amd64 -
cmake-3.28.1-macos-universal.dmg 3.28.1 macos all -
cmake-3.28.1-macos10.10-universal.tar.gz 3.28.1 macos all -
cmake-3.28.1-windows-x86_64.msi 3.28.1 windows amd64 -
node-v20.11.0-win-x64.zip 20.11.0 windows amd64 -
node-v20.11.0-darwin-arm64.tar.gz 20.11.0 macos arm64 -
node-v20.11.0-linux-armv7l.tar.xz 20.11.0 linux arm -
node-v20.11.0-x64.msi 20.11.0 windows amd64 -
node-v20.11.0.pkg 20.11.0 macos - -
go1.22.3.linux-amd64.tar.gz 1.22.3 linux amd64 -
go1.22.3.linux-armv6l.tar.gz 1.22.3 linux arm -
go1.22.3.windows-386.msi 1.22.3 windows 386 -
python-3.12.1-amd64.exe 3.12.1 windows amd64 -
python-3.12.1-macos11.pkg 3.12.1 macos - -
OpenJDK17U-jdk_x64_linux_hotspot_17.0.9_9.tar.gz 17.0.9 linux amd64 -
OpenJDK11U-jdk_aarch64_mac_hotspot_11.0.15_10.tar.gz 11.0.15 macos arm64 -
zulu17.46.19-ca-jdk17.0.9-linux_x64.tar.gz 17.46.19 linux amd64 -
graalvm-community-jdk-21.0.1_linux-x64_bin.tar.gz 21.0.1 linux amd64 -
Miniconda3-latest-MacOSX-x86_64.sh - macos amd64 -
Miniconda3-py311_23.11.0-2-Linux-x86_64.sh 23.11.0 linux amd64 -
Miniforge3-23.11.0-0-MacOSX-arm64.sh 23.11.0 macos arm64 -
prometheus-2.48.1.linux-amd64.tar.gz 2.48.1 linux amd64 -
node_exporter-1.7.0.linux-armv7.tar.gz 1.7.0 linux arm -
caddy_2.7.6_mac_arm64.tar.gz 2.7.6 macos arm64 -
caddy_2.7.6_linux_armv5.tar.gz 2.7.6 linux arm -
traefik_v2.10.7_linux_ppc64le.tar.gz 2.10.7 linux ppc64le -
lotus_v1.25.0_linux_amd64_v1.tar.gz 1.25.0 linux amd64 -
oasdiff_1.29.1_darwin_all.tar.gz 1.29.1 macos all -
goreleaser_Darwin_all.tar.gz - macos all -
act_runner-0.2.13-linux-arm-7.xz 0.2.13 linux arm -
mosdns-cn-linux-arm-7.zip - linux arm -
mise-v2025.1.17-linux-armv7-musl.tar.gz 2025.1.17 linux arm -
claudectl-v0.24.0-aarch64-apple-darwin.tar.gz 0.24.0 macos arm64 -
ripgrep-14.1.0-x86_64-unknown-linux-musl.tar.gz 14.1.0 linux amd64 -
ripgrep-14.1.0-x86_64-pc-windows-gnu.zip 14.1.0 windows amd64 -
ripgrep-14.1.0-arm-unknown-linux-gnueabihf.tar.gz 14.1.0 linux arm -
wasm-pack-v0.12.1-x86_64-apple-darwin.tar.gz 0.12.1 macos amd64 -
wasi-sdk-20.0-linux.tar.gz 20.0 linux - -
android-studio-2023.1.1.26-linux.tar.gz 2023.1.1.26 linux - -
flutter_linux_3.16.5-stable.tar.xz 3.16.5 linux - -
flutter_macos_arm64_3.16.5-stable.zip 3.16.5 macos arm64 -
mongodb-linux-x86_64-ubuntu2204-7.0.4.tgz 7.0.4 linux amd64 -
mongodb-macos-arm64-7.0.4.tgz 7.0.4 macos arm64 -
syncthing-macos-universal-v1.27.2.zip 1.27.2 macos all -
zig-linux-x86_64-0.11.0.tar.xz 0.11.0 linux amd64 -
pfetch-linux-gnu-x86_64.tar.gz - linux amd64 -
gcc-arm-none-eabi-10.3-2021.10-x86_64-linux.tar.bz2 10.3 linux amd64 -
Godot_v4.2.1-stable_win64.exe.zip 4.2.1 windows amd64 -
Godot_v4.2.1-stable_linux.x86_64.zip 4.2.1 linux amd64 -
Godot_v4.2.1-stable_macos.universal.zip 4.2.1 macos all -
VSCode-win32-x64-1.85.1.zip 1.85.1 windows amd64 -
VSCode-darwin-universal.zip - macos all -
PowerShell-7.4.0-win-x86.msi 7.4.0 windows 386 -
powershell-7.4.0-osx-arm64.tar.gz 7.4.0 macos arm64 -
dotnet-sdk-8.0.100-linux-musl-x64.tar.gz 8.0.100 linux amd64 -
shellcheck-v0.9.0.darwin.x86_64.tar.xz 0.9.0 macos amd64 -
hadolint-Windows-x86_64.exe - windows amd64 -
yt-dlp_linux_aarch64 - linux arm64 -
yt-dlp_x86.exe - windows 386 -
bun-linux-x64-baseline.zip - linux amd64 -
k3s-armhf - - arm -
Obsidian.1.5.3.exe 1.5.3 windows - -
Obsidian-1.5.3-arm64.AppImage 1.5.3 linux arm64 -
npp.8.6.Installer.x64.exe 8.6 windows amd64 -
npp.8.6.portable.arm64.7z 8.6 - arm64 -
KeePassXC-2.7.6-Win64.msi 2.7.6 windows amd64 -
OBS-Studio-30.0.2-macOS-Intel.dmg 30.0.2 macos amd64 -
OBS-Studio-30.0.2-macOS-Apple.dmg 30.0.2 macos arm64 -
Shoggoth-mac-intel.zip - macos amd64 -
Rocket_1.2.0_x64.app.tar.gz 1.2.0 macos amd64 -
rocket_1.2.0_amd64.AppImage.tar.gz 1.2.0 linux amd64 -
rpcs3-v0.0.43-20640-1808e241_linux64.AppImage 0.0.43 linux amd64 -
mani_admin_plugin_1.3.0_css_linux_32bit.zip 1.3.0 linux 386 -
linux-arm-7-dendrite-v0.9.tar.gz 0.9 linux arm -
alpine-standard-3.19.0-x86_64.iso 3.19.0 linux amd64 -
debian-12.4.0-amd64-netinst.iso 12.4.0 linux amd64 -
apache-maven-3.9.6-bin.tar.gz 3.9.6 - - -
redis-7.2.3.tar.gz 7.2.3 - - redis
ffmpeg-6.1.1-essentials_build.7z 6.1.1 - - -
rocket-1.2-linux-x86-64.tar.gz 1.2 linux amd64 -
gh_2.40.1_linux_amd64.deb 2.40.1 linux amd64 gh
hugo_extended_0.140.0_linux-amd64.deb 0.140.0 linux amd64 hugo_extended
rocket_1.2.0_Linux_x86_64.deb 1.2.0 linux amd64 rocket
rocket_v1.2.0_amd64.deb 1.2.0 linux amd64 rocket
metricbeat-8.11.3-amd64.deb 8.11.3 linux amd64 metricbeat
metricbeat-8.11.3-x86_64.rpm 8.11.3 linux amd64 metricbeat
trivy_0.48.1_Linux-64bit.rpm 0.48.1 linux amd64 trivy
slack-desktop-4.35.131-amd64.deb 4.35.131 linux amd64 slack-desktop
fd-musl_9.0.0_i686.deb 9.0.0 linux 386 fd-musl
libssl1.1_1.1.1w-0+deb11u1_amd64.deb 1.1.1w-0+deb11u1 linux amd64 libssl1.1
code-1.85.1-1702462241.el7.x86_64.rpm 1.85.1-1702462241.el7 linux amd64 code
luci_23.05_aarch64_cortex-a53.ipk 23.05 linux arm64 luci
noarch/tqdm-4.66.1-pyhd8ed1ab_0.conda 4.66.1 - - tqdm
linux-64/numpy-1.26.2-py312h1103770_0.conda 1.26.2 linux amd64 numpy
noarch/rocket-1.2.0-0.tar.bz2 1.2.0 - - rocket
osx-arm64/r-base-4.3.1-h0_2.tar.bz2 4.3.1 macos arm64 r-base
github.com/!burnt!sushi/toml/@v/v1.3.2.zip 1.3.2 - - github.com/BurntSushi/toml
go/acme.org/rocket/v2/@v/v2.0.0-20240101120000-abcdef123456.zip 2.0.0-20240101120000-abcdef123456 - - acme.org/rocket/v2
example.org/%21acme/rocket/@v/v1.2.0.zip 1.2.0 - - example.org/Acme/rocket
%40acme%2fsdk/-/sdk-1.2.0.tgz 1.2.0 - - @acme/sdk
npm/@acme/sdk/-/@acme/sdk-1.2.0-rc.1.tgz 1.2.0-rc.1 - - @acme/sdk
@acme/linux-x64/-/linux-x64-1.2.0.tgz 1.2.0 linux amd64 @acme/linux-x64
sdk/-/sdk-1.2.0.tgz 1.2.0 - - sdk
src/contrib/data.table_1.14.10.tar.gz 1.14.10 - - data.table
src/contrib/boot_1.3-28.tar.gz 1.3-28 - - boot
bin/windows/contrib/4.3/boot_1.3-28.zip 1.3-28 windows - boot
bin/macosx/big-sur-arm64/contrib/4.3/dplyr_1.1.4.tgz 1.1.4 macos arm64 dplyr
jq-1.7.1.arm64_sonoma.bottle.tar.gz 1.7.1 macos arm64 jq
openssl@3--3.2.0_1.x86_64_linux.bottle.1.tar.gz 3.2.0_1 linux amd64 openssl@3
less-643.ventura.bottle.tar.gz 643 macos amd64 less
authors/id/T/TE/Moose-2.2206.tar.gz 2.2206 - - Moose
packages/requests-2.31.0.tar.gz 2.31.0 - - requests
`

func TestReadFileNames(t *testing.T) {
	for line := range strings.Lines(releaseFiles[1:]) {
		file, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		var e event.Event
		var s Set
		if s.ReadFileName(&e, "/"+file); e.Version == "" {
			s.ReadShape(&e, "/"+file)
		}
		name := ""
		for _, v := range s.List() {
			name = v.Value
		}
		got := ""
		for _, value := range []string{e.Version, e.Platform, e.Arch, name} {
			got += " " + cmp.Or(value, "-")
		}
		if got[1:] != want {
			t.Errorf("%s: got %s, want %s", file, got[1:], want)
		}
	}
	if platform, _ := NormalizePlatform("MINGW64_NT-10.0"); platform != "windows" {
		t.Errorf("Git Bash reports %q, want windows", platform)
	}
}

func TestASpelledOutProcessorDecidesAndIsNoPartOfTheVersion(t *testing.T) {
	for path, want := range map[string]string{
		"/Rocket.Cli.win-x64.1.2.3.zip":         "1.2.3 amd64",
		"/Rocket.Cli.win-x86.1.2.3.zip":         "1.2.3 386",
		"/Rocket.Cli.linux-arm64.1.2.3.zip":     "1.2.3 arm64",
		"/rocket.x86_64.1.2.3.tar.gz":           "1.2.3 amd64",
		"/Rocket.ARM64.20260614.7z":             "20260614 arm64",
		"/rocket-1.2.3-386.tar.gz":              "1.2.3 386",
		"/rocket-1.2.3-386.tgz":                 "1.2.3 386",
		"/rocket-1.2.386.tar.gz":                "1.2.386 ",
		"/rocket-1.2.3-x64-win32.zip":           "1.2.3 amd64",
		"/rocket-1.2.3-arm64-win64.exe":         "1.2.3 arm64",
		"/rocket-1.2.3-i686-w64-mingw32.zip":    "1.2.3 386",
		"/rocket_1.2.3_Windows_arm64_64bit.zip": "1.2.3 arm64",
		"/rocket-1.2.3-linux-arm-64bit.zip":     "1.2.3 arm64",
		"/arm64/rocket-1.2.3-win32.zip":         "1.2.3 arm64",
		"/rocket-1.2.3-win32.zip":               "1.2.3 386",
		"/rocket-1.2.3-windows-x86-64bit.msi":   "1.2.3 amd64",
		"/rocket-1.2.3-arm-win32.zip":           "1.2.3 arm",
		"/gcc-arm-none-eabi-10.3-win32.zip":     "10.3 386",
		"/gcc-arm-11.2-linux64.tar.xz":          "11.2 amd64",
		"/x86/rocket-1.2-win64.zip":             "1.2 amd64",
		"/mingw-w64-v11.0.1.tar.bz2":            "11.0.1 ",
		"/rocket-1.2.3-w64.zip":                 "1.2.3 amd64",
	} {
		var set Set
		var e event.Event
		if set.ReadFileName(&e, path); e.Version == "" {
			set.ReadShape(&e, path)
		}
		assert.Equal(t, want, e.Version+" "+e.Arch, path)
	}
}
