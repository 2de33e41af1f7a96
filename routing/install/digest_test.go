package install

import (
	"slices"
	"strings"
	"testing"
)

func TestChecksumListsTheOwnFileFirstAndNeverThatOfAnother(t *testing.T) {
	files := strings.Fields(`r-linux.tar.gz r-mac.tar.gz r-mac.tar.gz.sha256 r-mac.sha256 r_1.0_checksums.txt SHA256SUMS SHASUMS256.txt
		SHA256SUMS.asc checksums.txt.sig checksums-sha512.txt SHA512SUMS SHA2-256SUMS r-linux.tar.gz.sha256 r-linux.sha256sum r-linux.tar.gz.sha512`)
	want := strings.Fields("r-linux.sha256sum r-linux.tar.gz.sha256 SHA2-256SUMS SHA256SUMS SHASUMS256.txt r_1.0_checksums.txt")
	if got := Checksum(files, "r-linux.tar.gz"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFindDigest(t *testing.T) {
	right := strings.Repeat("ab", 32)
	fill := strings.NewReplacer("RIGHT", right, "UPPER", strings.ToUpper(right), "OTHER", strings.Repeat("cd", 32))
	for list, want := range map[string]bool{
		"OTHER  r.zip.sbom.json\nRIGHT  r.zip\nOTHER  my-r.zip\n": true,
		"\ufeffRIGHT *r.zip\r\nOTHER *s.zip\r\n":                  true,
		"RIGHT  ./dist/r.zip":                                     true,
		"SHA256 (s.zip) = OTHER\nSHA256 (r.zip) = RIGHT\n":        true,
		"SHA2-256(r.zip)= RIGHT\n":                                true,
		"UPPER\r\n":                                               true,
		"RIGHT  -\n":                                              true,
		"Algorithm Hash Path\r\n--- --- ---\r\nSHA256 UPPER D:\\a\\r.zip\r\nSHA256 OTHER D:\\a\\s.zip\r\n": true,
		"\r\nAlgorithm : SHA256\r\nHash      : UPPER\r\nPath      : D:\\a\\r.zip\r\n":                      true,
		"SHA256 hash of r.zip:\r\nRIGHT\r\nCertUtil: -hashfile command completed successfully.\r\n":        true,
		"":                                 false,
		"OTHER  s.zip\n":                   false,
		"OTHER  rxzip\n":                   false,
		"RIGHTRIGHT  r.zip\n":              false,
		"RIGHT  a/r.zip\nOTHER  b/r.zip\n": false,
		"r.zip  OTHER  RIGHT\n":            false,
		"OTHER\nRIGHT\n":                   false,
		"<html>r.zip was not found</html>": false,
	} {
		if got, ok := FindDigest([]byte(fill.Replace(list)), "r.zip"); ok != want || ok && got != right {
			t.Errorf("%q: got %q, %t", list, got, ok)
		}
	}
	utf16 := "\xff\xfe" + strings.Join(strings.Split(right+"  r.zip\r\n", ""), "\x00") + "\x00"
	if got, _ := FindDigest([]byte(utf16), "r.zip"); got != right {
		t.Errorf("UTF-16: got %q", got)
	}
}
