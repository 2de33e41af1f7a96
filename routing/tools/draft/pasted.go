package draft

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/tools/paste"
)

// ExplainPasted is like [routing.Previewer.Explain], but the question's URL may be an install command, such as a docker pull line.
// Of its URLs, it explains the first that a package or collection serves, or else the first.
func ExplainPasted(ctx context.Context, gateway *routing.Previewer, view *catalog.View, t *table.Table, q routing.Question) (first table.Explanation) {
	text := paste.Unwrap(q.URL)
	for i, url := range urlsIn(text) {
		q.URL = url
		e := gateway.Explain(ctx, t, q)
		if e.Package != nil || e.Collection != nil || e.Hidden {
			addWhereAsked(&e)
			addPinnedVersion(&e, text)
			return e
		}

		// A command may name other URLs too, so prefer one whose host is served.
		isElsewhere := first.Owner == "" && first.Fails
		if i == 0 || isElsewhere && e.Owner != "" {
			first = e
		}
	}

	q.URL = first.URL
	first.IsElsewhere = first.Fails && first.Owner == "" && first.Host != "" && !isOwnHost(view, t, first.Host)
	addFormerPackage(ctx, gateway, view, t, q, &first)
	return first
}

var (
	loneURL     = regexp.MustCompile(`^(?i:(https?://))(?:[^/@\s]*@)?(\S+)$`) // without its password
	helmCommand = regexp.MustCompile(`\bhelm\s.*(?:repo\s+add|--repo)\b`)
	requirement = regexp.MustCompile(`([\w.-]+)(?:\[[^]]*\])? *([=~!<>]=|[<>]) *([0-9][0-9A-Za-z.!+_*-]*)`)
)

// urlsIn returns the URLs that a text asks for, the likeliest first. It returns at least one, which may be invalid.
func urlsIn(text string) []string {
	if !strings.ContainsAny(text, " \t\r\n") {
		text = table.ASCIIHost(text)
	}
	urls, _ := paste.Requests(text)

	switch {
	case loneURL.MatchString(text): // no shell reads it, so characters such as ; and $ belong to it
		return slices.Compact(append([]string{loneURL.ReplaceAllString(text, "$1$2")}, urls...))
	case len(urls) == 0:
		return []string{text}
	case helmCommand.MatchString(text):
		for i := range urls {
			urls[i] = strings.TrimSuffix(urls[i], "/") + "/index.yaml"
		}
	}
	return urls
}

// addPinnedVersion says what becomes of the version in a command such as pip install rocket==1.2. The explained request is only for
// the project's page.
func addPinnedVersion(e *table.Explanation, command string) {
	if e.Fails || e.Package == nil || e.Package.Index == nil {
		return
	}

	isOwn := func(m []string) bool {
		return catalog.NormalizePythonProject(m[1]) == catalog.NormalizePythonProject(e.Package.Index.Project)
	}
	m := slicesx.Find(requirement.FindAllStringSubmatch(command, -1), isOwn)
	if m == nil {
		return
	}

	version := m[3]
	if e.HasRange = m[2] != "==" || strings.Contains(version, "*"); e.HasRange {
		return
	}

	w := versioning.Withdrawal(e.Package, version)
	if w == nil {
		e.Pinned = version
		return
	}
	e.Fails, e.Failure = true, releases.Withdrawn(e.Package, w)
	e.Summary += " But the files of this version get 410: " + e.Failure
}
