package variables

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWithoutClickIDs(t *testing.T) {
	for url, want := range map[string]string{
		"https://acme.test/guide":                                    "https://acme.test/guide",
		"https://acme.test/guide?fbclid=IwAR1":                       "https://acme.test/guide",
		"https://acme.test/guide?gclid=a&page=2&MSCLKID=b#install":   "https://acme.test/guide?page=2#install",
		"https://acme.test/guide?utm_source=news&q=a%20b&mc_eid=12":  "https://acme.test/guide?utm_source=news&q=a%20b",
		"https://acme.test/guide?_bhlid=3f&__s=x1&page=2":            "https://acme.test/guide?page=2",
		"https://acme.test/guide?x=gclid&flag":                       "https://acme.test/guide?x=gclid&flag",
		"https://acme.test/guide?#part=in-a-fragment-that-is-no-ref": "https://acme.test/guide?#part=in-a-fragment-that-is-no-ref",
		"": "",
	} {
		if got := WithoutClickIDs(url); got != want {
			t.Errorf("WithoutClickIDs(%s) = %s, want %s", url, got, want)
		}
	}

	var set Set
	set.Add("gclid", "1")
	set.Add("MSCLKID", "1")
	set.Add("page", "https://acme.test/?fbclid=2")

	list := set.List()
	require.Len(t, list, 1, "only the variable page must be kept")
	assert.Equal(t, "https://acme.test/", list[0].Value, "page without its click ID")
}
