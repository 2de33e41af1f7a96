package paste

import (
	"regexp"
	"strings"
)

// marks are the pairs that enclose a URL or a command in prose. The fence of a code block precedes the single backtick.
var marks = [][2]string{{"<", ">"}, {"(", ")"}, {"[", "]"}, {`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}, {"```", "```"}, {"`", "`"}}

var (
	markdownLink = regexp.MustCompile(`^\[[^]]*\]\((\S+)\)$`)
	bracketedURL = regexp.MustCompile(`<(https?://[^<>|\s]+)(?:\|[^<>]*)?>`) // RFC 3986, appendix C; Slack adds a label after |
)

// Unwrap removes what e-mail, chat and Markdown put around a URL or a command: spaces, brackets, quotes and the text of a link.
func Unwrap(text string) string {
	text = markdownLink.ReplaceAllString(strings.TrimSpace(text), "$1")
	text = bracketedURL.ReplaceAllString(text, "$1")

	for _, pair := range marks {
		inner, opens := strings.CutPrefix(text, pair[0])
		inner, closes := strings.CutSuffix(inner, pair[1])
		if opens && closes && !strings.Contains(inner, pair[1]) {
			return strings.TrimSpace(inner)
		}
	}
	return text
}
