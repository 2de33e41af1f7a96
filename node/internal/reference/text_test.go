package reference

import "testing"

func TestTextKeepsItsMeaningInMarkdown(t *testing.T) {
	for plain, want := range map[string]string{
		"Key for --gateway-tls-cert.":     "Key for `--gateway-tls-cert`.",
		"Such as https://example.org/a.":  "Such as `https://example.org/a`.",
		"Downloads <kim@example.org>":     "Downloads \\<`kim@example.org`>",
		"a name with * in it, or [OWNER]": `a name with \* in it, or \[OWNER]`,
		"two\nlines with `a*b`":           "two lines with `a*b`",
	} {
		if got := Text(plain); got != want {
			t.Errorf("Text(%q) = %q, want %q", plain, got, want)
		}
	}
}
