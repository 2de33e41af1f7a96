package compare

import "strings"

// mediaType returns a Content-Type in lower case and without its parameters.
func mediaType(contentType string) string {
	name, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(name))
}

// useInBrowsers returns how a browser uses a media type, such as "page" or "style sheet". It returns "" for types that aren't a
// page or part of a page.
func useInBrowsers(mediaType string) string {
	switch {
	case mediaType == "text/html", mediaType == "application/xhtml+xml":
		return "page"
	case mediaType == "text/css":
		return "style sheet"
	case strings.HasSuffix(mediaType, "javascript"), strings.HasSuffix(mediaType, "ecmascript"):
		return "script"
	case strings.HasPrefix(mediaType, "image/"):
		return "image"
	}
	return ""
}

// breaksInBrowsers reports whether a page or a part of one gets a type with which it no longer works. Other changes of the type
// don't matter to those who download a file. Shell scripts are exempt, because static hosts serve an install script at / as HTML.
func breaksInBrowsers(was, is Answer) bool {
	use := useInBrowsers(was.Type)
	if use == "page" && is.Script {
		return false
	}
	return use != "" && is.Type != "" && useInBrowsers(is.Type) != use
}
