package reference

import (
	"regexp"
	"strings"
)

// literal matches the text that is shown as code: text in backticks, flags, and URLs and e-mail addresses, which Markdown would
// turn into links.
var literal = regexp.MustCompile("`[^`]+`" + `|\B--[a-z][a-z0-9-]*|(?:[a-z]+://|[\w.]+@)[^\s<>"]*[^\s<>".,:;)]`)

var escaper = strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "[", `\[`, "$", `\$`, "~", `\~`, " _", ` \_`)

// Text returns plain text, such as the help of a flag, as one line of Markdown.
func Text(plain string) string {
	plain = strings.Join(strings.Fields(plain), " ")

	var markdown strings.Builder
	done := 0
	for _, match := range literal.FindAllStringIndex(plain, -1) {
		markdown.WriteString(escaper.Replace(plain[done:match[0]]))
		markdown.WriteString(Code(strings.Trim(plain[match[0]:match[1]], "`")))
		done = match[1]
	}
	return markdown.String() + escaper.Replace(plain[done:])
}

// Code returns values as code, separated by commas. It leaves out empty ones.
func Code(values ...string) string {
	var spans []string
	for _, value := range values {
		if value != "" {
			spans = append(spans, "`"+value+"`")
		}
	}
	return strings.Join(spans, ", ")
}

// Sentences joins sentences, and ends each with a period. It leaves out empty ones.
func Sentences(sentences ...string) string {
	var ended []string
	for _, sentence := range sentences {
		if sentence != "" {
			ended = append(ended, strings.TrimSuffix(sentence, ".")+".")
		}
	}
	return strings.Join(ended, " ")
}

// Labeled returns "LABEL: VALUE", or nothing if the value is empty.
func Labeled(label, value string) string {
	if value == "" {
		return ""
	}
	return label + ": " + value
}
