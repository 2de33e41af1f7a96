package compare

import (
	"cmp"
	"errors"
	"net/url"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/table"
)

// People make lists with find, with uniq -c, from the keys of a bucket, or in a spreadsheet.
var (
	comment    = regexp.MustCompile(`\s+#.*`)
	heading    = regexp.MustCompile(`^"?\pL[\pL _]*"?[,;\t]"?\pL[\pL _]*"?$`)
	oneHeading = regexp.MustCompile(`^"?(?i:(?:url|path|key|file|name)s?)"?$`)

	oneQuoted    = regexp.MustCompile(`^"[^"]*"$`)
	quotedNumber = regexp.MustCompile(`^"\d|^\S+\s*"\d[^"]*"$`)
	countFirst   = regexp.MustCompile(`^"?(\d{1,12})"?[\s,;]+(\S+)$`)
	countLast    = regexp.MustCompile(`^(\S+?)([\s,;]+)"?(\d{1,12})"?$`)
	roundedLast  = regexp.MustCompile(`^(\S+?)[\s,;]+"?\d[\d.,]*(?:[kKM]|[eE]\+\d+)"?$`) // 1.2k or 1e+05

	// Rows of wider tables, such as /a.tgz,12,5600. Without a heading, the count is ambiguous.
	manyNumbers = regexp.MustCompile(`^[^\s?"]*\.\pL\w*(?:[,;][\d.]+){2,}$`)
	quotedCells = regexp.MustCompile(`^"[^"]*"[,;]|^[^?]*[,;]"`)

	withScheme = regexp.MustCompile(`^(?i:https?)://\S+$`)
	withHost   = regexp.MustCompile(`^(?:[\pL\d.-]+\.\pL[\pL\d-]+|\d+(?:\.\d+){3})(?::\d+)?(?:[/?]\S*)?$`)
	onlyPath   = regexp.MustCompile(`^/\S*$`)
	fileName   = regexp.MustCompile(`^(?:\./.*|[\pL\d_+~@=-]*[./][\pL\d_+~@=./-]*)$`)
	oneWord    = regexp.MustCompile(`^\pL[\pL\d_-]*$`) // such as LICENSE
)

var (
	errNotListed = errors.New("not a line of a list")
	errNoHeading = errors.New("the line has more columns than a URL and a count; begin the file with a heading such as url,requests,bytes")
)

// parseListed is [Comparison.parse] for a line of a list.
func (c *Comparison) parseListed(content string) (line, details, error) {
	if l, d, err := c.parsePair(content); !errors.Is(err, errNoURL) {
		return l, d, err
	}

	if heading.MatchString(content) {
		c.hasColumns = true
		return line{}, details{}, accesslog.ErrNoRequest
	}

	if oneHeading.MatchString(content) {
		return line{}, details{}, accesslog.ErrNoRequest
	}

	item, count := c.cutCount(withoutComment(content))
	address, ok := c.listedURL(strings.Trim(item, `"`))
	if !ok {
		return line{}, details{}, errNotListed
	}
	if manyNumbers.MatchString(content) || quotedCells.MatchString(item) {
		return line{}, details{}, errNoHeading
	}

	return c.listedLine(address, count)
}

// parsePair reads a line as a row of CSV, if the list has a heading. It returns errNoURL if the line isn't a valid CSV row with two
// cells, for example because its URL contains an unquoted comma. The caller then tries the more lenient list syntax.
func (c *Comparison) parsePair(content string) (line, details, error) {
	if c.listHeading == nil {
		return line{}, details{}, errNoURL
	}

	cells, err := newCSVReader(strings.NewReader(withoutComment(content)), c.listHeading.separator).Read()
	if err != nil || !isPair(cells) {
		return line{}, details{}, errNoURL
	}
	return c.parseRow(c.listHeading, trimCells(cells))
}

// isListed reports whether a line would be read as a request if the file were a list.
func (c *Comparison) isListed(content string) bool {
	trial := Comparison{opts: c.opts} // parsing changes hasColumns
	_, _, err := trial.parseListed(content)
	return err == nil
}

// listedLine returns the line for a result of [Comparison.listedURL] and its count, which may be empty.
func (c *Comparison) listedLine(address, count string) (line, details, error) {
	u, err := c.requested(address)
	if err != nil {
		return line{}, details{}, err
	}

	l := line{Method: c.opts.Method, URL: urlText(u), UserAgent: c.opts.UserAgent}
	return l, details{requests: parseCount(count), lacksCount: !wholeNumber.MatchString(count)}, nil
}

// withoutComment returns a line without its comment. In the output of find, "./build #1.tgz" is the name of a file.
func withoutComment(content string) string {
	if strings.HasPrefix(content, "./") {
		content, _, _ = strings.Cut(content, " # ")
		return strings.TrimSpace(content)
	}
	return strings.TrimSpace(comment.ReplaceAllString(content, ""))
}

// cutCount splits a line into its URL and its number of requests, which may be empty.
func (c *Comparison) cutCount(content string) (item, count string) {
	isFromFind := strings.HasPrefix(content, "./") && !strings.ContainsAny(content, ",;\t") // as in ./Release 2
	if isFromFind || oneQuoted.MatchString(content) {
		return content, ""
	}

	if item, count, ok := cutQuotedCount(content); ok {
		c.hasColumns = true
		return item, count
	}
	if m := countFirst.FindStringSubmatch(content); m != nil {
		return m[2], m[1]
	}
	if m := roundedLast.FindStringSubmatch(content); m != nil && c.hasColumns {
		return m[1], ""
	}

	m := countLast.FindStringSubmatch(content)
	if m == nil {
		return content, ""
	}

	mayBeQuery := strings.Contains(m[1], "?") && strings.TrimSpace(m[2]) == m[2] // as in ?ids=1,2
	if mayBeQuery && !c.hasColumns {
		return content, ""
	}
	c.hasColumns = true
	return m[1], m[3]
}

// cutQuotedCount splits a row of CSV with a URL and a count in quotes, such as /a.tgz,"1,200".
func cutQuotedCount(content string) (item, count string, ok bool) {
	if !quotedNumber.MatchString(content) {
		return "", "", false
	}

	for _, separator := range separators {
		cells, err := newCSVReader(strings.NewReader(content), separator).Read()
		switch {
		case err != nil, len(trimCells(cells)) != 2:
		case wholeNumber.MatchString(cells[0]):
			return cells[1], cells[0], true
		case wholeNumber.MatchString(cells[1]):
			return cells[0], cells[1], true
		}
	}
	return "", "", false
}

// listedURL returns the URL for an item of a list. Its host is empty if the item has none.
func (c *Comparison) listedURL(item string) (address string, ok bool) {
	// A bare name such as rocket.zip could be a file or a host. If the domain is known, treat it as a file.
	domain := cmp.Or(c.opts.Domain, c.opts.Old.name())
	isFileOfDomain := domain != "" && !strings.ContainsAny(item, "/?:") && !strings.EqualFold(item, domain)

	switch {
	case withScheme.MatchString(item):
		return table.ASCIIHost(item), true
	case onlyPath.MatchString(item):
		return "https://" + item, true
	case withHost.MatchString(item) && !isFileOfDomain:
		return "https://" + table.ASCIIHost(item), true
	case item == ".":
		return "https:///", true
	case fileName.MatchString(item), isFileOfDomain && oneWord.MatchString(item):
		file := url.URL{Path: "/" + strings.TrimPrefix(item, "./")}
		return "https://" + file.EscapedPath(), true
	}
	return "", false
}
