package repository

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/tallygate/tallygate/routing/releases"
)

// rpm is the [format] of dnf and zypper. For them, each suite is a repository: repomd.xml, its signature, and the list of packages,
// primary.xml. The list isn't compressed, because all nodes must serve the same bytes, whichever version of Tallygate they run.
type rpm struct{}

// Paths in the folder of a distribution.
var (
	rpmPath     = regexp.MustCompile(`^(?:stable|next)/pool/([0-9a-f]{64})/([^/]+)-[\w.]+-[\w.]*\.(\w{1,32})\.rpm$`)
	primaryPath = regexp.MustCompile(`^(stable|next)/repodata/([0-9a-f]{64})-primary\.xml$`)
	repoPath    = regexp.MustCompile(`^(next/)?(\w[\w.-]*)\.repo$`)
)

func (rpm) isPackage(name string) bool {
	isSource := strings.HasSuffix(name, ".src.rpm") || strings.HasSuffix(name, ".nosrc.rpm")
	return strings.HasSuffix(name, ".rpm") && !isSource
}

func (rpm) poolPath() *regexp.Regexp { return rpmPath }

// newKey chooses RSA, because the rpm of RHEL 9 and of older openSUSE releases is reported to fail with Ed25519.
func (rpm) newKey() *packet.Config {
	return &packet.Config{
		Algorithm: packet.PubKeyAlgoRSA,
		RSABits:   3072,

		// Older releases of rpm refuse a key in which these fields are marked as critical. GnuPG doesn't mark them either.
		InsecureGenerateNonCriticalKeyFlags:              true,
		InsecureGenerateNonCriticalSignatureCreationTime: true,
	}
}

// signingKey returns the primary key, because dnf5 is reported to refuse an index that a subkey has signed.
func (rpm) signingKey(e *openpgp.Entity) (openpgp.Key, error) {
	key, err := lastingKey(e, e.PrimaryKey.KeyId)
	if err == nil && !isStrongRSA(key) {
		err = releases.Refusal("rpm needs an RSA key with at least 2048 bits.")
	}
	return key, err
}

const primaryXML = `<?xml version="1.0" encoding="UTF-8"?>
<metadata xmlns="http://linux.duke.edu/metadata/common" xmlns:rpm="http://linux.duke.edu/metadata/rpm" packages="%d">

%s</metadata>
`

func (rpm) listText(stanzas []string) string {
	return fmt.Sprintf(primaryXML, len(stanzas), strings.Join(stanzas, ""))
}

const repomdXML = `<?xml version="1.0" encoding="UTF-8"?>
<repomd xmlns="http://linux.duke.edu/metadata/repo">
<revision>%[1]d</revision>
<data type="primary">
<checksum type="sha256">%[2]s</checksum>
<location href="repodata/%[2]s-primary.xml"/>
<timestamp>%[1]d</timestamp>
<size>%[3]d</size>
</data>
` + repomdEnd

const repomdEnd = "</repomd>\n"

// signList returns repomd.xml, followed by repomd.xml.asc.
func (rpm) signList(l *list, date time.Time, key openpgp.Key) (string, error) {
	text := fmt.Sprintf(repomdXML, date.Unix(), l.sha256, len(l.text))
	signature, err := sign(key, packet.SigTypeBinary, text, date)
	return text + signature + "\n", err
}

func (rpm) file(x *Index, url, folder, path string) (text string, ok bool) {
	if m := repoPath.FindStringSubmatch(path); m != nil {
		return repoFile(m[2], url, folder, m[1] != ""), true
	}
	if m := primaryPath.FindStringSubmatch(path); m != nil {
		return x.listAt(byHash(m[1], m[2]))
	}

	suite, path, _ := strings.Cut(path, "/")
	l := x.lists.of(listID{x.rpmListFor(folder), suite})
	if l == nil {
		return "", false
	}

	signed, ok := x.signed(l)
	text, signature, _ := strings.Cut(signed, repomdEnd)
	switch path {
	case mirrorList:
		return baseURL(url, folder, suite) + "\n", true
	case "repodata/repomd.xml":
		return text + repomdEnd, ok
	case "repodata/repomd.xml.asc":
		return signature, ok
	}
	return "", false
}
