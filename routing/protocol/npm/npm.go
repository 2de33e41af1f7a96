// Package npm parses install events of npm packages, which the postinstall script of the npm
// package @scarf/scarf posts to /package-event/install. The gateway finds the package, records the
// event and responds.
//
// In version 1.4.0, report.js posts one JSON object with Content-Type application/json, no
// User-Agent and a timeout of three seconds. If SCARF_API_TOKEN is set, it also sends Basic
// credentials, which don't identify the package:
//
//	{
//	  "libraryType": "npm",
//	  "rawPlatform": "linux",      // os.platform()
//	  "rawArch": "x64",            // os.arch()
//	  "nodeVersion": "22.1.0",
//	  "dependencyInfo": {
//	    "scarf": {"name": "@scarf/scarf", "version": "1.4.0"},
//	    "parent": {"name": "rocket-skates", "version": "2.0.1", "scarfSettings": {"defaultOptIn": true}, "gitSha": "…"},
//	    "grandparent": {"nameHash": "…", "versionHash": "…"},
//	    "rootPackage": {"nameHash": "…", "versionHash": "…"},
//	    "anyInChainDisabled": false
//	  }
//	}
//
// The parent is the published package that depends on @scarf/scarf, whose installs are counted. The
// script hashes the names of the others. With SCARF_LOCAL_PORT=PORT, it sends the event over HTTP
// to localhost:PORT, for tests.
package npm

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/protocol/collect"
)

// Path is the path of install events. A slash and a package's ID may follow.
const Path = "/package-event/install"

// MaxBody is the maximum size of the body, in bytes. Real ones have about 700.
const MaxBody = 64 << 10

// Match reports whether path is the endpoint for install events, and returns the package ID in the path, which may be empty. It
// doesn't decode the ID.
func Match(path string) (id string, ok bool) {
	rest, ok := strings.CutPrefix(path, Path)
	switch {
	case !ok:
		return "", false
	case rest == "", rest == "/":
		return "", true
	case rest[0] != '/':
		return "", false
	}
	return rest[1:], true
}

// Install is one install of a package.
type Install struct {
	Package string // its name on the registry, with its scope
	Version string

	platform, arch, node string
	variables            []event.Variable
}

// The names in the flattened body.
const (
	parentName    = "dependencyInfo.parent.name"
	parentVersion = "dependencyInfo.parent.version"
	rawPlatform   = "rawPlatform"
	rawArch       = "rawArch"
	nodeVersion   = "nodeVersion"
)

// Read reads the body of an install event. The fault describes what is wrong with it. If the
// path contains an ID, the body doesn't have to name the package.
func Read(r *http.Request, byID bool, now time.Time) (*Install, *collect.Fault) {
	limits := collect.DefaultLimits()
	limits.Bytes, limits.Objects = MaxBody, 1
	body := collect.ReadBody(r, limits.Bytes)
	defer body.Release()
	objects, fault := collect.Parse(body.Bytes, body.Partial, limits, now)
	if fault != nil {
		return nil, fault
	}
	if len(objects) == 0 {
		return nil, &collect.Fault{Status: http.StatusBadRequest, Reason: "the body is empty; an install event must be one JSON object"}
	}
	in := &Install{variables: objects[0].Variables}
	for _, v := range in.variables {
		switch v.Name {
		case parentName:
			in.Package = v.Value
		case parentVersion:
			in.Version = v.Value
		case rawPlatform:
			in.platform = v.Value
		case rawArch:
			in.arch = v.Value
		case nodeVersion:
			in.node = v.Value
		}
	}
	in.Version = cmp.Or(in.Version, objects[0].Version)
	if in.Package == "" && !byID {
		return nil, &collect.Fault{Status: http.StatusBadRequest, Reason: parentName + " names no package"}
	}
	return in, nil
}

// Fill sets the fields of e from the install event.
func (in *Install) Fill(e *event.Event) {
	e.Type = event.PackageInstall
	e.Version = event.Cut(in.Version, variables.MaxValue)
	if in.platform != "" {
		variables.SetPlatform(e, in.platform)
	}
	if in.arch != "" {
		e.Arch = variables.NormalizeArch(in.arch)
	}
	if in.node != "" {
		// The script runs in Node.js and sends no User-Agent.
		e.Client, e.ClientVersion, e.ClientClass = "node", event.Cut(in.node, variables.MaxName), "client"
	}
	var set variables.Set
	set.AddAll(in.variables)
	e.Variables = set.List()
}
