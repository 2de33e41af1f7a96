package repository

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"

	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/distro"
)

// apt is the [format] of Debian and Ubuntu. Its suites are flat: https://wiki.debian.org/DebianRepository/Format.
type apt struct{}

var debPath = regexp.MustCompile(`^pool/([0-9a-f]{64})/([^/]+)_([a-z0-9-]{1,32})\.deb$`)

func (apt) isPackage(name string) bool       { return strings.HasSuffix(name, ".deb") }
func (apt) poolPath() *regexp.Regexp         { return debPath }
func (apt) listText(stanzas []string) string { return strings.Join(stanzas, "") }
func (apt) newKey() *packet.Config           { return &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA} }

func (apt) signingKey(e *openpgp.Entity) (openpgp.Key, error) {
	key, err := lastingKey(e, anyKey)
	if err == nil && key.PublicKey.PubKeyAlgo != packet.PubKeyAlgoEdDSA && !isStrongRSA(key) {
		err = releases.Refusal("apt needs an Ed25519 key, or RSA with at least 2048 bits.")
	}
	return key, err
}

// signList returns InRelease, a text with its signature (RFC 9580, section 7).
func (apt) signList(l *list, date time.Time, key openpgp.Key) (string, error) {
	// Leave out Valid-Until, because an outage could then let the file expire and stop all updates. Keep Codename constant, and
	// leave out Origin and Label: if any of these fields changes, apt stops until a person confirms the change.
	text := fmt.Sprintf("Suite: %s\nCodename: %[1]s\nDate: %s\nAcquire-By-Hash: yes\nSHA256:\n %s %d Packages",
		l.suite, date.Format(time.RFC1123), l.sha256, len(l.text))

	signature, err := sign(key, packet.SigTypeText, strings.ReplaceAll(text, "\n", "\r\n"), date)
	return "-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + text + "\n" + signature + "\n", err
}

func (apt) file(x *Index, url, folder, path string) (text string, ok bool) {
	if text, ok := x.sources(path, url+folder); ok {
		return text, true
	}
	if text, ok := x.listAt(path); ok {
		return text, true
	}

	var id listID
	id.suite, path, _ = strings.Cut(path, "/")
	if folder != "" {
		id.distribution = cmp.Or(distro.Named(strings.TrimSuffix(folder, "/")).String(), otherDistribution)
	}

	switch l := x.lists.of(id); {
	case l == nil:
		return "", false
	case path == "Packages":
		return l.text, true
	case path == "InRelease":
		return x.signed(l)
	}
	return "", false
}

// sources returns the .sources file at a path in a folder of the repository. url is the folder's URL.
func (x *Index) sources(path, url string) (text string, ok bool) {
	name, chosen := path, Stable+"/"
	if rest, ok := strings.CutPrefix(path, Next+"/"); ok {
		name, chosen = rest, chosen+" "+Next+"/"
	}
	if !strings.HasSuffix(name, ".sources") || strings.Contains(name, "/") {
		return "", false
	}

	keys := strings.ReplaceAll(strings.ReplaceAll(x.Keys, "\n\n", "\n.\n"), "\n", "\n ")
	return "Types: deb\nURIs: " + url + "\nSuites: " + chosen + "\nSigned-By:\n " + keys + "\n", true
}
