// Package helm changes the indexes of Helm repositories, so that charts on other hosts are
// downloaded through the gateway and counted.
//
// Helm fetches REPOSITORY/index.yaml, and then downloads a chart from the URL in that index. chart-releaser, for example, writes
// URLs of GitHub releases there. [Indexes] fetches the index and replaces https://HOST/PATH with index.yaml/HOST/PATH, which Helm
// resolves to REPOSITORY/index.yaml/HOST/PATH. The gateway redirects a request for such a link to the original URL, but only if
// the index lists that URL. Otherwise, anyone could create links on a maintainer's domain that redirect to any URL.
package helm

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"net/url"
	"path"
	"regexp"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/routing/table/template"
)

// File is the name of an index in its repository.
const File = "index.yaml"

// Index is the index of a repository. It is safe for concurrent use.
type Index struct {
	// Body is the index with the new links. It is nil if no chart has an absolute URL, or if the
	// file isn't an index.
	Body []byte

	ETag string // of Body

	charts map[string]string // original URLs by HOST/PATH, unescaped
	root   string
	text   []byte // Body, or the original file if Body is nil

	filtering sync.Mutex // guards filtered
	filtered  filtered
}

// Chart returns the original URL for the part of a request's path after "index.yaml/".
// It also resolves the provenance files of charts (.prov).
func (x *Index) Chart(link string) (string, bool) {
	link, err := url.PathUnescape(link)
	if err != nil {
		return "", false
	}
	suffix := ""
	chart, ok := x.charts[link]
	if !ok {
		suffix = ".prov"
		if chart, ok = x.charts[strings.TrimSuffix(link, suffix)]; !ok {
			return "", false
		}
	}
	file, query, found := strings.Cut(chart, "?")
	if file = template.EncodePlus(file, query) + suffix; found {
		file += "?" + query
	}
	return file, true
}

// parse replaces the URLs of an index's charts and leaves all other bytes as they are. root is the
// scheme and host of the index, for links such as /charts/rocket-1.0.tgz.
func parse(data []byte, root string) *Index {
	x := &Index{charts: map[string]string{}, root: root}
	var body []byte
	if isJSON(data) {
		body = jsonURLs.ReplaceAllFunc(data, x.replaceAll)
	} else {
		body = x.yaml(data)
	}
	if len(x.charts) == 0 {
		return &Index{text: data}
	}
	x.Body, x.ETag, x.text = body, etagOf(body), body
	return x
}

func isJSON(data []byte) bool { return bytes.HasPrefix(bytes.TrimLeft(data, " \t\r\n"), []byte("{")) }

func etagOf(body []byte) string {
	sum := sha256.Sum256(body)
	return `"` + hex.EncodeToString(sum[:16]) + `"`
}

var (
	jsonURLs = regexp.MustCompile(`"urls"\s*:\s*\[[^\]]*\]`)

	// These match the values of a YAML list: flowValue within brackets, and blockValue on a line of its own.
	flowValue  = regexp.MustCompile(`"[^"]*"|'[^']*'|[^\s"',\[\]{}]+`)
	blockValue = regexp.MustCompile(`"[^"]*"|'[^']*'|[^\s"']+`)
)

// yaml replaces the URLs listed under "urls" of each chart.
func (x *Index) yaml(data []byte) []byte {
	out := make([]byte, 0, len(data)+len(data)/16)
	inURLs := false
	for l := range linesOf(data) {
		switch l.role {
		case topKey:
			inURLs = false
		case chartStart, chartKey:
			if inURLs = bytes.HasPrefix(l.content, []byte("urls:")); inURLs {
				l.text = flowValue.ReplaceAllFunc(l.text, x.replace) // urls: [https://...]
			}
		case chartValue, between:
			if inURLs && l.isItem {
				l.text = blockValue.ReplaceAllFunc(l.text, x.replace)
			}
		default:
		}
		out = append(out, l.text...)
	}
	return out
}

func (x *Index) replaceAll(list []byte) []byte { return flowValue.ReplaceAllFunc(list, x.replace) }

// replace returns the gateway's link for a chart's URL. It returns the value unchanged if it isn't such a URL, if a client would
// normalize the link, or if another URL already uses the link.
func (x *Index) replace(value []byte) []byte {
	raw := string(bytes.Trim(value, `"'`))
	full := raw
	if strings.HasPrefix(raw, "/") && !strings.HasPrefix(raw, "//") {
		full = x.root + raw
	}
	if !strings.HasPrefix(full, "https://") && !strings.HasPrefix(full, "http://") || strings.ContainsAny(full, " \\") {
		return value
	}
	u, err := url.Parse(full)
	if err != nil || u.Host == "" {
		return value
	}

	fitsInLink := u.User == nil && u.Fragment == "" && u.Path == path.Clean(u.Path)
	if !fitsInLink {
		return value
	}
	key := u.Host + u.Path
	if known, ok := x.charts[key]; ok && known != full {
		return value
	}
	x.charts[key] = full
	return bytes.Replace(value, []byte(raw), []byte(File+"/"+u.Host+u.EscapedPath()), 1)
}
