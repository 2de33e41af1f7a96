package compare

import (
	"bufio"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestListsAsPeopleMakeThem(t *testing.T) {
	for list, want := range map[string]string{
		"./dl/my file#1.tgz":                "/dl/my%20file%231.tgz 1",
		".":                                 "/ 1",
		"dl/1.0/a.tgz":                      "/dl/1.0/a.tgz 1",
		"v1.0/a.tgz":                        "/v1.0/a.tgz 1",
		"./b #1.tgz # old":                  "/b%20%231.tgz 1",
		"./Release 2":                       "/Release%202 1",
		"1 /size,200":                       "/size,200 1",
		`"/size,200"`:                       "/size,200 1",
		"Key\nLICENSE":                      "/LICENSE 1",
		"rocket.zip":                        "/rocket.zip 1",
		"get.acme.test":                     "/ 1",
		"old.acme.test/a.tgz":               "/a.tgz 1",
		"/a.tgz # the first release":        "/a.tgz 1",
		"    512 /a.tgz":                    "/a.tgz 512",
		"https://get.acme.test/a.tgz,512":   "/a.tgz 512",
		`"https://get.acme.test/a.tgz";"7"`: "/a.tgz 7",
		`/a.tgz,"1,200"`:                    "/a.tgz 1200",
		`"1.200";"/a,b"`:                    "/a,b 1200",
		"url,hits\n/a,1.2k":                 "/a 1",
		"url,hits\n/a?ids=1,2,12":           "/a?ids=1,2 12",
		"url,hits\n\"/a\" # new":            "/a 1",
		"Adresse;Abrufe\n/a;12":             "/a 12",
		`/a?b=["x","y"]`:                    "/a?b=[%22x%22,%22y%22] 1",
		"/size,200,7":                       "/size,200 7",
		"/a?b=1\t7":                         "/a?b=1 7",
		"/a?ids=1,2":                        "/a?ids=1,2 1",
		"url,requests\n/a?ids=1,2":          "/a?ids=1 2",
	} {
		c := newComparison(t, "")
		c.opts.Domain = "get.acme.test"

		r := run(t, c, strings.Split(list, "\n")...)
		assert.Zero(t, r.Unreadable, "%q: unreadable lines: %s", list, r.FirstUnreadable)
		if !assert.Len(t, r.Routes, 1, "%q: routes", list) {
			continue
		}
		if got := fmt.Sprint(r.Routes[0].Results[0].Examples[0].URL, " ", r.Requests); got != "https://get.acme.test"+want {
			t.Errorf("%q: got %s, want %s", list, got, want)
		}
	}
}

func TestAListWithAHeadingHasRowsOfCSV(t *testing.T) {
	for _, tt := range []struct {
		list, want   string
		withoutCount int64
	}{
		{"Page;Clics\n/a;38.992\n/b;38 992\n/c;38,992", "/a 38992, /b 38992, /c 38992", 0},
		{"count(*)\tPage + query\n1.200\t/a b", "/a%20b 1200", 0},
		{"Name;Top files\nurl;hits;\nTotal;1.200;\n/a;1.200;", "/a 1200", 0},
		{"url,hits\n/a,0\n/b,\n/c,1.2k\n/d,N/A\n/e,0.250", "/a 1, /b 1, /c 1, /d 1, /e 1", 4},
		{"url,hits\n/a,3\n/b,4 # new\n/c?ids=1,2,5\n/d?\"x,6", "/a 3, /b 4, /c?ids=1,2 5, /d?%22x 6", 0},
		{"hits,key\n3,a.tgz\n12,1.2.3", "/1.2.3 12, /a.tgz 3", 0},
		{"/a;38.992\n/b;3", "/a;38.992 1, /b 3", 0},
	} {
		c := newComparison(t, "")
		c.opts.Domain = "get.acme.test"
		c.StartFile("top.csv")
		if err := c.AddCSV(t.Context(), bufio.NewReader(strings.NewReader(tt.list))); !errors.Is(err, ErrNotCSV) {
			t.Fatalf("%q: got %v, want a list", tt.list, err)
		}

		for i, content := range strings.Split(tt.list, "\n") {
			require.NoError(t, c.AddLine(t.Context(), int64(i+1), content, false))
		}
		assert.Equal(t, tt.want, urlsOf(c), "%q: URLs and counts", tt.list)
		assert.Equal(t, tt.withoutCount, c.report.WithoutCount, "%q: rows without a count", tt.list)
	}
}

func TestWiderRowsNeedAHeading(t *testing.T) {
	r := run(t, newComparison(t, ""), "/a.tgz,12,5600", `"/a","12","5600"`, `/a,"1,200",5600`, "/a.tgz,900")
	assert.EqualValues(t, 3, r.Unreadable, "Unreadable")
	assert.EqualValues(t, 1, r.Readable, "Readable")
	assert.Contains(t, r.FirstUnreadable, "with a heading", "FirstUnreadable")
}
