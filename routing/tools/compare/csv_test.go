package compare

import (
	"bufio"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// readCSV returns the URLs of a file with their counts, followed by the first unreadable row.
func readCSV(t *testing.T, domain, content string) (string, error) {
	t.Helper()
	c := newComparison(t, "")
	c.opts.Domain = domain
	c.StartFile("top.csv")
	if err := c.AddCSV(t.Context(), bufio.NewReader(strings.NewReader(content))); err != nil {
		return "", err
	}
	return urlsOf(c), nil
}

func urlsOf(c *Comparison) string {
	var found []string
	for _, e := range c.window {
		found = append(found, fmt.Sprint(strings.TrimPrefix(e.URL, "https://"+c.opts.Domain), " ", e.requests))
	}
	slices.Sort(found)
	return strings.Join(found, ", ") + c.report.FirstUnreadable
}

func TestReportsOfCDNsAndSpreadsheets(t *testing.T) {
	for name, tt := range map[string]struct{ content, want string }{
		"three columns":             {"url,requests,bytes\nhttps://get.acme.test/a,12,5600\n/b,3,9", "/a 12, /b 3"},
		"any order":                 {"#,Bytes,Edge Hits,Path\r\n#1,5600,12,/a\r\n", "/a 12"},
		"formatted counts":          {"url,hits,x\n/a,\"1,200\"\n/b,1.200\n/c,1\u202f200\n/d,1200.0\n/e,,x", "/a 1200, /b 1200, /c 1200, /d 1200, /e 1"},
		"semicolons":                {"sep=;\nURL;Size, MB;Requests\n/a,b;5,6;12", "/a,b 12"},
		"a decimal comma":           {"URL;Requests;Size, MB\n/a;12;5,6", "/a 12"},
		"tabs and empty cells":      {"note\turl\tbytes\tcount\n\t/a\t\t12", "/a 12"},
		"commas and spaces":         {"url, hits, bytes\n\"/a b?ids=1,2\", \"12\", 9", "/a%20b?ids=1,2 12"},
		"bytes are no count":        {"url,bytes,status\n/a,5600,200", "/a 1"},
		"only a size":               {"url,bytes\n/a,5600", "/a 1"},
		"only the size of a key":    {"Size,Key\n5600,a.tgz", "/a.tgz 1"},
		"a year first":              {"2025,url,hits\n3,/a,12", "/a 12"},
		"clicks":                    {"Top pages,Clicks,Impressions\n/a,12,90", "/a 12"},
		"hits before visits":        {"label,nb_visits,nb_hits\n/a,3,12", "/a 12"},
		"a line break in a URL":     {"url,hits,x\n\"/a\nb\",12,9", "/a%0Ab 12"},
		"shares are no count":       {"url,% of requests,Request bytes,Requests (30 days)\n/a,50,9,12", "/a 12"},
		"a referrer":                {"Referrer URL,Request,Count\nhttps://blog.test/,/a,12", "/a 12"},
		"a name beside the URL":     {"Name,Address,Downloads\nRocket,/a,12", "/a 12"},
		"unknown names":             {"Größe;Adresse;Abrufe\n5600;/a;12", "/a 1"},
		"keys of a bucket":          {"Key,Size,Class\n\"dl/a, b.tgz\",9,cold\nLICENSE,9,cold", "/LICENSE 1, /dl/a,%20b.tgz 1"},
		"url beside a target":       {"Final URL,url\n/new,/a", "/a 1"},
		"url without a scheme":      {"url,hits,location\nget.acme.test/a,3,https://get.acme.test/new", "/a 3"},
		"a query":                   {"cs-uri-stem,cs-uri-query,count\n/a,f=b.zip,3\n/b,-,4\n/c?v=1,v=1,5", "/a?f=b.zip 3, /b 4, /c?v=1 5"},
		"a method":                  {"method,path,count\nget,/a,3\nPOST,/b,4\n-,/c,5", "/a 3, /c 5"},
		"rounded counts":            {"url,hits,x\n/a,1.2k,9\n/b,1e+05,9\n/c,1.5,9", "/a 1, /b 1, /c 1"},
		"a total first":             {"Pfad,Hits,Bytes\nTotal,3,9\n/a,3,9", "/a 3"},
		"a total with a late label": {"Page and class,Views,Users\n,3,2,Grand total\n/a,3,2", "/a 3"},
		"a wrapped heading":         {"url,\"Total\nrequests\",bytes\n/a,3,9", "/a 3"},
		"a second table":            {"Page,Views,Users\n/a,3,2\n\nDay Index,Views\n1/2/26,3", "/a 3" + "top.csv:4: column 1 has no URL or path"},
		"a short first row":         {"Page,Hits,Note\n/a,3\n/b,4,old", "/a 3, /b 4"},
		"a title":                   {"Name,Top files\n\nID,Object,HitCount,RequestCount\nE1,/a,9,12", "/a 12"},
		"rows without a request":    {"url,hits,x\n,,\n/a,5,9\n# more\nurl,hits,x\n/a,7,9\nTotal,12,18", "/a 12"},
		"a line break in a cell":    {"url,note,hits\n/a,\"see\n/b\",12", "/a 12"},
		"a comma without quotes":    {"url,hits,bytes\n\n/a,1,200,9", "top.csv:3: the row has 4 cells, but the heading has 3; put cells with ',' in quotes"},
		"a row without a URL":       {"hits,url,bytes\n12,(not set),9", "top.csv:2: column 2 has no URL or path"},
		"a quote inside of a cell":  {"url,hits,x\n/a\"b,1,9", "top.csv:2: " + errBareQuote.Error()},
	} {
		got, err := readCSV(t, "get.acme.test", tt.content)
		require.NoError(t, err, name)
		assert.Equal(t, tt.want, got, name)
	}
}

func TestAnUnreadableRowIsLostOnlyIfItMayHaveARequest(t *testing.T) {
	for row, want := range map[string]bool{
		"/b,1,200,9": true, "b.tgz,1,200,9": true, `/b"c,1,9`: true,
		"(not set),1,https://blog.test/": false, "Page URL not defined,1,9": false, "1/2/26,3": false,
	} {
		c := newComparison(t, "")
		err := c.AddCSV(t.Context(), bufio.NewReader(strings.NewReader("url,hits,x\n/a,1,9\n"+row)))
		require.NoError(t, err, row)
		assert.EqualValues(t, 1, c.report.Unreadable, "%s: unreadable rows", row)
		assert.Equal(t, want, c.report.FirstLostRow != "", "%s: whether the row is reported as lost", row)
	}
}

func TestRowsWithoutACountAreReported(t *testing.T) {
	for _, tt := range []struct {
		content, why string
		rows         int64
	}{
		{"Adresse;Abrufe;Größe\n/a;12;9\n/b;3;9", `no column of counts was found in top.csv; if it has one, name it "count"`, 2},
		{"Adresse;requests;count\n/a;1.2k;1234", "", 0},
		{"url,hits,x\n/a,12,9\n/b,1.2k,9\n/c,,9", `top.csv:3 has no whole number under "hits"`, 2},
		{"url,hits,x\n/a,12 ,9\n/b,0,9\n(not set),,9\nTotal,,27", "", 0},
	} {
		c := newComparison(t, "")
		c.StartFile("top.csv")
		err := c.AddCSV(t.Context(), bufio.NewReader(strings.NewReader(tt.content)))
		require.NoError(t, err, "%q", tt.content)
		assert.Equal(t, tt.rows, c.report.WithoutCount, "%q: rows without a count", tt.content)
		assert.Equal(t, tt.why, c.report.WhyWithoutCount, "%q: reason", tt.content)
	}
}

func TestAColumnGivesPathsTheirHost(t *testing.T) {
	for _, content := range []string{
		"Host,Path,Requests\nget.acme.test,/a.zip,1",
		"host,path,count\nget.acme.test,a.zip,1",
		"remote_host,domain,host,path\nbot.example.test,acme.test,get.acme.test,/a.zip",
	} {
		got, err := readCSV(t, "", content)
		require.NoError(t, err, "%q", content)
		assert.Equal(t, "get.acme.test/a.zip 1", got, "%q", content)
	}
}

func TestAmbiguousCSVIsRefused(t *testing.T) {
	for content, want := range map[string]string{
		"From,To URL\n/a,/b":                  "top.csv:1: can't tell which column",
		"Address,Status,Final URL\n/a,301,/b": "top.csv:1: can't tell which column",
		"old,hits,new\na.zip,3,/b":            "top.csv:1: can't tell which column",
		"alias,hits,target\nlatest,3,/b":      "top.csv:1: can't tell which column",
		"dl/a.zip\nurl,hits,x\n/b,3,9":        "top.csv:1: can't tell whether this is a title",
		"left,right\n/a,/b":                   "top.csv:1: can't tell which column",
		"url,hits,note\n/a,1,\"open\n/b,2,x":  "top.csv:2: extraneous or missing",
	} {
		_, err := readCSV(t, "", content)
		require.Error(t, err, "%q", content)
		assert.Regexp(t, "^"+regexp.QuoteMeta(want), err.Error(), "%q", content)
	}
}

func TestListsAndLogsAreNotTakenForCSV(t *testing.T) {
	for _, content := range []string{
		"", "url\n/a,b", "file,5\n/a,7", "# path, then count\n/a 7", "/a,1\nurl,hits\n/b,2", "a,b.key\nc.tgz", "dl/a,dl/url\nc.tgz",
		"a.zip\nkeys/signing key, old\ndl/b.tgz", "a.zip\ndocs/Keys, tokens, URLs\ndl/b.tgz", "Old downloads, all URLs\n/a 10",
		"url,count\n\"/a\",3\n\"/b\" # new", "Adresse;Abrufe\n/a;12", "3 /a,b\n/c,d", "3 /a,b,c\n/d,e,f",
		"\"0\",,\"visitors\",\"9\"\n\"0\",,\"requests\",\"/a\"", // GoAccess writes no heading
		"Top files, total bytes\n/a 10",
		"#Fields: date cs-uri-stem\n2026-01-01\t/a\n2026-01-01\t/b",
		strings.Join(logLines("/a 200, /b 200"), "\n"),
	} {
		if got, err := readCSV(t, "", content); !errors.Is(err, ErrNotCSV) {
			t.Errorf("%q: got %q and the error %v, want ErrNotCSV", content, got, err)
		}
	}
}

func FuzzCSV(f *testing.F) {
	f.Add("Top files\nhost;url;hits\nget.acme.test;\"/a\";1.200\n")
	f.Fuzz(func(t *testing.T, content string) {
		_, err := readCSV(t, "", content)
		if err != nil && !errors.Is(err, ErrNotCSV) {
			assert.Regexp(t, `^top\.csv:`, err.Error(), "the error must name a line")
		}
	})
}
