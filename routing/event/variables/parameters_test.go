package variables

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestCredentialsErasuresAndPreviewsFindTheSameParameters(t *testing.T) {
	pattern := regexp.MustCompile(ParameterPattern("token"))

	for address, want := range map[string]string{
		"/?token=x&token=x&a=1#top":                "/?a=1#top",
		"/?token=x#top":                            "/#top",
		"/#/cb#token=x&a=1":                        "/#/cb#a=1",
		"/#/token=x":                               "/",
		"/?a=1#/cb?token=x":                        "/?a=1#/cb",
		"/?a=1;token=x;b=2":                        "/?a=1;b=2",
		"/?a=1&amp;token=x&amp;b=2":                "/?a=1&amp;b=2",
		"/a;b=1;token=x?c=2":                       "/a;b=1?c=2",
		"/welcome&token=x":                         "/welcome",
		"/?%74oken=x":                              "/",
		"/?next=/cb?token=x&a=1":                   "/?a=1",
		"/?next=%2Fcb%23token%3dx%26cut%3":         "/",
		"/?next=%2F%3Fto%3D%252F%253Ftoken%253Dx":  "/",
		"/go/a.example%2F%3Ftoken%3Dx?a=1":         "/go/a.example%2F?a=1",
		"/token?tokens=1&my_token=2&q=token#token": "/token?tokens=1&my_token=2&q=token#token",
	} {
		for _, got := range []string{WithoutCredentials(address), WithoutParameterNamed(address, "token"), WithoutParameter(address, "x")} {
			if got != want {
				t.Errorf("%s: got %s, want %s", address, got, want)
			}
		}
		if got := pattern.MatchString(address); got != (address != want) {
			t.Errorf("the pattern matches %s: %t", address, got)
		}
	}
}

func TestAParameterIsRemovedWithItsWholeValue(t *testing.T) {
	for name, address := range map[string]string{
		"password":    "/?password=a;b?c%26d",
		"first name":  "/?first+name=Kim",
		"user[größe]": "/?user%5Bgr%C3%B6ße%5d=7",
	} {
		assert.Equal(t, "/", WithoutParameterNamed(address, name), "%s without %q", address, name)
		assert.Regexp(t, ParameterPattern(name), address, "pattern for %q", name)
	}
}

func TestAPageWithoutPrivateParametersIsNotCopied(t *testing.T) {
	if n := testing.AllocsPerRun(10, func() { SentPage("https://a.example/a%20b?q=a+b&tab=2#top") }); n > 0 {
		t.Errorf("got %v allocations", n)
	}
}
