// Package licenses embeds the licenses and notices of everything that a released binary contains.
package licenses

import _ "embed"

// Text is the same in every build. `make licenses` generates it.
//
//go:embed NOTICES.txt
var Text string
