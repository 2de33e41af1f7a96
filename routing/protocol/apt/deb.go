package apt

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"strings"

	"github.com/klauspost/compress/zstd"
	"github.com/ulikunitz/xz"
)

// Deb is what follows from the content of a .deb file.
type Deb struct {
	SHA256  string `json:"sha256,omitempty"`
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
	Arch    string `json:"arch,omitempty"`
	Stanza  string `json:"stanza,omitempty"`  // in Packages
	Invalid string `json:"invalid,omitempty"` // why there is none
}

// Limits in bytes.
const (
	maxHead    = 4 << 20  // of a .deb, and of its unpacked control archive up to the control file
	maxControl = 32 << 10 // the control file
)

// head keeps the beginning of a file, and counts its bytes.
type head struct {
	data []byte
	size int64
}

func (h *head) Write(p []byte) (int, error) {
	h.data, h.size = append(h.data, p[:min(len(p), maxHead-len(h.data))]...), h.size+int64(len(p))
	return len(p), nil
}

var (
	// debStart matches an ar archive up to the data of its second member, see deb(5).
	debStart = regexp.MustCompile("^!<arch>\ndebian-binary.{45}`\n2\\.0\ncontrol\\.tar(.{5}).{42}`\n")

	field    = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9_.-]*):(.*\n(?:[ \t]+\S.*\n)*)`)
	ownField = regexp.MustCompile(`^(?:filename|size|md5sum|sha[0-9]+)$`)
	identity = regexp.MustCompile(`^[a-z0-9][a-z0-9+.-]+ [0-9A-Za-z][0-9A-Za-z.+~:-]* [a-z0-9-]+$`)

	// One list of relations that apt can't parse stops it for all repositories of a machine.
	relationField = regexp.MustCompile(`^(?:pre-depends|depends|recommends|suggests|enhances|conflicts|breaks|replaces|provides)$`)
	relations     = regexp.MustCompile(`^(?:[^\s,|()\[\]<=>]+\s*(?:\(\s*[<=>]{1,2}\s*[^\s,|()<=>]+\s*\)\s*)?(?:[,|]\s*|$))*$`)

	// PoolPath matches the path of a .deb below /apt/. Its groups are the SHA-256 and the architecture.
	PoolPath = regexp.MustCompile(`^pool/([0-9a-f]{64})/[^/]+_([a-z0-9-]{1,32})\.deb$`)
)

// control returns the control file of a .deb.
func (h *head) control() ([]byte, error) {
	m := debStart.FindSubmatch(h.data)
	if m == nil {
		return nil, errors.New("it is not a Debian package")
	}
	var r io.Reader = bytes.NewReader(h.data[len(m[0]):])
	var err error
	switch strings.TrimRight(string(m[1]), " /") {
	case ".gz":
		r, err = gzip.NewReader(r)
	case ".xz":
		r, err = xz.NewReader(r)
	case ".zst": // without concurrency, there is nothing to close
		r, err = zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(128<<20))
	}
	for files := tar.NewReader(io.LimitReader(r, maxHead)); err == nil; {
		var f *tar.Header
		if f, err = files.Next(); err == nil && path.Clean(f.Name) == "control" && f.Size <= maxControl {
			return io.ReadAll(files)
		}
	}
	return nil, fmt.Errorf("it has no readable control file of at most %d bytes: %w", maxControl, err)
}

// deb describes the file. It is strict, because one bad stanza would stop apt for the whole repository, and one with
// an empty line could describe other packages.
func (h *head) deb(sha256 string) Deb {
	control, err := h.control()
	if err != nil {
		return Deb{SHA256: sha256, Invalid: err.Error()}
	}
	values, stanza := map[string]string{}, ""
	for rest := strings.TrimSpace(strings.ToValidUTF8(string(control), "?")) + "\n"; rest != ""; {
		m := field.FindStringSubmatch(rest)
		if m == nil || values[strings.ToLower(m[1])] != "" || relationField.MatchString(strings.ToLower(m[1])) && !relations.MatchString(strings.TrimSpace(m[2])) {
			return Deb{SHA256: sha256, Invalid: fmt.Sprintf("its control file is invalid at %.40q", rest)}
		}
		name := strings.ToLower(m[1])
		if values[name], rest = strings.TrimSpace(m[2]), rest[len(m[0]):]; values[name] != "" && !ownField.MatchString(name) { // apt fails on an empty Provides
			stanza += m[0]
		}
	}
	d := Deb{SHA256: sha256, Name: strings.ToLower(values["package"]), Version: values["version"], Arch: values["architecture"]}
	if !identity.MatchString(d.Name + " " + d.Version + " " + d.Arch) {
		return Deb{SHA256: sha256, Invalid: "its control file lacks a valid Package, Version or Architecture"}
	}
	d.Stanza = fmt.Sprintf("%sFilename: pool/%s/%s_%s.deb\nSize: %d\nSHA256: %[2]s\n\n", stanza, sha256, d.Name, d.Arch, h.size)
	return d
}
