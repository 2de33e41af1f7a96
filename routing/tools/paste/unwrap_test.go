package paste

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMarksAroundAURLAreIgnored(t *testing.T) {
	const address = "https://files.test/rocket/1.2.0/rocket.tgz"
	want, err := Read(address)
	require.NoError(t, err)

	for _, form := range []string{
		"<%s>", " <%s>\n", "<%s|rocket>", `"%s"`, "“%s”", "(%s)", "`%s`", "[the file](%s)", "[the file](<%s>)", "curl -LO <%s>", "```\ncurl -LO %s\n```",
	} {
		text := fmt.Sprintf(form, address)
		t.Run(form, func(t *testing.T) {
			found, err := Read(text)
			require.NoError(t, err)
			assert.Equal(t, summarize(want), summarize(found), "package")

			urls, _ := Requests(text)
			assert.Contains(t, urls, address, "requests")
		})
	}
}

func TestUnwrapKeepsTheSyntaxOfCommands(t *testing.T) {
	for _, text := range []string{`bash <(curl https://a.test/x)`, `"curl" "https://a.test/x"`, `https://a.test/<version>`, `(cd a) && (make)`, `"`} {
		assert.Equal(t, text, Unwrap(text))
	}
}
