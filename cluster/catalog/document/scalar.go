package document

import (
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/unicode/norm"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// scalar returns a text as YAML, for a key or dash that starts after indent.
func scalar(s, indent string) string {
	marshaled, _ := yaml.Marshal(s) // never fails for a string
	written := strings.TrimSuffix(string(marshaled), "\n")
	if needsQuotes(s) {
		written = strconv.Quote(s) // YAML has all of Go's escapes
	}

	if !norm.NFC.IsNormalString(written) { // reading the file would compose its characters
		return strconv.QuoteToASCII(s)
	}
	return strings.ReplaceAll(written, "\n    ", "\n  "+indent) // the library indents a block by four spaces
}

// needsQuotes reports whether a text might not read back in the form that the library chooses.
func needsQuotes(s string) bool {
	// The library writes invalid blocks for text that starts with white space (yaml/go-yaml#76 and #383). A block that ends with
	// an empty line would also take the empty line before the next section.
	breaksBlock := strings.IndexAny(s, " \t\n") == 0 || strings.HasSuffix(s, "\n\n")
	hasOtherLineBreak := strings.ContainsAny(s, "\u0085\u2028\u2029")
	isMergeKey := s == "<<"

	return breaksBlock || hasOtherLineBreak || isMergeKey || text.QuotesAround(s)
}
