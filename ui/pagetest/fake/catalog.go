package fake

import (
	"fmt"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Users of the sample. Organizer is an admin of "orbit", the owner of "comet" and a member of
// "nova"; Member owns packages and belongs to no organization.
const (
	Operator  = "operator"
	Member    = "acme"
	Organizer = "ada"
	Pending   = "pending" // see [World.SignInPending]

	MemberID = "u2"
	Password = "correct horse battery" // of these users
)

// Secrets that the sample's catalog accepts.
const (
	OperatorToken  = "operator-token"
	ReadingToken   = "reading-token" // of the operator, with the scope read
	Link           = "tgl_sign-in"   // signs in the operator, once
	InvitationLink = "tgi_invitation"
	RecoveryCode   = "abcd-efgh-ijkl-mnop" // of [Store.RequireCode]
	PackageLink    = "link-to-the-server"
	SegmentLink    = "link-to-germany"
)

// passwordHash is the hash of Password with the lowest cost.
const passwordHash = "$argon2id$v=19$m=64,t=1,p=1$c2l4dGVlbiBieXRlcyBvaw$rogE7y4WCBLdD/gxvSy5xSnK225whQ0ppeJmnPSXZ3c"

// nodeActor is the actor of the sample's changes. Most of them are dated with the variable "made".
var (
	nodeActor = catalog.Actor{Kind: "node"}
	made      = Now.AddDate(0, -7, 0)
)

func (s *Store) addPeople() {
	user := func(id, name string, operator bool) {
		s.apply(nodeActor, made, catalog.Op{User: &catalog.User{ID: id, Name: name, Operator: operator}},
			catalog.Op{Login: &catalog.Login{ID: id, Email: name + "@example.org", Password: passwordHash, Disabled: name == "sam"}})
	}
	user("u1", Operator, true)
	user(MemberID, Member, false)
	user("u3", "kim", false)
	user("u4", "sam", false)
	user("u5", Organizer, false)
	organization := func(org catalog.Organization, members map[string]catalog.Role) {
		ops := []catalog.Op{{Organization: &org}}
		for _, id := range []string{"u3", "u4", "u5"} {
			if role := members[id]; role != "" {
				ops = append(ops, catalog.Op{Membership: &catalog.Membership{ID: org.ID + "-" + id, OrganizationID: org.ID, UserID: id, Role: role}})
			}
		}
		s.apply(nodeActor, made, ops...)
	}
	organization(catalog.Organization{ID: "o1", Name: "orbit", Description: "Satellites, and the software that keeps them up", Website: "https://orbit.example"},
		map[string]catalog.Role{"u3": catalog.RoleOwner, "u5": catalog.RoleAdmin, "u4": catalog.RoleMember})
	organization(catalog.Organization{ID: "o2", Name: "comet", Website: "https://comet.example", VariableOverrides: map[string]string{"os name": "platform"}},
		map[string]catalog.Role{"u5": catalog.RoleOwner, "u4": catalog.RoleMember})
	organization(catalog.Organization{ID: "o3", Name: "nova"}, map[string]catalog.Role{"u3": catalog.RoleOwner, "u5": catalog.RoleMember})

	all := []catalog.Scope{catalog.ScopeRead, catalog.ScopeWrite, catalog.ScopeExport, catalog.ScopeSQL, catalog.ScopeCluster}
	s.apply(nodeActor, made,
		catalog.Op{Token: &catalog.Token{ID: "t1", UserID: "u3", Name: "release pipeline", Hash: strings.Repeat("a1", 32), Scopes: all[1:2]}},
		catalog.Op{Token: &catalog.Token{ID: "t2", UserID: "u1", Name: "release pipeline", Hash: access.Hash(OperatorToken), Scopes: all}},
		catalog.Op{Token: &catalog.Token{ID: "t3", UserID: "u1", Name: "dashboard", Hash: access.Hash(ReadingToken), Scopes: all[:1]}},
		catalog.Op{SignInLink: &catalog.SignInLink{ID: "l1", UserID: "u1", Hash: access.Hash(Link), ExpiresAt: Now.AddDate(100, 0, 0)}},
		catalog.Op{Invitation: &catalog.Invitation{ID: "i2", OrganizationID: "o3", Role: catalog.RoleAdmin, Email: "lou@example.org", Hash: access.Hash(InvitationLink), ExpiresAt: Now.AddDate(100, 0, 0)}})
	s.apply(catalog.Actor{Kind: "user", ID: "u3", Name: "kim", RequestID: "0199a0b2-5c1d-7e01-9d3e-3b1f5d7c1a01"}, Now.AddDate(0, 0, -2),
		catalog.Op{Invitation: &catalog.Invitation{ID: "i1", OrganizationID: "o1", Role: catalog.RoleMember, Email: "alex@example.org", Hash: strings.Repeat("b2", 32), ExpiresAt: Now.AddDate(0, 0, 5)}})
}

func (s *Store) addPackages() {
	for _, d := range []catalog.Domain{
		{Name: "registry.acme.example", Owner: Member, State: catalog.Verified},
		{Name: "images.acme.example", Owner: Member, State: catalog.Pending},
		{Name: "get.orbit.example", Owner: "orbit", State: catalog.Asserted},
	} {
		d.ID, d.Code = "claim-"+d.Name, "tallygate-domain-4f9d2a"
		found := catalog.RecordRight
		if d.State == catalog.Pending {
			found = catalog.RecordMissing
		}
		s.apply(nodeActor, made, catalog.Op{Domain: &d}, catalog.Op{DomainCheck: checked(d.ID, found)})
	}
	for _, p := range samplePackages() {
		s.apply(nodeActor, made, catalog.Op{Package: p})
	}
	s.apply(nodeActor, made, catalog.Op{Collection: &catalog.Collection{ID: "c-acme", Owner: Member, Pattern: "acme/*", Registry: "ghcr.io"}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "px-docs", Owner: Member, Name: "docs", PackageID: "p-server"}})
	for i := range 24 {
		s.apply(nodeActor, made, catalog.Op{Pixel: &catalog.Pixel{ID: fmt.Sprintf("dbba955a-7567-4300-8630-0880540000%02d", i), Owner: Member, Name: fmt.Sprintf("docs-%d", i)}})
	}
	s.apply(nodeActor, Now.AddDate(0, -1, 0),
		catalog.Op{Segment: &catalog.Segment{ID: "g-1", Owner: Member, Name: "DACH without CI", Query: "country=DE&country=AT&country=CH&client!=containerd"}},
		catalog.Op{Segment: &catalog.Segment{ID: "g-2", Owner: Member, Name: "Old versions", Query: "version=3.9.21&version=3.9.22"}},
		catalog.Op{Share: &catalog.Share{ID: "s-1", Owner: Member, PackageID: "p-server", Hash: access.Hash(PackageLink)}},
		catalog.Op{Share: &catalog.Share{ID: "s-2", Owner: Member, SegmentID: "g-1", Hash: access.Hash(SegmentLink)}})

	site := *s.View().Package("p-site")
	site.Website = "https://orbit.example/site"
	s.apply(catalog.Actor{Kind: "token", ID: "t1", Name: "kim"}, Now.Add(-3*time.Hour), catalog.Op{Package: &site})
}

