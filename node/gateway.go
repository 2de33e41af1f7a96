package node

import (
	"context"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"syscall"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/metric"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/internal/credhelper"
	"github.com/tallygate/tallygate/node/server"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/protocol/collect"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/protocol/helm"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/source"
	"github.com/tallygate/tallygate/routing/table"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// newPythonIndex returns the handler for Python package indexes.
func (n *Node) newPythonIndex() *python.Handler {
	index := python.New(python.Options{
		Transport: n.origins.Transport(), Origins: n.origins, Locate: n.locate(),
		Logger: n.component("python"), Registerer: n.registry,
	})
	n.stack.Push("package index", func(context.Context) error { return index.Close() })
	return index
}

// newContainers returns the handler for images.
func (n *Node) newContainers() {
	n.helpers = credentialHelpers(n.settings.Helpers)
	n.images = container.New(container.Options{
		Origins: n.origins, Locate: n.locate(), Logger: n.logger, Registerer: n.registry,
		Sources: source.New(n.settings.Proxies), PlainCredentials: n.settings.AllowPrivate,
		Packages: collected{n.cluster, n.settings.Name, new(atomic.Pointer[catalog.IDs]), filepath.Join(n.settings.DataDir, "first-pulls.json")},
		Vault: vault{
			view: n.cluster.View, access: n.access, sealer: n.cluster.Sealer(), fault: n.unreadable,
			helpers: n.helpers,
		},
	})
	n.supervise("image actors", n.images)
}

// locate returns a function that determines the location of a request's client.
func (n *Node) locate() func(*http.Request) catalog.Place {
	sources, enricher := source.New(n.settings.Proxies), n.analytics.Enricher()
	return func(r *http.Request) catalog.Place { return enricher.Locate(sources.Resolve(r).Addr) }
}

// newGateway returns the handler for all requests to the gateway.
func (n *Node) newGateway(index *python.Handler, base *http.ServeMux, front func(*table.Host) http.Handler, unmatched *unmatched.Counter) (*routing.Gateway, error) {
	var limiter *collect.RateLimiter
	if n.settings.EventsPerSource > 0 {
		limiter = collect.NewRateLimiter(n.settings.EventsPerSource, collect.DefaultLimits().Objects) // at least one full body
	}
	return routing.New(routing.Options{
		Table:          n.publisher.Table,
		Recorder:       n.analytics.Recorder(),
		Enricher:       n.analytics.Enricher(),
		Clients:        useragent.New(),
		Origins:        n.origins,
		Locate:         n.locate(),
		Containers:     n.images,
		Python:         index,
		Links:          index.Links,
		Part:           index.Part,
		Helm:           helm.New(n.origins.Transport(), n.component("helm")),
		Latest:         n.latest,
		Releases:       n.releases,
		Apt:            n.apt,
		Base:           base,
		BaseServes:     func(r *http.Request) bool { return baseServes(base, r) },
		Front:          front,
		Unmatched:      unmatched,
		TrustedProxies: n.settings.Proxies,
		Proxies:        n.proxies,
		FormerBases:    n.settings.FormerBases,
		RateLimiter:    limiter,
		Node:           n.settings.Name,
		Region:         n.settings.Region,
		Logger:         n.logger,
		Registerer:     n.registry,
	})
}

// servers returns the node's listeners in the order in which they open. They close in reverse order.
func (n *Node) servers() []*server.Server {
	servers := []*server.Server{n.socket, n.admin, n.gateway}
	if n.adminTLS != nil {
		servers = append(servers, n.adminTLS)
	}
	if n.secure != nil {
		servers = append(servers, n.secure)
	}
	return servers
}

// newConnLimit returns the limit for connections to all listeners of the gateway. By default, it
// follows the limit of open files, and leaves an eighth of that for stores, peers and origins.
func (n *Node) newConnLimit() *server.ConnLimit {
	most := n.settings.MaxConnections
	if most == 0 {
		most = 1 << 20
		var files syscall.Rlimit // Go has raised the soft limit to the hard one
		if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err == nil {
			most = int(min(uint64(most), max(64, files.Cur-files.Cur/8)))
		}
	}
	connections := server.NewConnLimit(most)
	set := metric.NewSet("gateway")
	set.GaugeFunc("connections", "Open connections to the gateway's listeners.", func() float64 { return float64(connections.Open()) })
	set.CounterFunc("refused_connections_total", "Connections rejected because --max-connections was reached.",
		func() float64 { return float64(connections.Refused()) })
	set.MustRegister(n.registry)
	return connections
}

// clientTokenName is the name under which the tokens of image clients are sealed.
const clientTokenName = "container-token"

// vault implements [container.Vault] with the catalog.
type vault struct {
	view   func() *catalog.View
	access *access.Control
	sealer access.Sealer
	fault  func(credential string, err error) // called if a stored password can't be decrypted

	helpers []credentialHelper
}

// credentialHelper provides a credential from this node's configuration.
type credentialHelper struct {
	*credhelper.Helper
	owner, host string
}

// credentialHelpers returns the helpers in the configuration.
func credentialHelpers(list []config.CredentialHelper) (helpers []credentialHelper) {
	for _, h := range list {
		host, server := container.RegistryHost(h.Registry), h.Registry
		if host == container.RegistryHost("docker.io") {
			server = "https://index.docker.io/v1/" // docker's name for it
		}
		helpers = append(helpers, credentialHelper{credhelper.New(h.Program, server), h.Owner, host})
	}
	return helpers
}

// Credential returns a credential, stored under any alias of the registry. A credential helper
// takes precedence over the catalog.
func (v vault) Credential(owner, host string) (container.Credential, bool) {
	for _, h := range v.helpers {
		if h.owner == owner && h.host == host {
			return container.Credential{ID: "helper " + owner + "@" + host, Owner: owner, Helper: h, ServePrivate: owner != ""}, true
		}
	}
	view := v.view()
	for cr := range view.CredentialsOf(owner) {
		if container.RegistryHost(cr.Registry) != host {
			continue
		}
		password, err := v.sealer.Open(view, cr.SealedName(), cr.Sealed)
		if err != nil {
			v.fault(cr.ID, err)
			continue
		}
		return container.Credential{
			ID: cr.ID, Owner: cr.Owner, Version: cr.Version, Username: cr.Username, Password: string(password),
			TokenHost: cr.TokenHost, ServePrivate: cr.ServePrivate,
		}, true
	}
	return container.Credential{}, false
}

// registryProblems returns problems that someone has to fix: errors of registries, and of credential
// helpers.
func (n *Node) registryProblems() []container.Problem {
	list := n.images.Problems()
	for _, h := range n.helpers {
		if p := h.Problem(); p != nil {
			list = append(list, container.Problem{Registry: h.host, Detail: p.Detail, At: p.At.UTC()})
		}
	}
	return list
}

// unreadable reports a stored password that this node can't decrypt, because its data key has
// not arrived yet or was lost.
func (n *Node) unreadable(credential string, err error) {
	n.component("credentials").Warn("cannot decrypt a stored password", "credential", credential, "err", err)
}

// Holder returns the identity of an API token.
func (v vault) Holder(secret string) (tokenID string, ok bool) {
	id, ok := v.access.Token(secret)
	if !ok {
		return "", false
	}
	return id.Token.ID, true
}

// MayRead reports whether a token may read an owner's packages now, for example as a member of the
// organization.
func (v vault) MayRead(tokenID, owner string) bool {
	id, ok := v.access.TokenByID(tokenID)
	return ok && id.May(catalog.ScopeRead) && id.Role(v.view(), owner) != ""
}

func (v vault) Seal(plain []byte) ([]byte, error) {
	return v.sealer.Seal(v.view(), clientTokenName, plain)
}

func (v vault) Open(sealed []byte) ([]byte, error) {
	return v.sealer.Open(v.view(), clientTokenName, sealed)
}
