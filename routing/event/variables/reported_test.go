package variables

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/routing/event"
)

func TestProgramsNameTheirSystemsInTheirOwnWays(t *testing.T) {
	for sent, want := range map[string]string{
		"Linux-6.8.0-x86_64-with-glibc2.39":                     "linux/amd64",
		"Linux-6.10.14-linuxkit-aarch64-with-glibc2.36":         "linux/arm64",
		"Linux-4.18.0-386.el8.x86_64-x86_64-with-glibc2.28":     "linux/amd64",
		"Linux-5.15.90.1-microsoft-standard-WSL2-x86_64-with-x": "linux/amd64",
		"Linux-5.10.103-v7l+-armv7l-with-glibc2.31":             "linux/arm",
		"macOS-14.5-arm64-arm-64bit":                            "macos/arm64",
		"macOS-12.7.6-x86_64-i386-64bit":                        "macos/amd64",
		"Windows-11-10.0.26100-SP0":                             "windows/",
		"Windows 10 (64-bit)":                                   "windows/",
		"Microsoft Windows 10.0.19045":                          "windows/",
		"CYGWIN_NT-10.0-19045-WOW":                              "windows/",
		"x64-mingw-ucrt":                                        "windows/amd64",
		"Mac_OS_X":                                              "macos/",
		"Amazon Linux":                                          "linux/",
		"Ubuntu 22.04.3 LTS":                                    "linux/",
		"Pop!_OS":                                               "linux/",
		"FreeBSD-14.1-RELEASE-amd64-64bit-ELF":                  "freebsd/amd64",
		"aarch64-apple-ios":                                     "ios/arm64",
		"64bit":                                                 "/",
		"kubernetes":                                            "kubernetes/",
		"azure-windows-vm":                                      "azure-windows-vm/",
	} {
		for _, name := range []string{Platform, OS} {
			e := event.Event{Variables: []event.Variable{{Name: name, Value: sent}}}
			FillReported(&e, nil)
			assert.Equal(t, want, e.Platform+"/"+e.Arch, "%s=%s", name, sent)
		}
	}
}

func TestTheSizeOfAWordNamesNoArchitecture(t *testing.T) {
	for _, sent := range []string{"64bit", "32-bit", "64", "('64bit', 'ELF')"} {
		e := event.Event{Variables: []event.Variable{{Name: "arch", Value: sent}, {Name: Platform, Value: "linux-aarch64"}}}
		FillReported(&e, nil)
		assert.Equal(t, "arm64", e.Arch, sent)
	}
}

func TestFilesKeepTheirOwnNamesOfPlatforms(t *testing.T) {
	e := event.Event{Variables: []event.Variable{{Name: Platform, Value: "Linux-64bit"}}}
	Fill(&e, nil)
	assert.Equal(t, "amd64", e.Arch)
}
