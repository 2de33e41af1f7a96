package admin

import (
	"errors"
	"net/http"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/certificates"
)

func (a *API) mountCertificates() {
	if a.opts.Certificates == nil {
		return
	}
	handle(a, "GET /v1/certificates", catalog.ScopeRead, func(*api.Call, *none) (map[string]any, error) {
		return map[string]any{"certificates": append([]certificates.Info{}, a.opts.Certificates.List()...)}, nil
	})
	handle(a, "POST /v1/certificates", catalog.ScopeWrite, a.setCertificate)
	handle(a, "POST /v1/certificates/{domain}/renew", catalog.ScopeWrite, a.renewCertificate)
	handle(a, "DELETE /v1/certificates/{domain}", catalog.ScopeWrite, func(c *api.Call, _ *none) (none, error) {
		domain := c.PathValue("domain")
		op, ok := a.opts.Certificates.Delete(domain)
		if !ok {
			return none{}, &api.Error{Status: http.StatusNotFound, Title: "certificate not found", Message: "no certificate was uploaded for the domain " + domain}
		}
		return none{}, a.propose(c, op)
	})
}

// setCertificate stores an uploaded certificate for a domain and replaces the current one. The response
// contains the certificate that clients get from each node.
func (a *API) setCertificate(c *api.Call, in *wire.NewCertificate) (info certificates.Info, err error) {
	op, info, err := a.opts.Certificates.Put(in.Domain, []byte(in.Certificate), []byte(in.Key))
	var wrong *certificates.Mistake
	switch {
	case errors.As(err, &wrong):
		return info, mistake("invalid certificate", wrong)
	case errors.Is(err, keys.ErrNoKey):
		return info, &api.Error{Status: http.StatusServiceUnavailable, Title: "cannot encrypt the private key yet", Message: noKeyYet}
	case err != nil:
		return info, err
	}
	if err := a.propose(c, op); err != nil {
		return info, err
	}
	info.Nodes = a.opts.Served(c.Context(), info.Domain, info.Serial)
	return info, nil
}

func mistake(title string, wrong *certificates.Mistake) error {
	return &api.Error{Status: http.StatusUnprocessableEntity, Title: title, Errors: []api.FieldError{{Field: wrong.Field, Message: wrong.Message}}}
}

// renewCertificate renews a certificate, and responds once this node has the new one.
func (a *API) renewCertificate(c *api.Call, in *wire.Renewal) (certificates.Info, error) {
	info, err := a.opts.Certificates.Renew(c.Context(), c.PathValue("domain"), in.Revoke)
	var wrong *certificates.Mistake
	switch {
	case errors.As(err, &wrong):
		return info, mistake("no certificate to renew", wrong)
	case err != nil:
		return info, &api.Error{Status: http.StatusBadGateway, Title: "the certificate was not renewed; the old one stays in use", Message: err.Error()}
	}
	info.Nodes = a.opts.Served(c.Context(), info.Domain, info.Serial)
	return info, nil
}
