package repository

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sassoftware/go-rpmutils"
)

// rpmStanza is a package in primary.xml.
type rpmStanza struct {
	XMLName xml.Name   `xml:"package"`
	Type    string     `xml:"type,attr"`
	Name    string     `xml:"name"`
	Arch    string     `xml:"arch"`
	Version rpmVersion `xml:"version"`

	Checksum struct {
		Type  string `xml:"type,attr"`
		IsID  string `xml:"pkgid,attr"`
		Value string `xml:",chardata"`
	} `xml:"checksum"`

	Summary     string `xml:"summary"`
	Description string `xml:"description"`
	Packager    string `xml:"packager"`
	URL         string `xml:"url"`

	Time struct {
		File  uint32 `xml:"file,attr"`
		Build uint32 `xml:"build,attr"`
	} `xml:"time"`
	Size struct {
		Package   int64 `xml:"package,attr"`
		Installed int64 `xml:"installed,attr"`
	} `xml:"size"`
	Location struct {
		Href string `xml:"href,attr"`
	} `xml:"location"`

	Format struct {
		License   string `xml:"rpm:license"`
		Vendor    string `xml:"rpm:vendor"` // zypper doesn't upgrade a package if the vendor changes
		Source    string `xml:"rpm:sourcerpm"`
		Relations []rpmRelations
		Files     []string `xml:"file"`
	} `xml:"format"`
}

// rpmRelations is the XML element for a package's relations of one [relationKind].
type rpmRelations struct {
	XMLName xml.Name
	List    []rpmRelation `xml:"rpm:entry"`
}

type rpmRelation struct {
	Name  string `xml:"name,attr"`
	Flags string `xml:"flags,attr,omitempty"`
	rpmVersion
	Pre int `xml:"pre,attr,omitempty"`
}

type rpmVersion struct {
	Epoch   string `xml:"epoch,attr,omitempty"`
	Version string `xml:"ver,attr,omitempty"`
	Release string `xml:"rel,attr,omitempty"`
}

var (
	rpmName    = regexp.MustCompile(`^\w[\w.+-]{0,199}$`)
	rpmArch    = regexp.MustCompile(`^\w{1,32}$`)
	rpmNumbers = regexp.MustCompile(`^[\w.+~^-]{1,100}$`)
	notInPaths = regexp.MustCompile(`[^\w.]`)

	// versionParts splits a full version such as 2:1.4-1.el9 into three groups: epoch, version and release. It matches any text.
	versionParts = regexp.MustCompile(`(?s)^(?:([0-9]+):)?(.*?)(?:-([^-]*))?$`)
)

// debianArchs are Debian's names of architectures. They are a common mistake in rpm packages, and no client installs such a package.
var debianArchs = []string{"all", "amd64", "arm64"}

func parseRPMVersion(text string) rpmVersion {
	m := versionParts.FindStringSubmatch(text)
	return rpmVersion{Epoch: cmp.Or(m[1], "0"), Version: m[2], Release: m[3]}
}

func (v rpmVersion) String() string {
	return strings.TrimSuffix(strings.TrimPrefix(v.Epoch+":"+v.Version+"-"+v.Release, "0:"), "-")
}

// describe returns the description of a package file.
func (h rpmHeader) describe(sha256 string, size int64) (Content, error) {
	s := h.stanza(sha256, size)
	switch {
	case !rpmName.MatchString(s.Name):
		return Content{}, fmt.Errorf("its name %.40q must begin with a letter or digit, and may also have +, -, . and _", s.Name)
	case !rpmArch.MatchString(s.Arch) || slices.Contains(debianArchs, s.Arch):
		return Content{}, fmt.Errorf("its architecture %.40q is invalid; write one such as x86_64 or noarch", s.Arch)
	case s.Version.Version == "" || !rpmNumbers.MatchString(s.Version.Version+s.Version.Release):
		return Content{}, fmt.Errorf("its version %.40q is invalid; write one such as 1.2.0, with the release 1", s.Version)
	}

	for _, kind := range relationKinds {
		list, err := h.relations(kind)
		if err != nil {
			return Content{}, err
		}
		if len(list) > 0 {
			s.Format.Relations = append(s.Format.Relations, rpmRelations{XMLName: xml.Name{Local: kind.element}, List: list})
		}
	}

	var err error
	if s.Format.Files, err = h.files(); err != nil {
		return Content{}, err
	}

	text, err := xml.Marshal(s) // on one line, and without the characters that XML forbids
	if len(text) > maxRPMStanza {
		return Content{}, errStanzaTooLarge
	}
	return Content{SHA256: sha256, Name: s.Name, Version: s.Version.String(), Arch: s.Arch, Stanza: string(text) + "\n\n"}, err
}

// stanza returns the package's element for primary.xml, without its relations and files.
func (h rpmHeader) stanza(sha256 string, size int64) rpmStanza {
	s := rpmStanza{
		Type:        "rpm",
		Name:        h.text(rpmutils.NAME),
		Arch:        h.text(rpmutils.ARCH),
		Version:     rpmVersion{fmt.Sprint(h.number(rpmutils.EPOCH)), h.text(rpmutils.VERSION), h.text(rpmutils.RELEASE)},
		Summary:     h.text(rpmutils.SUMMARY),
		Description: h.text(rpmutils.DESCRIPTION),
		Packager:    h.text(rpmutils.PACKAGER),
		URL:         h.text(rpmutils.URL),
	}
	s.Format.License, s.Format.Vendor, s.Format.Source = h.text(rpmutils.LICENSE), h.text(rpmutils.VENDOR), h.text(rpmutils.SOURCERPM)
	s.Checksum.Type, s.Checksum.IsID, s.Checksum.Value = "sha256", "YES", sha256
	s.Time.File, s.Time.Build = h.number(rpmutils.BUILDTIME), h.number(rpmutils.BUILDTIME)

	installed, _ := h.InstalledSize() // negative if it is missing
	s.Size.Package, s.Size.Installed = size, max(installed, 0)

	// dnf keeps all downloads in one folder, so the file name must include the version.
	plain := func(text string) string { return notInPaths.ReplaceAllString(text, "_") }
	s.Location.Href = fmt.Sprintf("pool/%s/%s-%s-%s.%s.rpm", sha256, s.Name, plain(s.Version.Version), plain(s.Version.Release), s.Arch)
	return s
}
