package node

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/node/certificates"
	"github.com/tallygate/tallygate/node/server"
)

// newCertificates returns the store of certificates for the HTTPS listeners.
func (n *Node) newCertificates() (*certificates.Store, error) {
	opts := certificates.Options{
		View: n.cluster.View, Sealer: n.cluster.Sealer(), Names: n.hostNames(),
		Logger: n.component("certificates"), Registerer: n.registry,
	}
	if tls := n.settings.GatewayTLS; tls != nil && tls.Certificate != "" {
		files, err := server.OpenFiles(server.FilesOptions{
			Certificate: tls.Certificate, Key: tls.Key,
			Logger: n.component("gateway"), Registerer: n.registry,
		})
		if err != nil {
			return nil, err
		}
		opts.Files = files
	}
	return certificates.NewStore(opts), nil
}

// newIssuer returns the issuer, which orders certificates while this node is the leader, and registers the
// handlers for requests from other nodes.
func (n *Node) newIssuer() *certificates.Issuer {
	mux, client := n.cluster.RPC()
	bindings := make(map[string]acme.EAB)
	for directory, b := range n.settings.ACME.Bindings {
		bindings[directory] = acme.EAB{KeyID: b.KeyID, MACKey: b.Key}
	}
	issuer := certificates.NewIssuer(n.certs, certificates.IssuerOptions{
		Directories: n.settings.ACME.Directories, LetsEncrypt: n.settings.ACME.LetsEncrypt, Email: n.settings.ACME.Email, Bindings: bindings,
		ByDNS: n.answersDNS, Answered: n.answered, Hook: n.settings.ACME.DNSHook, Resolvers: n.settings.Domains.Resolvers,
		Self: n.id, Leader: n.cluster.Leader, ProposeAs: n.cluster.ProposeAs,
		Call: func(ctx context.Context, node, path string, in, out any) error {
			return client.Call(ctx, rpc.Peer{ID: node}, path, in, out)
		},
	})
	for path, handler := range issuer.Handlers() {
		mux.Handle(path, handler)
	}
	mux.Handle(pathText, rpc.Func(0, n.text))
	mux.Handle(pathServed, rpc.Func(0, n.servedHere))
	return issuer
}

// newSecureGateway returns the gateway's HTTPS listener, or nil if it is disabled.
func (n *Node) newSecureGateway(gateway http.Handler, connections *server.ConnLimit) *server.Server {
	tls := n.settings.GatewayTLS
	if tls == nil {
		return nil
	}
	return server.New(server.Options{
		Name: "gateway-tls", Network: "tcp", Address: tls.Listen, Certificates: n.certs,
		Handler: gateway, Logger: n.component("gateway"), Hook: n.hookAt("gateway-tls "), ConnLimit: connections,
		HTTP3: tls.HTTP3, Balancers: n.settings.Balancers,
	})
}

// pathServed asks a node which certificate clients get from it.
const pathServed = "/v1/certificates/served"

// servedTime limits how long a node may take to receive a new certificate and answer.
const servedTime = 5 * time.Second

type servedRequest struct {
	Domain  string
	Serial  string // of the new certificate
	Version uint64 // of the catalog that contains it
}

// servedHere waits until this node has a new certificate, and returns the one that clients get.
func (n *Node) servedHere(ctx context.Context, in servedRequest) (certificates.Served, error) {
	s := certificates.Served{Node: n.settings.Name}
	if !n.servesHTTPS() {
		s.Text = "has no HTTPS listener; set --gateway-tls-listen to serve the certificate"
		return s, nil
	}
	if err := n.publisher.Wait(ctx, in.Version); err != nil {
		return s, err
	}
	info, ok := n.certs.Of(in.Domain)
	s.Serial, s.Current = info.Serial, info.Serial == in.Serial
	switch {
	case !ok:
		s.Text = "serves no certificate for the domain; `tallygate certificate list` shows why"
	case s.Current:
		s.Text = "serves the new certificate"
	case info.Kind == "files":
		s.Text = "still serves certificate " + info.Serial + " from its --gateway-tls-cert file; replace that file, or restart the node without --gateway-tls-cert and --gateway-tls-key"
	default:
		s.Text = "still serves certificate " + info.Serial + "; `tallygate certificate list` shows why"
	}
	return s, nil
}

// served asks every node which certificate clients get for a domain.
func (n *Node) served(ctx context.Context, domain, serial string) []certificates.Served {
	ctx, cancel := context.WithTimeout(ctx, servedTime)
	defer cancel()
	_, client := n.cluster.RPC()
	in := servedRequest{domain, serial, n.cluster.View().Version()}
	members := slices.DeleteFunc(n.cluster.Roster(), func(m cluster.Member) bool { return m.State == cluster.StateLeft })
	list := make([]certificates.Served, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			var err error
			if m.Self {
				list[i], err = n.servedHere(ctx, in)
			} else {
				err = client.Call(ctx, rpc.Peer{ID: m.ID}, pathServed, in, &list[i])
			}
			if err != nil {
				list[i] = certificates.Served{Node: m.Name, Text: "didn't say which certificate it serves: " + err.Error()}
			}
		})
	}
	asking.Wait()
	return list
}

// issueCertificates is a duty of the leader. It waits until this node's start is complete.
func (n *Node) issueCertificates(ctx context.Context, term uint64) error {
	select {
	case <-n.issuing:
		return n.issuer.Run(ctx, term)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// certificatesChanged makes the issuer check again when a name is newly served, and triggers a
// DNS check when a domain is claimed.
func (n *Node) certificatesChanged(changes []catalog.Change) {
	select {
	case <-n.issuing:
	default:
		return // it checks when it starts
	}
	n.domains.Committed(changes)
	if changes == nil || slices.ContainsFunc(changes, func(c catalog.Change) bool { return c.Kind == catalog.KindAddress }) {
		n.addressChanged()
	}
	for _, c := range changes {
		secret, _ := c.Before.(*catalog.Secret)
		if c.Kind == catalog.KindDomain || secret != nil && strings.HasPrefix(secret.Name, "certificates/own/") {
			n.issuer.Wake()
			return
		}
	}
}

func portText(address string) string {
	_, port, _ := net.SplitHostPort(address) // empty after an error
	return port
}

// hostNames returns the names by which owners of hosts are determined.
func (n *Node) hostNames() certificates.Names {
	return certificates.Names{Base: n.settings.BaseDomain, Former: n.settings.FormerBases, Admin: n.adminHost()}
}

// adminHost returns the host of the admin pages if they are served over HTTPS with a certificate of the
// cluster, or "".
func (n *Node) adminHost() string {
	if n.settings.AdminTLS == nil || n.settings.AdminTLS.Certificate != "" {
		return ""
	}
	u, err := url.Parse(n.settings.SignIn.Origin)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// newSecureAdmin returns the HTTPS admin listener, or nil if it is disabled.
func (n *Node) newSecureAdmin() (*server.Server, error) {
	tls := n.settings.AdminTLS
	if tls == nil {
		return nil, nil
	}
	certs := n.certs.Only(n.adminHost())
	if tls.Certificate != "" {
		files, err := server.OpenFiles(server.FilesOptions{Certificate: tls.Certificate, Key: tls.Key, Logger: n.component("admin")})
		if err != nil {
			return nil, err
		}
		certs = files
	}
	return server.New(server.Options{
		Name: "admin-tls", Network: "tcp", Address: tls.Listen, Certificates: certs,
		Logger: n.component("admin"), Hook: n.hookAt("admin-tls "),
	}), nil
}
