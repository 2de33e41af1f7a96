package variables

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestReferrersKeepOnlyHarmlessParameters(t *testing.T) {
	for address, want := range map[string]string{
		"https://app.example/reset?resetKey=Zx81&email=kim%40example.org": "https://app.example/reset",
		"https://news.example/item?id=41234567&auth=9f8e":                 "https://news.example/item?id=41234567",
		"https://app.example/invite?id=9f8e7d6c":                          "https://app.example/invite",
		"https://wiki.example/index.php?title=Help:Caf%C3%A9&oldid=7":     "https://wiki.example/index.php?title=Help:Caf%C3%A9",
		"https://a.example/?q=kim&utm_source=mail&utm_campaign=May+news":  "https://a.example/?utm_source=mail&utm_campaign=May+news",
		"https://a.example/?utm_term=kim%40example.org&ref=kim@b.example": "https://a.example/",
		"https://a.example/?ref=https%3A%2F%2Fb.example%2F%3Ftoken%3Dx":   "https://a.example/",
		"https://kim:secret@a.example/docs#access_token=x":                "https://a.example/docs",
		"https://a.example/cart;jsessionid=9F8E?p=2":                      "https://a.example/cart?p=2",
		"https://wiki.example/?title=Moore%27s_law":                       "https://wiki.example/?title=Moore%27s_law",
		"/a;x=1;jsessionid=9F8E":                                          "/a",
		"/welcome&email=kim@b.example&token=x":                            "/welcome",
		"/wiki/AT&T;_Inc?9F8E":                                            "/wiki/AT&T;_Inc",
		"/?utm_source=a|b&utm_campaign=50%25off&utm_term=[x]":             "/?utm_source=a|b&utm_campaign=50%25off&utm_term=[x]",
		"/?utm_source=news?email=kim&ref=kim%2540b.example":               "/",
		"/?a=1&amp;utm_source=news;token=x":                               "/?utm_source=news",
		"https://kim@b.example:secret@a.example/@kim":                     "https://a.example/@kim",
		"android-app://com.example.mail/":                                 "android-app://com.example.mail/",
		"-":                                                               "",
	} {
		got := Referer(address)
		assert.Equal(t, want, got, "Referer(%q)", address)
		assert.Equal(t, got, Referer(got), "cleaning %q a second time", address)
	}
}

func TestSentPagesLoseOnlyCredentials(t *testing.T) {
	for page, want := range map[string]string{
		"https://a.example/reset?token=x&step=2":                "https://a.example/reset?step=2",
		"https://a.example/?key=blue&code=de&tokens=7":          "https://a.example/?key=blue&code=de&tokens=7",
		"https://a.example/back#accessToken=x&state=1":          "https://a.example/back#state=1",
		"https://a.example/login?next=%2Freset%3Ftoken%3Dx&a=1": "https://a.example/login?a=1",
		"https://a.example/f?X-Amz-Signature=x":                 "https://a.example/f",
		"https://a.example/cart;jsessionid=9F8E?a=1":            "https://a.example/cart?a=1",
		"/?user[token]=x&user%5Bpassword%5D=x&user[name]=a":     "/?user[name]=a",
		"/?x-api-key=x&github_token=x#provider_token=x":         "/",
		"/?sessionid=x&gad_source=1&hsa_acc=3&utm_source=g":     "/?utm_source=g",
		"nats://kim:x@a.example,nats://kim:y@b.example":         "nats://a.example,nats://b.example",
		"--registry https://a.example rocket@1.2":               "--registry https://a.example rocket@1.2",
		"README": "README",
	} {
		if got := SentPage(page); got != want {
			t.Errorf("SentPage(%s) = %s, want %s", page, got, want)
		}
	}
}

func TestAQueryKeepsItsSessionID(t *testing.T) {
	var set Set
	for _, name := range []string{"session_id", "amp;token", "x-api-key", "user[token]"} {
		set.AddParameter(name, "x")
	}

	list := set.List()
	require.Len(t, list, 1, "kept variables")
	assert.Equal(t, "session_id", list[0].Name, "name of the kept variable")
}

func TestTheNameOfAnImageIsNoUser(t *testing.T) {
	const image = "docker://alpine:3@sha256:ab"
	assert.Equal(t, image, WithoutCredentials(image))
}
