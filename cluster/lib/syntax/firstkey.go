package syntax

import (
	"bufio"
	"bytes"
	"io"
	"regexp"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// beginning matches a file of YAML or JSON up to its first key, or up to its first character of other content. It skips comments,
// directives, the markers of documents, and the tag, anchor or brace of the mapping.
var beginning = regexp.MustCompile(`\A(?:\s|[#%].*\n|[!&]\S*|---|\.\.\.|\{\s*\}|\{)*` + `(?:["']?([^\s"'#:\[{-][^\n"':]{0,99}?)["']?\s*:|([^\s#%])|[#%].*\z|\z)`)

// FirstKey returns the first top-level key of a file, and reads no further. The key is "" if the file doesn't begin with a mapping.
// hasContent is false if the file has only comments and empty documents.
func FirstKey(data []byte) (key string, hasContent bool) {
	decoded, _ := text.NewReader(bytes.NewReader(data), "") // only a charset can be wrong

	var read bytes.Buffer
	at := beginning.FindReaderSubmatchIndex(bufio.NewReader(io.TeeReader(decoded, &read)))
	if at[2] < 0 {
		return "", at[4] >= 0
	}
	return string(read.Bytes()[at[2]:at[3]]), true
}
