package container

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/routing/table"
)

// upstream contains the registries of a rule's images.
type upstream struct {
	endpoints        []endpoint // in the order of preference, never empty
	own              endpoint   // the image's own registry; set for requests of clients
	mirrors          []endpoint // the endpoints that may lack images which later endpoints have
	owner            string
	alwaysProxy      bool
	credentialPolicy credentialPolicy // of the first endpoint; the others only get anonymous requests
	stored           bool             // clients with a gateway token pull from the first endpoint with stored credentials
}

// credentialPolicy specifies whether clients' credentials may be sent to a registry, and to which
// token server.
type credentialPolicy struct {
	allowed   bool
	tokenHost string // as the owner names it; may be empty
}

// upstreamOf returns the registries that serve a rule's image. It returns false if the rule is nil or has no image. An image of a
// collection has the same name at the registry as at the gateway.
func upstreamOf(rule *table.Rule, name string) (upstream, bool) {
	if rule == nil {
		return upstream{}, false
	}

	if rule.Collection != nil && rule.Package == nil {
		c := rule.Collection
		return upstream{
			endpoints:        []endpoint{resolve(c.Registry, name, c.PlainHTTP)},
			owner:            c.Owner,
			alwaysProxy:      c.AlwaysProxy,
			credentialPolicy: credentialPolicy{allowed: c.AllowPrivatePulls, tokenHost: c.TokenHost},
			stored:           c.ServeStored,
		}, true
	}

	if rule.Package == nil || rule.Package.Image == nil {
		return upstream{}, false
	}
	image := rule.Package.Image
	s := upstream{
		endpoints:        make([]endpoint, 0, 1+len(image.FailoverRegistries)),
		owner:            rule.Package.Owner,
		alwaysProxy:      image.AlwaysProxy,
		credentialPolicy: credentialPolicy{allowed: image.AllowPrivatePulls, tokenHost: image.TokenHost},
		stored:           image.ServeStored,
	}

	s.endpoints = append(s.endpoints, resolve(image.Registry, image.Repository, image.PlainHTTP))
	for _, host := range image.FailoverRegistries {
		copied := resolve(host, image.Repository, image.PlainHTTP)
		if official, ok := officialCopy(image, copied); ok {
			s.endpoints = append(s.endpoints, official)
			s.mirrors = append(s.mirrors, official)
		}
		s.endpoints = append(s.endpoints, copied)
	}
	return s, true
}

// mayNeedCredentials reports whether pulls may need credentials.
func (s *upstream) mayNeedCredentials() bool { return s.credentialPolicy.allowed || s.stored }

// isMirror reports whether an endpoint may lack images that the next ones have.
func (s *upstream) isMirror(ep endpoint) bool { return slices.Contains(s.mirrors, ep) }

// endpoint is one repository at one registry.
type endpoint struct {
	scheme     string // https, or http where an operator allowed it
	host       string // host[:port]
	repository string
}

// registry returns the endpoint without its repository.
func (e endpoint) registry() endpoint { return endpoint{scheme: e.scheme, host: e.host} }

// root returns the registry's scheme and host.
func (e endpoint) root() string { return e.scheme + "://" + e.host }

// url returns the URL of a path in the repository, or in the registry's API if there is no repository. The path must already be
// escaped.
func (e endpoint) url(rest string) string {
	if e.repository == "" {
		return e.scheme + "://" + e.host + "/v2/" + rest
	}
	return e.scheme + "://" + e.host + "/v2/" + e.repository + "/" + rest
}

// resolve returns the endpoint of a repository. It expands the short names that people use, such as docker.io and alpine.
func resolve(host, name string, plainHTTP bool) endpoint {
	host = strings.ToLower(strings.TrimSuffix(host, "/"))
	e := endpoint{scheme: "https", host: host, repository: name}
	if known, ok := registries[host]; ok {
		e.host = known.host
		if known.namespace != "" && strings.IndexByte(name, '/') < 0 {
			e.repository = known.namespace + "/" + name
		}
	} else if plainHTTP {
		e.scheme = "http"
	}
	return e
}
