package variables

import (
	"cmp"
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
)

func TestPagesLoseTheSecretsInTheirPaths(t *testing.T) {
	for address, want := range map[string]string{
		"https://app.example/reset/Zx81kQ0pLm4Tt7YvB2":                             "https://app.example/reset/{token}",
		"https://app.example/accounts/reset/MQ/c3k9qz-5f0e1d2c3b4a59687766554433/": "https://app.example/accounts/reset/MQ/{token}/",
		"https://app.example/Password-Resets/zKcWQ_aXrtPLmnoeUIbv/edit?lang=de":    "https://app.example/Password-Resets/{token}/edit?lang=de",
		"https://app.example/invitations/0f3c9a52-7b1e-4d60-a8c4-2e5b7d9f1a36?p=2": "https://app.example/invitations/{token}?p=2",
		"https://app.example/appreset/abcd-efg2-hj4k-mn7p":                         "https://app.example/appreset/{token}",

		"https://app.example/docs/verify/ed25519-and-sha256sum-on-iOS17": "",
		"https://app.example/docs/password-rules/top-10-tips-for-2027":   "",
		"https://app.example/docs/presets/deploy-to-aws-ec2":             "",
		"https://app.example/docs/presets/Zx81kQ0pLm4Tt7YvB2":            "",
		"https://app.example/docs/login/oauth2-with-auth0-on-k8s.html":   "",
		"https://app.example/docs/login/Using_OAuth2_and_2FA":            "",
		"https://app.example/api/tokens/CreateAccessToken":               "",
		"https://login.example/posts/Zx81kQ0pLm4Tt7YvB2":                 "",
		"https://git.example/acme/rocket/commit/5f0e1d2c3b4a59687766":    "",
	} {
		want = cmp.Or(want, address)
		for name, clean := range map[string]func(string) string{"referrer": Referer, "page": SentPage} {
			assert.Equal(t, want, clean(address), "%s %q", name, address)
			assert.Equal(t, want, clean(want), "cleaning the %s %q a second time", name, address)
		}
	}

	assert.Equal(t, "https://app.example/#/verify/{token}", SentPage("https://app.example/#/verify/Zx81kQ0pLm4Tt7YvB2"), "route of an application")
}

func TestRandomTextsAreNotTakenForWords(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	for name, encode := range map[string]func([]byte) string{
		"base64url": base64.RawURLEncoding.EncodeToString,
		"hex":       hex.EncodeToString,
		"UUID":      func(b []byte) string { return uuid.UUID(b).String() },
	} {
		var missed []string // a few in 10,000 happen to be words, such as AQVfknrfusAxkqkQyJbpYw
		for range 5000 {
			var secret [16]byte
			random.Read(secret[:])
			if text := encode(secret[:]); !looksRandom(text) {
				missed = append(missed, text)
			}
		}
		assert.LessOrEqual(t, len(missed), 5, "%s: %q", name, missed)
	}
}

func TestCodesOfLinksDifferFromNamesOfBuilds(t *testing.T) {
	for name := range strings.FieldsSeq("8f3a9c1e7b2d K7QX-29MD-ZP4A ABCD-EFGH-JKLM 4829175530 qZxKpWmRtYbNvLcD eyJhbGciOiJ9.eyJzdWIi.c2lnbmF0") {
		assert.True(t, MayHaveCode("/dl/"+name+"/rocket.tgz"), name)
	}
	for name := range strings.FieldsSeq("v1.13.10 3.13.0rc1 v3.0.0-rc.1 20270109 linux-amd64 RocketSetup.exe gh2changelog_0.7.0_linux_amd64.zip") {
		assert.False(t, MayHaveCode("/dl/"+name), name)
	}
}
