package config

import (
	"cmp"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/address"
)

// Effective is a setting marked with [MatchTag], in the form in which nodes compare it. It contains no secret.
//
// Nodes of different releases compare these texts. If the form of one changes, a rolling upgrade shows a difference.
type Effective struct {
	Name  string
	Value string // the same for all spellings of a value

	// Given is the value as it was written, if Value also depends on the gateway's address. Otherwise it is empty.
	Given string

	// Idle is set if the setting is a detail of a feature that is off on this node.
	Idle bool
}

// Effective returns the settings marked with [MatchTag] that apply to this node. gateway is the catalog's address, or nil.
func (s *Settings) Effective(gateway *catalog.Address) (list []Effective) {
	for _, m := range s.Matching {
		if !m.Scope.includes(s) {
			continue
		}

		e := Effective{Name: m.Name, Value: fmt.Sprint(s.canonical(m)), Idle: s.isIdle(m.Name)}
		if value, ok := s.withAddress(m.Name, gateway); ok {
			e.Value, e.Given = fmt.Sprint(value), fmt.Sprintf("%q", m.Value)
		}
		list = append(list, e)
	}
	return list
}

// isIdle reports whether a setting belongs to a feature that is off.
func (s *Settings) isIdle(name string) bool {
	feature, _, _ := strings.Cut(name, "-")
	return feature == "export" && s.Export.To == "" || feature == "nats" && s.NATS.URL == ""
}

// withAddress returns the value of a setting whose default is from the gateway's address, or false for other settings.
func (s *Settings) withAddress(name string, gateway *catalog.Address) (any, bool) {
	switch name {
	case "base-domain":
		return []any{gateway.Base(s.BaseDomain), asSet(s.FormerBases)}, true
	case "admin-url":
		return address.AdminURL(s.SignIn.Origin+s.SignIn.Prefix, gateway), true
	case "acme-directory":
		if s.ACME.LetsEncrypt != "" && gateway != nil && gateway.LetsEncrypt {
			return []string{s.ACME.LetsEncrypt}, true
		}
		return s.ACME.Directories, true
	}
	return nil, false
}

// canonical returns a value that prints the same for all spellings of a setting. Maps print in the order of their keys.
func (s *Settings) canonical(m Matching) any {
	if m.File {
		return m.Set
	}

	switch m.Name {
	case "nats-url": // each node may use the nearest servers, with a password of its own
		return m.Set
	case "nats-replicas":
		return max(s.NATS.Replicas, 1)
	case "dns-regions":
		return s.DNS.Regions.Places
	case "dns-countries":
		return s.DNS.Regions.Countries
	case "dns-caa":
		return asSet(s.DNS.CAA)
	case "dns-resolver":
		return s.Domains.Resolvers
	case "credential-helper":
		return canonicalHelpers(s.Helpers)
	case "export-to":
		return canonicalLocation(s.Export.To)
	case "export-format":
		return s.Export.Format
	case "export-days":
		return s.Export.Days
	case "export-delay":
		delay, _ := time.ParseDuration(fmt.Sprint(m.Value)) // Validate parses it only with --export-to
		return cmp.Or(s.Export.Delay, delay)
	}

	switch {
	case m.Name == "oidc-issuer" && s.SignIn.OIDC != nil:
		return canonicalLocation(s.SignIn.OIDC.Issuer)
	case m.Name == "smtp-url" && s.Mail != nil:
		return []any{s.Mail.TLS, s.Mail.Username, strings.ToLower(s.Mail.Host), s.Mail.Port}
	case m.Name == "smtp-from" && s.Mail != nil:
		return s.Mail.From
	}
	return m.Value
}

// canonicalHelpers leaves out the programs, which are files.
func canonicalHelpers(helpers []CredentialHelper) (registries []string) {
	for _, h := range helpers {
		registries = append(registries, h.Owner+"@"+h.Registry)
	}
	return asSet(registries)
}

// canonicalLocation returns one spelling of a directory or URL.
func canonicalLocation(location string) string {
	if filepath.IsAbs(location) {
		return filepath.Clean(location)
	}

	u, err := url.Parse(location)
	if err != nil || location == "" {
		return location
	}
	return browserOrigin(u) + strings.TrimRight(u.Path, "/") + "?" + u.Query().Encode()
}

// asSet returns a sorted copy of a list, without duplicates.
func asSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
