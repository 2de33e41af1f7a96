package routing

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/table"
)

// subject is what a handler would serve.
type subject struct {
	table.Choice

	// owner and pkg decide who may see the explanation. If owner is empty, everybody may.
	owner string
	pkg   *catalog.Package

	summary   string // a sentence; empty if the rule says enough
	unmatched string // a sentence if the host has nothing of the requested name

	isUnknownHost bool
}

// subjectOf returns the subject of a request that a rule serves.
func subjectOf(r *table.Rule) subject {
	return subject{Rule: r, owner: r.Owner(), pkg: r.Package}
}

func describeNothing(*request) subject { return subject{} }

func describeUnknownHost(*request) subject { return subject{isUnknownHost: true} }

func describeRoute(rq *request) subject { return subjectOf(rq.match.Rule) }

func describeNPMInstall(*request) subject {
	return subject{summary: "This is an npm install event, which is handled before any route."}
}

func describeBasePage(*request) subject {
	return subject{summary: "The gateway serves its own pages here, such as badges and the status page. Routes don't apply to them."}
}

func describePixel(*request) subject {
	return subject{summary: "This is a tracking pixel, which is served before any route."}
}

func describeHelmChart(rq *request) subject {
	indexPath, _, _ := cutChartLink(rq.path)
	rq.host.Match(indexPath, "", &rq.scratch)

	s := subjectOf(rq.scratch.Rule)
	s.Path, s.summary = indexPath, "This is a link to a chart in the Helm index at "+indexPath+"."
	return s
}

func describeInstaller(rq *request) subject {
	p := rq.installerPackage()
	return subject{Instead: "the install script", owner: p.Owner, pkg: p, summary: "This is the install script of " + p.Name + "."}
}

func describeRepository(rq *request) subject {
	what := "the " + string(table.RepositoryOf(rq.path)) + " repository"
	packages := rq.repositoryPackages()

	s := subject{Instead: what, owner: packages[0].Owner, summary: "This path belongs to " + what + "."}
	if len(packages) == 1 {
		s.pkg = packages[0]
	}
	return s
}

func describePythonIndex(rq *request) subject {
	if l, _ := python.ParseLogged(rq.host, rq.path); l.Rule != nil {
		return subjectOf(l.Rule)
	}

	s := subject{Instead: "the package index"}
	if strings.Trim(rq.path, "/") == "simple" {
		s.summary = "The package index returns its list of projects."
	} else {
		s.unmatched = "The package index has no project with this name, so the response is 404."
	}
	return s
}

func describeImage(rq *request) subject {
	name := repositoryIn(rq.path)
	if name == "" {
		return subject{summary: "This is a registry request without a repository, which the gateway answers itself."}
	}

	s := subject{unmatched: fmt.Sprintf("No image or collection on %s matches %s, so the response is NAME_UNKNOWN.", rq.client.Host, name)}
	if r := rq.host.Image(name); r != nil {
		s = subjectOf(r)
	}
	s.Image = name
	return s
}

// repositoryIn returns the repository in a path of the registry API, or "".
func repositoryIn(path string) string {
	l, _ := container.ParseLogged(path)
	return l.Repository
}

var onlyServes = map[table.HostKind]string{
	table.StaticHost: "This host only serves tracking pixels, at /a.png?x-pxid=ID.",
	table.DockerHost: "This host only serves the registry, under /v2/.",
}

func describeNotFound(rq *request) subject {
	if rq.gateway.frontPage(rq) != nil {
		return subject{summary: "No route matches, so the response is the front page of " + rq.client.Host + "."}
	}

	noRoute := "No route of " + rq.client.Host + " matches, so the response is 404."
	return subject{Image: repositoryIn(rq.path), unmatched: cmp.Or(onlyServes[rq.host.Kind()], noRoute)}
}