// checked is the result of a domain check.
func checked(id string, found catalog.DomainOutcome) *catalog.DomainCheck {
	finding := catalog.DomainFinding{Outcome: found}
	if found != catalog.RecordRight {
		finding.Text = "the record is missing"
	}
	return &catalog.DomainCheck{ID: id, At: Now.Add(-time.Hour), Next: Now.Add(time.Hour), Proof: finding, Target: finding}
}

// RequireCode enables the second factor for a user.
func (s *Store) RequireCode(user string) {
	login := *s.View().Login(s.View().UserByName(user).ID)
	login.Factor = &catalog.Factor{Sealed: []byte("a secret of 20 bytes"), Confirmed: true, Recovery: []string{access.Hash(strings.ReplaceAll(RecoveryCode, "-", ""))}}
	s.Must(catalog.Op{Login: &login})
}

func samplePackages() []*catalog.Package {
	return []*catalog.Package{
		{
			ID: "p-server", Owner: "acme", Type: catalog.Docker, Name: "server",
			ShortDescription: "The Acme server with everything it needs",
			Website:          "https://acme.example/server",
			Domains:          []catalog.PackageDomain{{ID: "d-registry", Name: "registry.acme.example"}, {ID: "d-images", Name: "images.acme.example"}},
			Image:            &catalog.Image{Name: "server", Registry: "ghcr.io", Repository: "acme/server", FailoverRegistries: []string{"registry-1.docker.io"}, Mirrors: []catalog.Mirror{{For: []string{"CN", "AS64500"}, Origin: "registry.acme.example"}}},
		},
		{
			ID: "p-agent", Owner: "acme", Type: catalog.File, Name: "agent",
			ShortDescription: "Release archives of the agent",
			Routes: []catalog.Route{
				{ID: "r1", IncomingPath: "/agent/{version}/agent-{platform}.tar.gz", OutgoingURL: new("https://github.com/acme/agent/releases/download/v{version}/agent-{platform}.tar.gz"), FailoverOrigins: []string{"https://mirror.acme.example/agent/{version}/agent-{platform}.tar.gz"}},
				{ID: "r2", IncomingPath: "/install.sh", OutgoingURL: new("https://acme.example/install.sh"), RedirectStatus: 301},
				{ID: "r3", Kind: catalog.RegexpRoute, IncomingPath: `/old/(?<version>\d+)/agent\.zip`, OutgoingURL: new("https://acme.example/old/{version}.zip")},
				{ID: "r4", IncomingPath: "/ping"},
				{ID: "r5", Kind: catalog.CheckRoute, IncomingPath: "/check"},
			},
		},
		{
			ID: "p-cli", Owner: "acme", Type: catalog.Python, Name: "acme-cli",
			ShortDescription: "Command line of Acme",
			Index:            &catalog.PythonProject{Project: "acme-cli", RepositoryURL: "https://pypi.org/simple/", FailoverIndexes: []string{"https://mirror.acme.example/simple/"}},
		},
		{
			ID: "p-files", Owner: "acme", Type: catalog.Python, Name: "acme-plugins",
			Index: &catalog.PythonProject{Project: "acme-plugins", Files: []catalog.PythonFile{{FileName: "acme_plugins-1.0-py3-none-any.whl", Version: "1.0", URL: "https://acme.example/acme_plugins-1.0-py3-none-any.whl"}}},
		},
		{
			ID: "p-telemetry", Owner: "acme", Type: catalog.Event, Name: "telemetry",
			Routes: []catalog.Route{{ID: "r5", IncomingPath: "/telemetry"}},
			Events: &catalog.EventAccess{Restricted: true},
		},
		{ID: "p-sdk", Owner: "acme", Type: catalog.NPM, Name: "@acme/sdk", ShortDescription: "SDK for Node and browsers"},
		{
			ID: "p-site", Owner: "orbit", Type: catalog.File, Name: "site", Listed: true,
			Domains: []catalog.PackageDomain{{ID: "d-get", Name: "get.orbit.example"}},
			Routes:  []catalog.Route{{ID: "r6", Kind: catalog.CatchAllRoute, IncomingPath: "/*", OutgoingURL: new("https://orbit.example/*"), Domain: "get.orbit.example"}},
		},
		{
			ID: "p-worker", Owner: "orbit", Type: catalog.Docker, Name: "worker",
			Image: &catalog.Image{Registry: "registry-1.docker.io", Repository: "orbit/worker", AlwaysProxy: true, PlainHTTP: true},
		},
	}
}
