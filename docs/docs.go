// Package docs embeds the files of the manual, which nodes serve. See package ui/manual.
package docs

import "embed"

// Files contains the pages and their pictures. `make screenshots` removes the pictures that no page uses.
//
//go:embed *.md guides/*.md reference/*.md screenshots/*.png
var Files embed.FS
