package repository

import (
	"fmt"
	"strings"
)

// repoSection describes a suite to dnf and zypper. The signed index contains the digests of the packages, so the packages need no
// signatures. gpgkey names a local file: with a URL, dnf -y would import any key served by someone who took over the domain.
const repoSection = `[%[1]s]
name=%[1]s
%[2]s
enabled=1
gpgcheck=0
repo_gpgcheck=1
gpgkey=file:///etc/pki/rpm-gpg/%[3]s.asc
metadata_expire=1h
autorefresh=1
skip_if_unavailable=1
`

// mirrorList is the file in a suite that contains its [baseURL].
const mirrorList = "mirrors"

// repoFile returns the .repo file in a folder. url is the repository's URL.
func repoFile(name, url, folder string, withNext bool) string {
	text := fmt.Sprintf(repoSection, name, repoLocation(url, folder, Stable), name)
	if withNext {
		text += "\n" + fmt.Sprintf(repoSection, name+"-"+Next, repoLocation(url, folder, Next), name)
	}
	return text
}

// repoLocation returns the lines of a .repo file that say where a suite is.
//
// dnf stores accepted keys under a hash of the mirrorlist, or else of the baseurl. So where the baseurl changes with an
// upgrade of the system, a constant mirrorlist keeps the keys. zypper uses the baseurl, and has its keys in rpm's database.
func repoLocation(url, folder, suite string) string {
	lines := "baseurl=" + baseURL(url, folder, suite)
	if family := familyOfFolder(folder); family != "" && family != "suse" {
		lines += "\nmirrorlist=" + url + folder + suite + "/" + mirrorList
	}
	return lines
}

// baseURL returns the URL of a suite. If the folder names a whole family, the URL includes $releasever. The client fills in its own
// release there, so it still gets the right builds after a system upgrade.
func baseURL(url, folder, suite string) string {
	if family := familyOfFolder(folder); family != "" {
		folder = family + "$releasever/"
	}
	return url + folder + suite + "/"
}

// familyOfFolder returns the family of distributions that a folder such as el/ names. For other folders, such as el9/, it returns "".
func familyOfFolder(folder string) string { return rpmFamilies[strings.TrimSuffix(folder, "/")] }
