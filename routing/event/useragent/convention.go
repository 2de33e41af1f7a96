package useragent

import (
	"regexp"
	"slices"
	"strings"
)

var (
	// botName matches names such as "examplebot" and "ExampleBot-Prices", but not "Botocore".
	botName = regexp.MustCompile(`(?i)bot(?:$|[-_.0-9])`)

	// botPage matches the URL of a page that describes a crawler. Any other URL proves nothing, because programs that download also
	// send their project's URL.
	botPage = regexp.MustCompile(`(?i)https?://[^\s;)]*[/.](?:(?:ro)?bots?|crawl(?:er|ing)?|spider)(?:\.html?|\.php|/)?(?:$|[\s;)])`)

	// contact matches the contact details of a crawler's operator: "+https://…" or an e-mail address.
	contact = regexp.MustCompile(`\+https?://|\w@[\w-]+\.[a-z]{2}`)

	// browserWords matches words that identify a real browser among the User-Agents that contain "compatible": browser engines,
	// and operating systems that [scan] doesn't recognize.
	browserWords = regexp.MustCompile(`(?i)msie|trident|konqueror|opera|netscape|teleca|polaris|brew|midp|amiga|beos|os/2|webtv|symbian|win\d`)
)

// conventionalCrawler recognizes an unlisted crawler by the conventions that crawlers follow in their User-Agents.
func conventionalCrawler(a *agent) (client Client, ok bool) {
	if len(a.products) == 0 {
		return Client{}, false
	}

	p, ok := compatibleProduct(a)
	guessed := false
	if !ok {
		p, ok = botProduct(a)
		guessed = ok && !botPage.MatchString(a.raw)
	}
	if !ok {
		p, ok = disguisedProduct(a)
	}
	if !ok {
		return Client{}, false
	}
	return Client{Name: cleanName(p.name), Version: versionOf(p.version), Class: Bot, Bot: true, Guessed: guessed}, true
}

// compatibleProduct returns the crawler in "Mozilla/5.0 (compatible; Example/1.0)". Some real browsers also send "compatible",
// but they name their operating system and aren't built on WebKit. Microsoft Office and the browsers of the 1990s are ruled out
// because they send Mozilla/4.0 or lower.
func compatibleProduct(a *agent) (p product, ok bool) {
	_, rest, ok := strings.Cut(a.raw, "compatible;")
	if !ok || a.products[0] != (product{"Mozilla", "5.0"}) || browserWords.MatchString(a.raw) {
		return product{}, false
	}

	var system Client
	scan(&system, a.raw)
	if system.Platform != "" && a.product("AppleWebKit") == "" {
		return product{}, false
	}

	if end := strings.IndexAny(rest, ";,()"); end >= 0 {
		rest = rest[:end]
	}
	p.name, p.version, _ = strings.Cut(strings.TrimSpace(rest), "/")
	return p, p.name != "" && platformOf(firstWord(p.name)) == ""
}

// botProduct returns the first product of a client that calls itself a bot, or links to a page about its crawler.
// It skips browsers, which send the names of phones, such as Cubot.
func botProduct(a *agent) (p product, ok bool) {
	first := a.products[0]
	if first.name == "Mozilla" || first.name == "Opera" {
		return product{}, false
	}

	// The name can have two words, as in "Example Bot 1.0".
	name := a.products[:1]
	if first.version == "" && len(a.products) > 1 {
		name = a.products[:2]
	}
	isBot := func(p product) bool {
		return botName.MatchString(p.name) && !strings.Contains(strings.ToLower(p.name), "cubot")
	}
	return first, slices.ContainsFunc(name, isBot) || botPage.MatchString(a.raw)
}

// disguisedProduct returns a crawler that begins like a browser, but adds its name to the comment about the engine, as in
// "(KHTML, like Gecko; Example)", or includes its operator's contact address. No browser does either.
func disguisedProduct(a *agent) (p product, ok bool) {
	if a.products[0].name != "Mozilla" {
		return product{}, false
	}

	if _, rest, ok := strings.Cut(a.raw, "(KHTML, like Gecko; "); ok {
		name, _, _ := strings.Cut(rest, ")")
		p.name, p.version, _ = strings.Cut(strings.TrimSuffix(name, ";"), "/")
		return p, p.name != ""
	}

	mayHaveContact := strings.ContainsAny(a.raw, "+@")
	return product{name: "crawler"}, mayHaveContact && contact.MatchString(a.raw)
}
