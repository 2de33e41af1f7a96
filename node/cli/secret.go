package cli

import (
	"io"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/cluster/lib/text"
)

// readSecret reads a secret from standard input, because other users of the machine can see arguments. The parameters "what" and
// "flag" name the secret and its flag in error messages.
func readSecret(in io.Reader, what, flag string) (string, error) {
	data, err := io.ReadAll(io.LimitReader(in, 64<<10))
	if err != nil {
		return "", err
	}

	secret := text.Secret(data)
	if !utf8.ValidString(secret) { // JSON encoding would replace the invalid bytes
		return "", usage("the %s on standard input has letters that aren't UTF-8; save the file as UTF-8", what)
	}
	if strings.Contains(secret, "\x00") {
		return "", usage("the %s on standard input %s", what, text.ZeroBytes)
	}
	if secret == "" {
		return "", usage("no %s on standard input; for example: … %s < FILE", what, flag)
	}
	return secret, nil
}
