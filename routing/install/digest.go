package install

import (
	"bytes"
	"path"
	"regexp"
	"slices"
	"strings"
)

var (
	// checksumList matches the names of files that list digests, in lower case.
	checksumList = regexp.MustCompile(`(^|[._-])(sha(2-)?256(sums?)?|shasums?(256)?|checksums?)([._-].*)?$`)
	// notSHA256 matches the names of signatures and of lists with other digests.
	notSHA256 = regexp.MustCompile(`\.(sig|asc|pem|crt|cert|gpg|minisig|bundle|sigstore|jsonl?)$|sha(1|384|512)|md5|blake`)
	digest    = regexp.MustCompile(`\b[0-9a-fA-F]{64}\b`)
)

// Checksum returns the names among files that may hold the SHA-256 of file, best first: its own checksum file, then the lists.
func Checksum(files []string, file string) []string {
	var own, lists []string
	for _, name := range files {
		lower := strings.ToLower(name)
		at := checksumList.FindStringIndex(lower)
		if at == nil || name == file || notSHA256.MatchString(lower) {
			continue
		}
		// A file that belongs to another may hold a digest without a name, which FindDigest would accept.
		switch subject := lower[:at[0]]; {
		case describes(subject, file):
			own = append(own, name)
		case !slices.ContainsFunc(files, func(other string) bool { return describes(subject, other) }):
			lists = append(lists, name)
		}
	}
	slices.Sort(own)
	slices.Sort(lists)
	return append(own, lists...)
}

// describes reports whether subject, in lower case, is the name of file with or without its format.
func describes(subject, file string) bool {
	ending, ok := strings.CutPrefix(strings.ToLower(file), subject)
	return ok && slices.Contains(formats, ending)
}

// FindDigest returns the SHA-256 of file in lower case. list is the output of sha256sum, BSD's sha256, openssl, certutil or
// Get-FileHash, or a digest alone. Directories in the list are ignored. If it has different digests for the name, there is none.
func FindDigest(list []byte, file string) (hex string, ok bool) {
	// Windows PowerShell writes UTF-16, which for ASCII is a byte order mark and a zero beside each byte.
	text := strings.TrimLeft(string(bytes.ReplaceAll(list, []byte{0}, nil)), "\ufeff\xff\xfe")
	all := digest.FindAllString(text, 2)
	if len(all) == 1 && strings.Trim(strings.Replace(text, all[0], "", 1), " \t\r\n*-") == "" {
		return strings.ToLower(all[0]), true
	}
	// The name must be whole: rocket.tar.gz is not rocket.tar.gz.sbom.json.
	names := regexp.MustCompile(`(?m)(^|[\s*(/\\])` + regexp.QuoteMeta(strings.ToValidUTF8(path.Base(file), "?")) + `(\)|:?\s|$)`)
	entries := strings.Split(text, "\n")
	if len(all) == 1 && (strings.Contains(text, "Algorithm") || strings.Contains(text, "CertUtil")) {
		entries = []string{text} // name and digest are on different lines
	}
	for _, entry := range entries {
		found := digest.FindAllString(strings.ToLower(entry), 2)
		if found == nil || !names.MatchString(entry) {
			continue
		}
		if len(found) > 1 || hex != "" && hex != found[0] {
			return "", false
		}
		hex = found[0]
	}
	return hex, hex != ""
}
