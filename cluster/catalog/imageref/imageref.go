// Package imageref parses image names that people paste: a reference as in docker pull, or the
// whole command. Short names for Docker Hub are interpreted as by docker. It doesn't depend on
// packages.
package imageref

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/distribution/reference"
	"mvdan.cc/sh/v3/shell"
)

// Image is where an image is hosted.
type Image struct {
	Registry   string // host[:port], lower case; docker.io for Docker Hub
	Repository string // as one writes it: "rocket", not "library/rocket", on Docker Hub
	Tag        string // empty if missing
	Digest     string // empty if missing
}

// ErrInvalid is wrapped by the errors of [Parse].
var ErrInvalid = errors.New("not an image")

// maxText is the maximum length of the text in bytes: a name of 255 bytes, a digest, and the rest
// of a command.
const maxText = 2048

// plainText replaces typographic quotes, which word processors and web pages write, and joins continued lines.
var plainText = strings.NewReplacer("“", `"`, "”", `"`, "„", `"`, "‟", `"`, "«", `"`, "»", `"`, "‘", "'", "’", "'", "‚", "'", "\\\n", " ")

// helmChart finds a chart's reference, also in a command with a placeholder such as <release>, which no shell would read.
var helmChart = regexp.MustCompile(`(?:^|\bhelm\s.*?\s)["']?oci://([^\s"']+)`)

// Parse reads a reference, the address of an image's page on a public registry, or a
// command that pulls or runs an image or a Helm chart. Any of them may be in quotes.
func Parse(text string) (Image, error) {
	if len(text) > maxText {
		return Image{}, fmt.Errorf("%w: too long", ErrInvalid)
	}
	if strings.Contains(text, "\x00") { // the parser for shell commands drops it
		return Image{}, fmt.Errorf("%w: it has a zero byte", ErrInvalid)
	}

	text = withoutPrompt(text)
	if strings.Contains(text, "\n") {
		return Image{}, fmt.Errorf("%w: it has several lines; keep the one that names the image", ErrInvalid)
	}

	if chart := helmChart.FindStringSubmatch(text); chart != nil {
		return parseReference(strings.ReplaceAll(chart[1], "+", "_")) // as Helm writes a version in a tag
	}

	words, err := commandWords(text)
	switch {
	case err != nil:
		return Image{}, fmt.Errorf("%w: %.60q is not a command: %w", ErrInvalid, text, err)
	case len(words) == 0:
		return Image{}, fmt.Errorf("%w: it is empty", ErrInvalid)
	case len(words) == 1:
		return parseReference(words[0])
	}

	pulled, err := Pulled(words)
	switch {
	case err != nil:
		return Image{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	case pulled == "":
		return Image{}, fmt.Errorf("%w: %.60q is neither an image reference nor a pull command", ErrInvalid, text)
	}
	return parseReference(pulled)
}

// withoutPrompt returns a pasted command as plain text, without the shell's prompt.
func withoutPrompt(text string) string {
	return strings.TrimLeft(strings.TrimSpace(plainText.Replace(text)), "$# ")
}

// commandWords splits a command as a shell does, and leaves out sudo.
func commandWords(text string) ([]string, error) {
	// Variables are not expanded, which makes the reference invalid.
	words, err := shell.Fields(text, func(name string) string { return "$" + name })
	if err != nil {
		return nil, err
	}

	isQuotedCommand := len(words) == 1 && strings.Contains(words[0], " ")
	if isQuotedCommand {
		words = strings.Fields(words[0])
	}
	if len(words) > 0 && words[0] == "sudo" {
		words = words[1:]
	}
	return words, nil
}

// parseReference reads a reference, or the address of an image's page.
func parseReference(word string) (Image, error) {
	ref := strings.TrimPrefix(word, "docker://")
	scheme, address, hasScheme := strings.Cut(ref, "://")
	if hasScheme {
		ref = imageOfPage(address)
		if ref == "" {
			return Image{}, fmt.Errorf("%w: remove %q", ErrInvalid, scheme+"://")
		}
	} else {
		ref = cmp.Or(imageOfPage(ref), ref)
	}

	named, err := reference.ParseNormalizedNamed(withLowerHost(ref))
	if err != nil {
		return Image{}, fmt.Errorf("%w: %w", ErrInvalid, err)
	}

	image := Image{Registry: reference.Domain(named), Repository: reference.Path(named)}
	if image.Registry == "docker.io" {
		image.Repository = strings.TrimPrefix(image.Repository, "library/")
	}
	if tagged, ok := named.(reference.Tagged); ok {
		image.Tag = tagged.Tag()
	}
	if digested, ok := named.(reference.Digested); ok {
		image.Digest = digested.Digest().String()
	}
	return image, nil
}

// withLowerHost returns a reference with its host in lower case. Hosts have no case, but a repository with capitals is an error.
func withLowerHost(ref string) string {
	first, _, _ := strings.Cut(ref, "/")
	lower := strings.ToLower(first)

	isHost := len(lower) < len(ref) && strings.ContainsAny(lower, ".:")
	if !isHost {
		return ref
	}
	return lower + ref[len(lower):]
}

// imageOfPage returns the image of a page on a public registry, or "" for other addresses. The address has
// no scheme.
func imageOfPage(address string) string {
	parts := strings.Split(strings.TrimPrefix(withoutQuery(address), "www."), "/")
	parts = append(parts, "", "", "", "", "", "") // so that all indexes below exist
	host := strings.ToLower(parts[0])

	switch {
	case host == "hub.docker.com" && parts[1] == "_" && parts[2] != "":
		return "docker.io/" + parts[2]
	case host == "hub.docker.com" && parts[1] == "r" && parts[3] != "":
		return "docker.io/" + parts[2] + "/" + parts[3]
	case host == "hub.docker.com" && parts[1] == "layers" && parts[3] != "": // the page of a tag
		return "docker.io/" + parts[2] + "/" + parts[3]
	case host == "quay.io" && parts[1] == "repository" && parts[3] != "":
		return "quay.io/" + parts[2] + "/" + parts[3]
	case host == "github.com" && parts[3] == "pkgs" && parts[4] == "container" && parts[5] != "":
		return "ghcr.io/" + strings.ToLower(parts[1]+"/"+parts[5])
	}
	return ""
}

// withoutQuery removes the query and the fragment from an address.
func withoutQuery(address string) string {
	address, _, _ = strings.Cut(address, "?")
	address, _, _ = strings.Cut(address, "#")
	return address
}
