// Package pixel serves tracking pixels, a transparent image whose requests are page views, and
// provides HTML for embedding them. The gateway records the views.
package pixel

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

// Path is the path of the image on pixel hosts.
const Path = "/a.png"

// Param is the query parameter with the pixel's id.
const Param = "x-pxid"

// image is the smallest valid PNG with one transparent pixel, 67 bytes. RGBA needs no palette or
// tRNS chunk, and the row's five zero bytes fit into one deflate block with fixed codes.
const image = "\x89PNG\r\n\x1a\n" +
	"\x00\x00\x00\rIHDR\x00\x00\x00\x01\x00\x00\x00\x01\x08\x06\x00\x00\x00\x1f\x15\xc4\x89" +
	"\x00\x00\x00\nIDATx\x01c\x00\x01\x00\x00\x05\x00\x016\xd0\x88\xdd" +
	"\x00\x00\x00\x00IEND\xaeB`\x82"

var (
	imageBytes    = []byte(image)
	contentType   = []string{"image/png"}
	contentLength = []string{strconv.Itoa(len(image))}
	cacheControl  = []string{"no-cache, no-store, max-age=0, must-revalidate, private"}
	expires       = []string{"Thu, 01 Jan 1970 00:00:00 GMT"} // for old image proxies
	noSniff       = []string{"nosniff"}
)

// Serve sends the image, or only its header for HEAD. The image is never cached, so that each view
// is counted.
func Serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h["Content-Type"] = contentType
	h["Content-Length"] = contentLength
	h["Cache-Control"] = cacheControl
	h["Expires"] = expires
	h["X-Content-Type-Options"] = noSniff
	w.WriteHeader(http.StatusOK)
	if r.Method != http.MethodHead {
		_, _ = w.Write(imageBytes) // fails only if the client has disconnected
	}
}

// URL returns the URL of a pixel's image on a host, which may have a port. It uses HTTPS, except
// for names below localhost, which have no certificate.
func URL(host, id string) string {
	scheme := "https://"
	if name, _, _ := strings.Cut(host, ":"); strings.HasSuffix(name, ".localhost") {
		scheme = "http://"
	}
	return scheme + host + Path + "?" + Param + "=" + url.QueryEscape(id)
}

// HTML returns the HTML for pages and READMEs. The referrer policy makes browsers send the page's
// full URL, which they don't by default, so that the page is known without a script.
func HTML(host, id string) string {
	return `<img referrerpolicy="no-referrer-when-downgrade" src="` + attribute.Replace(URL(host, id)) + `" alt="" width="1" height="1" />`
}

// Markdown returns the pixel as Markdown, for places that don't allow HTML. If a website fetches images through its own proxy,
// the gateway can't tell which page was viewed, unless the user adds the query parameter "page".
func Markdown(host, id string) string {
	return "![](" + URL(host, id) + ")"
}

// SPA returns a script for single-page applications. The script requests the pixel at the first view and whenever the path or a
// route such as #/install changes. It sends only those query parameters of the page that start with utm_, because others may
// contain search terms or a sign-in code. It stores nothing in the browser, and doesn't track visitors who ask not to be tracked.
//
// The script loads the pixel as an image, so a content security policy that allows the plain pixel also allows these requests. A
// document loads each image URL only once, so a second, random [Param] makes the URL unique. The gateway ignores the second
// value.
func SPA(host, id string) string {
	return `<script>
(function () {
  if (navigator.doNotTrack === "1" || navigator.globalPrivacyControl) return;
  var pixel = ` + scriptString(URL(host, id)) + `, last;
  function view() {
    // A page that the browser renders ahead of a click is no view until somebody sees it.
    if (document.prerendering) return;
    var path = location.pathname.replace(/;[^\/]*/g, "");
    var hash = location.hash.slice(1).split(/[?&;#]|%3[Ff]|\/[^\/?&;#]*=/)[0];
    var route = /^!?\/./.test(hash) ? "#" + hash : "";
    if (path + route === last) return;
    last = path + route;
    var campaign = location.search.slice(1).split(/[&;]/).filter(function (p) { return /^utm_/.test(p); }).join("&");
    var page = location.origin + path + (campaign && "?" + campaign) + route;
    new Image().src = pixel + "&` + Param + `=" + Math.random() + "&page=" + encodeURIComponent(page);
  }
  ["pushState", "replaceState"].forEach(function (name) {
    var original = history[name];
    history[name] = function () {
      var result = original.apply(this, arguments);
      view();
      return result;
    };
  });
  addEventListener("popstate", view);
  document.addEventListener("prerenderingchange", view);
  view();
})();
</script>`
}

// attribute escapes text for a quoted attribute.
var attribute = strings.NewReplacer("&", "&amp;", `"`, "&quot;", "<", "&lt;", ">", "&gt;")

// scriptString quotes text as a JavaScript string in a script element, so that it can end neither
// the string nor the element.
func scriptString(s string) string {
	quoted, _ := json.Marshal(s) // escapes "<" and ">"; strings can always be encoded
	return string(quoted)
}
