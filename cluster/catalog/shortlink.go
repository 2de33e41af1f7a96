package catalog

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// LatestVersion is the [Route.Version] that leads to the newest release.
const LatestVersion = "latest"

// RoutePlatforms are the keys of [Route.PlatformURLs].
var RoutePlatforms = []string{"linux", "macos", "windows"}

// ForPlatform returns the route as the clients of a platform see it, or nil if the platform has no URL of its own. The result
// omits failover origins and mirrors, because they serve the general file.
func (r *Route) ForPlatform(platform string) *Route {
	url, ok := r.PlatformURLs[platform]
	if !ok {
		return nil
	}

	own := *r
	own.OutgoingURL = &url
	own.FailoverOrigins = nil
	own.Mirrors = nil
	own.PlatformURLs = nil
	return &own
}

// Targets returns every URL to which the route may lead: [Route.Origins], followed by the URL for each of [Route.Platforms].
func (r *Route) Targets() []string {
	targets := r.Origins()
	for _, platform := range r.Platforms() {
		targets = append(targets, r.PlatformURLs[platform])
	}
	return targets
}

// Platforms returns the sorted keys of [Route.PlatformURLs].
func (r *Route) Platforms() []string {
	if len(r.PlatformURLs) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(r.PlatformURLs))
}

// SeriesVariable returns the name of the path variable that holds the series, such as "line" if Version is "{line}". It returns
// "" if Version names no variable.
func (r *Route) SeriesVariable() string {
	name, ok := strings.CutPrefix(r.Version, "{")
	if !ok {
		return ""
	}
	return strings.TrimSuffix(name, "}")
}

var series = regexp.MustCompile(`^v?[0-9]{1,10}(\.[0-9]{1,10}){0,3}$`)

// IsSeries reports whether a text is the first numbers of a version, such as 1.4 or v20.
func IsSeries(text string) bool { return series.MatchString(text) }

// checkVersion checks [Route.Version], and returns the variables that outgoing URLs may use.
func (r *Route) checkVersion(c *checker, i int, p *Package, in incoming) incoming {
	if r.Version == "" {
		return in
	}

	field := at("routes", i, "version")
	variable := r.SeriesVariable()
	namesVariable := r.Version == "{"+variable+"}" && variable != ""
	usesVersion := func(url string) bool {
		t, err := parseTemplate(url)
		return err != nil || slices.Contains(t.variables(), "version")
	}

	switch {
	case p.Type != File, r.Kind == CatchAllRoute, r.Kind == CheckRoute:
		c.fail(field, CodeFieldNotForType, "is only for templates and regular expressions of file packages; remove it, or use a path such as /latest/{file}")
	case r.Version != LatestVersion && !IsSeries(r.Version) && !namesVariable:
		c.fail(field, CodeTextInvalid, `%s is neither latest nor a series; use latest, a series such as "1.4", or a variable of the path such as "{series}"`, quoted(r.Version))
	case slices.Contains(in.variables, "version"):
		c.fail(field, CodeFieldNotForType, "has no effect, because the path has {version}; remove one of them, or rename the variable")
	case namesVariable && in.ok && !slices.Contains(in.variables, variable):
		c.fail(field, CodeIncomingPathMissingVariables, "uses %s, which is not in the incoming path; add it there", printable(r.Version))
	case r.OutgoingURL != nil && !usesVersion(*r.OutgoingURL) && slices.ContainsFunc(r.Origins(), usesVersion):
		c.fail(field, CodeFieldNotForType, "can't be found for a mirror or failover origin alone; add {version} to the outgoing URL")
	case !slices.ContainsFunc(r.Targets(), usesVersion):
		c.fail(field, CodeFieldNotForType, "has no effect, because the outgoing URL has no {version}; add it there")
	}

	in.variables = append(slices.Clone(in.variables), "version")
	return in
}

// checkPlatformURLs checks [Route.PlatformURLs], and replaces them by a copy.
func (r *Route) checkPlatformURLs(c *checker, i int, in incoming) {
	if len(r.PlatformURLs) == 0 {
		r.PlatformURLs = nil
		return
	}

	field := at("routes", i, "platform_urls")
	if r.OutgoingURL == nil {
		c.fail(field, CodeOutgoingURLIsEmpty, "requires an outgoing URL, for other clients")
	}

	r.PlatformURLs = maps.Clone(r.PlatformURLs)
	for _, platform := range r.Platforms() {
		if !slices.Contains(RoutePlatforms, platform) {
			c.fail(field, CodeTextInvalid, "%s is not a platform; use linux, macos or windows", quoted(platform))
			return
		}
		r.checkOutgoing(c, field+"."+platform, r.PlatformURLs[platform], in)
	}
}
