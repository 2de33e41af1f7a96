package address

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Answer is what an operator enters to set the gateway's address.
type Answer struct {
	Name        string `json:"name,omitempty"`
	IP          string `json:"ip,omitempty"`           // empty: unchanged
	LetsEncrypt *bool  `json:"lets_encrypt,omitempty"` // accepts the terms of Let's Encrypt; nil: unchanged
	Local       bool   `json:"local,omitempty"`        // instead of a name: the gateway is only used on its machine
}

// Set stores the address, and serves the previous address's packages at the new address. It returns a [catalog.Refusal] for an
// unacceptable answer, or another error if the cluster can't accept changes at the moment.
func (s *Service) Set(ctx context.Context, actor catalog.Actor, in Answer) error {
	view := s.opts.View()
	a, err := addressOf(in, view.Address())
	if err != nil {
		return err
	}
	propose := func(ops ...catalog.Op) (catalog.Result, error) {
		return s.opts.Propose(ctx, catalog.NewCommand(time.Now(), actor, append([]catalog.Op{{Address: a}}, ops...)...))
	}
	moves := s.moves(ctx, view, a.Name)
	if lost := s.lost(view, a, moves); lost != "" {
		return catalog.Refusal{{Code: catalog.CodeTextInvalid, Field: "name", Message: lost}}
	}
	result, err := propose(moves...)
	if err == nil && len(result.Errors) > 0 && len(moves) > 0 {
		result, err = propose() // packages that can't move stay at their hosts, which are still served
	}
	if err == nil && len(result.Errors) > 0 {
		return catalog.Refusal(result.Errors)
	}
	return err
}

// lost describes what would no longer be served with a new address, or returns "".
func (s *Service) lost(view *catalog.View, a *catalog.Address, moves []catalog.Op) string {
	if a.Name == "" || view.Address().Has(a.Name) {
		return ""
	}
	if d := view.ServingDomain("static." + a.Name); d != nil && a.Base(s.opts.BaseDomain) == a.Name {
		return fmt.Sprintf("would take %s from %s, to serve tracking pixels there; use another name, such as get.%s", d.Name, d.Owner, a.Name)
	}
	var packages []*catalog.Package
	for _, op := range moves {
		if op.Package != nil {
			packages = append(packages, op.Package)
		}
	}
	if d := view.ServingDomain(a.Name); d != nil {
		for p := range view.Packages() {
			if p.Owner == d.Owner && slices.Contains(p.DomainNames(), a.Name) {
				packages = append(packages, p)
			}
		}
	}
	for _, p := range packages {
		for _, r := range p.Routes {
			if path, _, _ := strings.Cut(r.IncomingPath, "?"); (r.Domain == "" || r.Domain == a.Name) && Reserved(s.opts.AdminURL, a, path) {
				return fmt.Sprintf("would hide the route %s of %s/%s, because the gateway uses that path at its address; change the route, or keep the package on a domain of its own and use another name", r.IncomingPath, p.Owner, p.Name)
			}
		}
	}
	return ""
}

// addressOf validates an operator's answer and returns the new address. The parameter "before" is the current address, or nil.
func addressOf(in Answer, before *catalog.Address) (*catalog.Address, error) {
	a := &catalog.Address{ID: catalog.AddressObject}
	refuse := func(field, message string) (*catalog.Address, error) {
		return nil, catalog.Refusal{{Code: catalog.CodeTextInvalid, Field: field, Message: message}}
	}
	if in.Local {
		if in.Name != "" {
			return refuse("name", "must be empty for a gateway that is only used on its machine")
		}
		return a, nil
	}
	var err error
	if a.Name, err = Parse(in.Name); err != nil {
		return refuse("name", err.Error())
	}
	if before != nil {
		a.IP, a.LetsEncrypt = before.IP, before.LetsEncrypt
	}
	if in.LetsEncrypt != nil {
		a.LetsEncrypt = *in.LetsEncrypt
	}

	ip, err := ParseIP(in.IP)
	if err != nil {
		return refuse("ip", err.Error())
	}
	a.IP = cmp.Or(ip, a.IP)
	return a, nil
}

// ParseIP returns the usual spelling of a public IP address, or "" for a blank text. Its errors continue a sentence about the text.
func ParseIP(text string) (string, error) {
	if text = strings.Trim(text, " []"); text == "" {
		return "", nil
	}

	ip, err := netip.ParseAddr(text)
	switch {
	case err != nil:
		return "", errors.New("must be an IP address without a port, such as 203.0.113.7")
	case !Public(ip):
		return "", errors.New("can't be reached from the internet; enter the public address that your hosting provider or router shows")
	}
	return ip.Unmap().WithZone("").String(), nil
}

// moves returns the operations that serve packages, collections and pixels at the new address name. It moves the objects that are
// served at the previous address. If no address was set, it moves the objects that only worked on this machine, provided that they
// all belong to one owner.
func (s *Service) moves(ctx context.Context, view *catalog.View, name string) (ops []catalog.Op) {
	old := view.Address().Host()
	if name == "" || name == old {
		return nil
	}
	from := view.ServingDomain(old)
	wasOnlyLocal := old == "" && s.opts.BaseDomain == catalog.LocalBase
	if from == nil && !wasOnlyLocal {
		return nil
	}

	// Keep serving the old name, because people may still use it. Replace it only if it has neither a certificate nor a DNS
	// record, which suggests that it never worked.
	replace := old == ""
	if !replace && s.opts.Certificate(old).State == "none" {
		_, found := s.opts.Lookup(ctx, old)
		replace = found.Outcome == catalog.RecordMissing
	}
	owners := map[string]bool{}
	dropped := func(n string) bool { return n == name || replace && n == old }
	for p := range view.Packages() {
		worksElsewhere := old == "" && len(p.Domains) > 0
		if !p.Type.HasHosts() || worksElsewhere || !slices.Contains(p.DomainNames(), old) {
			continue
		}
		moved := *p
		kept := slices.DeleteFunc(slices.Clone(p.Domains), func(d catalog.PackageDomain) bool { return dropped(d.Name) })
		moved.Domains = append([]catalog.PackageDomain{{ID: catalog.NewID(), Name: name}}, kept...)
		ops, owners[p.Owner] = append(ops, catalog.Op{Package: &moved, IfVersion: &p.Version}), true
		if len(ops) > catalog.MaxOps {
			return nil
		}
	}
	for p := range view.Pixels() {
		if slices.Contains(p.Domains, old) || old == "" && len(p.Domains) == 0 {
			moved := *p
			moved.Domains = append([]string{name}, slices.DeleteFunc(slices.Clone(p.Domains), dropped)...)
			ops, owners[p.Owner] = append(ops, catalog.Op{Pixel: &moved, IfVersion: &p.Version}), true
		}
	}
	for c := range view.Collections() {
		if replace && c.Domain == old { // a collection has only one domain
			moved := *c
			moved.Domain = name
			ops, owners[c.Owner] = append(ops, catalog.Op{Collection: &moved, IfVersion: &c.Version}), true
		}
	}
	if len(owners) != 1 {
		return nil
	}
	for owner := range owners {
		claim := catalog.Domain{ID: catalog.NewID(), Name: name, Owner: owner}
		if d := view.Claim(owner, name); d != nil {
			claim = *d
		}
		claim.State = catalog.Asserted
		ops = slices.Insert(ops, 0, catalog.Op{Domain: &claim})
	}
	if replace && from != nil {
		ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: from.ID}})
	}
	return ops
}
