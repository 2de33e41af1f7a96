package node

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mholt/acmez/v3/acme"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/node/certificates"
	"github.com/tallygate/tallygate/node/server"
	"github.com/tallygate/tallygate/routing/domains"
)

// newCertificates returns the store of certificates for the HTTPS listeners.
func (n *clusterLayer) newCertificates() (*certificates.Store, error) {
	opts := certificates.Options{
		View:       n.cluster.View,
		Sealer:     n.cluster.Sealer(),
		Names:      n.hostNames(),
		Logger:     n.component("certificates"),
		Registerer: n.registry,
	}

	tls := n.settings.GatewayTLS
	if tls != nil && tls.Certificate != "" {
		files, err := server.OpenFiles(server.FilesOptions{
			Certificate: tls.Certificate,
			Key:         tls.Key,
			Logger:      n.component("gateway"),
			Registerer:  n.registry,
		})
		if err != nil {
			return nil, err
		}
		opts.Files = files
	}
	return certificates.NewStore(opts), nil
}

// hostNames returns the names by which owners of hosts are determined.
func (n *process) hostNames() certificates.Names {
	return certificates.Names{Base: n.settings.BaseDomain, Former: n.settings.FormerBases, Admin: n.adminHost()}
}

// adminHost returns the host of the admin pages if they are served over HTTPS with a certificate of the
// cluster, or "".
func (n *process) adminHost() string {
	if n.settings.AdminTLS == nil || n.settings.AdminTLS.Certificate != "" {
		return ""
	}

	u, err := url.Parse(n.settings.SignIn.Origin)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// newIssuer returns the issuer, which orders certificates while this node is the leader.
func (n *gatewayLayer) newIssuer() *certificates.Issuer {
	s := n.settings.ACME
	bindings := make(map[string]acme.EAB)
	for directory, b := range s.Bindings {
		bindings[directory] = acme.EAB{KeyID: b.KeyID, MACKey: b.Key}
	}

	_, client := n.cluster.RPC()
	return certificates.NewIssuer(n.certs, certificates.IssuerOptions{
		Directories: s.Directories,
		LetsEncrypt: s.LetsEncrypt,
		Email:       s.Email,
		Bindings:    bindings,

		ByDNS:     n.answersDNS,
		Answered:  n.awaitTXT,
		Hook:      s.DNSHook,
		Resolvers: n.settings.Domains.Resolvers,

		CheckSwitch: n.domains.CheckSwitch,

		Self:      n.id,
		Leader:    n.cluster.Leader,
		ProposeAs: n.cluster.ProposeAs,
		Call: func(ctx context.Context, node, path string, in, out any) error {
			return client.Call(ctx, rpc.Peer{ID: node}, path, in, out)
		},
	})
}

// handleCertificateCalls registers the handlers for other nodes' requests about challenges and certificates.
func (n *gatewayLayer) handleCertificateCalls() {
	mux, _ := n.cluster.RPC()
	for path, handler := range n.issuer.Handlers() {
		mux.Handle(path, handler)
	}
	mux.Handle(pathTXT, rpc.Func(0, n.localTXT))
	mux.Handle(pathServed, rpc.Func(0, n.servedHere))
}

// namesChanged triggers a DNS check when a domain is claimed, and makes the issuer check again when a name is
// newly served or has lost its uploaded certificate. changes is nil if everything may have changed.
func (n *gatewayLayer) namesChanged(changes []catalog.Change) {
	n.domains.Committed(changes)

	changesAddress := func(c catalog.Change) bool { return c.Kind == catalog.KindAddress }
	if changes == nil || slices.ContainsFunc(changes, changesAddress) {
		n.addressChanged()
	}

	concernsIssuer := func(c catalog.Change) bool {
		secret, _ := c.Before.(*catalog.Secret)
		wasUploaded := secret != nil && strings.HasPrefix(secret.Name, "certificates/own/")
		return c.Kind == catalog.KindDomain || wasUploaded
	}
	if slices.ContainsFunc(changes, concernsIssuer) {
		n.issuer.Wake()
	}
}

// certificateOf returns the state of a domain's certificate.
func (n *gatewayLayer) certificateOf(name string) domains.Certificate {
	info, found := n.certs.Of(name)

	c := domains.Certificate{State: "valid", NotAfter: &info.NotAfter}
	switch {
	case !found && !n.issuer.Issues():
		c = domains.Certificate{State: "none", Text: "None. This gateway doesn't request certificates; an operator can set one."}
	case !found && n.hostNames().ReadyDomain(n.cluster.View(), name) != nil:
		c = domains.Certificate{State: "none", Text: "None yet. It is requested once the name points here. For HTTPS before that, an operator can set your current one."}
	case !found:
		c = domains.Certificate{State: "none", Text: "None yet. It is requested once the domain is verified."}
	case info.Kind == "expired":
		c.State = "expired"
		c.Text = "Expired."
	case info.Kind == "own":
		c.Text = "Valid. You set this certificate, so replace it before it expires."
	case info.Kind == "files":
		c.Text = "Valid, from the node's --gateway-tls-cert file."
		return c // failed orders don't affect a certificate from a file
	case n.certs.IsUntrusted(name):
		c.Text = "Issued, but clients may not trust it, because this node doesn’t know its issuer."
		c.Todo = untrustedRemedy(name)
	default:
		c.Text = "Valid, renewed automatically."
	}

	if info.Problem != "" {
		c.Text = "There is " + info.Problem + "."
		c.Failed = true
	}
	return c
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

// servedHere waits until this node has the catalog version with the new certificate, and reports which certificate the node then
// serves for the domain.
func (n *listenerLayer) servedHere(ctx context.Context, in servedRequest) (certificates.Served, error) {
	s := certificates.Served{Node: n.settings.Name}
	if n.httpsAddress() == "" {
		s.Text = "has no HTTPS listener; set --gateway-tls-listen to serve the certificate"
		return s, nil
	}
	if err := n.publisher.Wait(ctx, in.Version); err != nil {
		return s, err
	}

	info, ok := n.certs.Of(in.Domain)
	s.Serial = info.Serial
	s.Current = info.Serial == in.Serial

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

// servedEverywhere asks every node which certificate clients get for a domain.
func (n *listenerLayer) servedEverywhere(ctx context.Context, domain, serial string) []certificates.Served {
	ctx, cancel := context.WithTimeout(ctx, servedTime)
	defer cancel()

	in := servedRequest{Domain: domain, Serial: serial, Version: n.cluster.View().Version()}
	members := slices.DeleteFunc(n.cluster.Roster(), func(m member.Member) bool { return m.State == member.StateLeft })

	list := make([]certificates.Served, len(members))
	var asking sync.WaitGroup
	for i, m := range members {
		asking.Go(func() {
			var err error
			if m.Self {
				list[i], err = n.servedHere(ctx, in)
			} else {
				err = n.call(ctx, servedTime, m.ID, pathServed, in, &list[i])
			}
			if err != nil {
				list[i] = certificates.Served{Node: m.Name, Text: "didn't say which certificate it serves: " + err.Error()}
			}
		})
	}

	asking.Wait()
	return list
}

// untrustedRemedy returns the advice for an issued certificate that this node's root certificates don't verify.
func untrustedRemedy(name string) string {
	return "If it is from a staging directory, set --acme-directory to the real one, restart, and run `tallygate certificate renew " + shell.Quote(name) + "`. " +
		"If it is from your own authority, add that to the node’s SSL_CERT_FILE."
}
