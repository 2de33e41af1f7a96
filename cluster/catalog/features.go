package catalog

import (
	"slices"
	"strings"
)

// UploadTimeFormat is the format that introduced the upload times of Python files.
const UploadTimeFormat = 4

// Formats that have no exported name.
const (
	notesFormat    = 2
	countsFormat   = 3 // public counts, update checks and mirrors
	programsFormat = 9
	rpmFormat      = 9
	setupFormat    = 9
)

// feature is a kind of operation, a field or a value that format 1 doesn't have.
type feature struct {
	format int // that introduced it
	name   string
	usedBy func(*Op) bool
}

// features decides the format of an operation: the highest of the features that it uses. Their order has no effect.
// To add one, add a line here and an example to features_test.go. Filters of queries are in [filterFormats].
var features = []feature{
	{notesFormat, "notes of an organization", func(op *Op) bool { return op.Organization != nil && len(op.Organization.Notes) > 0 }},
	{notesFormat, "hidden front page", func(op *Op) bool { return op.Organization != nil && op.Organization.HideFrontPage }},
	{notesFormat, "notes of a package", inPackage(func(p *Package) bool { return len(p.Notes) > 0 })},

	{countsFormat, "public counts", inPackage(func(p *Package) bool { return len(p.PublicCounts) > 0 })},
	{countsFormat, "hidden public counts", inPackage(func(p *Package) bool { return len(p.HiddenPublicCounts) > 0 })},
	{countsFormat, "mirrors", inPackage((*Package).HasMirrors)},
	{countsFormat, "update checks", inPackage((*Package).HasUpdateChecks)},
	{countsFormat, "counts of a route", inRoute(func(r Route) bool { return r.Counts != nil })},
	{countsFormat, "latest version of a route", inRoute(func(r Route) bool { return r.LatestVersion != "" })},
	// Updates of these secrets get no entry in the audit log, but older nodes would add one.
	{countsFormat, "data from other services", func(op *Op) bool { return op.Secret != nil && isFetchedData(op.Secret.Name) }},

	{UploadTimeFormat, "upload times", inPackage(hasUploadTimes)},

	{AddressFormat, "address", func(op *Op) bool { return op.Address != nil || op.deletes(KindAddress) }},

	{ReleasesFormat, "approval", func(op *Op) bool { return op.Approve != nil }},
	{ReleasesFormat, "apt keys", func(op *Op) bool { return op.AptKeys != nil }},
	{ReleasesFormat, "permission in an organization", func(op *Op) bool { return op.Permission != nil && op.Permission.OrganizationID != "" }},
	{ReleasesFormat, "permission by invitation", func(op *Op) bool { return op.Permission != nil && op.Permission.InvitationID != "" }},
	{ReleasesFormat, "invitation to a package", func(op *Op) bool { return op.Invitation != nil && op.Invitation.PackageID != "" }},
	{ReleasesFormat, "installer", inPackage(func(p *Package) bool { return p.Installer != nil })},
	{ReleasesFormat, "apt repository", inPackage(func(p *Package) bool { return p.Apt })},
	{ReleasesFormat, "advisories", inPackage(func(p *Package) bool { return len(p.Advisories) > 0 })},
	{ReleasesFormat, "withdrawals", inPackage(func(p *Package) bool { return len(p.Withdrawn) > 0 })},
	{ReleasesFormat, "confirmed files", inPackage(func(p *Package) bool { return len(p.Confirmed) > 0 })},

	{CorrectionsFormat, "exclusion", func(op *Op) bool { return op.Exclusion != nil || op.deletes(KindExclusion) }},
	{CorrectionsFormat, "erasure", func(op *Op) bool { return op.Erasure != nil || op.deletes(KindErasure) }},
	{CorrectionsFormat, "network of type other", func(op *Op) bool { return op.Network != nil && op.Network.Type == Other }},
	{CorrectionsFormat, "latest of the host", inPackage(func(p *Package) bool { return p.LatestOfHost })},
	{CorrectionsFormat, "telemetry", inPackage(func(p *Package) bool { return p.Telemetry != nil })},
	// Some withdrawals may be undone. Older formats count undone withdrawals towards the limit.
	{CorrectionsFormat, "many withdrawals", inPackage(func(p *Package) bool { return len(p.Withdrawn) > MaxWithdrawals })},

	{PackageCorrectionsFormat, "erasure from a deleted package", func(op *Op) bool { return op.Erasure != nil && op.Erasure.LastOwner != "" }},

	{PixelErasureFormat, "erasure from a pixel", func(op *Op) bool { return op.Erasure != nil && op.Erasure.PixelID != "" }},

	{programsFormat, "further programs", inPackage(func(p *Package) bool { return p.Installer != nil && len(p.Installer.Programs) > 0 })},

	{rpmFormat, "rpm repository", inPackage(func(p *Package) bool { return p.RPM })},
	{rpmFormat, "rpm keys", func(op *Op) bool { return op.RPMKeys != nil }},

	{setupFormat, "setup", func(op *Op) bool { return op.Setup != nil || op.deletes(KindSetup) }},

	{SafeguardsFormat, "safeguards", func(op *Op) bool { return op.Secret != nil && strings.HasPrefix(op.Secret.Name, Safeguards) }},
	{SafeguardsFormat, "tests of safeguards", func(op *Op) bool { return op.Setup != nil && len(op.Setup.Tested) > 0 }},

	{PastFormat, "records of the past", func(op *Op) bool { return op.deletes(KindDeletion) || op.deletes(KindFormerOwner) }},

	{KeptFormat, "discarded notes", func(op *Op) bool { return op.DiscardNotes }},

	{ReadyFormat, "ready domain", func(op *Op) bool { return op.Domain != nil && op.Domain.State == Ready }},

	{SharingFormat, "link to all packages", func(op *Op) bool { return op.Share != nil && op.Share.AllPackages }},
	{SharingFormat, "link with installations", func(op *Op) bool { return op.Share != nil && op.Share.Installations }},

	{MovedDomainsFormat, "first match", inPackage(func(p *Package) bool { return p.FirstMatch })},
	{MovedDomainsFormat, "proxied route", inRoute(func(r Route) bool { return r.AlwaysProxy })},
	{MovedDomainsFormat, "version of a route", inRoute(func(r Route) bool { return r.Version != "" })},
	{MovedDomainsFormat, "platform URLs", inRoute(func(r Route) bool { return len(r.PlatformURLs) > 0 })},

	{OwnersFormat, "listed default host", inPackage(func(p *Package) bool { return p.ListsDefaultHost })},

	{LimitedTokenFormat, "token of one package", func(op *Op) bool { return op.Token != nil && op.Token.PackageID != "" }},

	{ListsFormat, "exclusion by items", func(op *Op) bool { return op.Exclusion != nil && op.Exclusion.QueryFormat != 0 }},
	{ListsFormat, "segment by items or path", func(op *Op) bool { return op.Segment != nil && op.Segment.QueryFormat != 0 }},
}

// inPackage returns a [feature.usedBy] for a feature of packages.
func inPackage(uses func(*Package) bool) func(*Op) bool {
	return func(op *Op) bool { return op.Package != nil && uses(op.Package) }
}

// inRoute returns a [feature.usedBy] for a feature of routes.
func inRoute(uses func(Route) bool) func(*Op) bool {
	return inPackage(func(p *Package) bool { return slices.ContainsFunc(p.Routes, uses) })
}

func hasUploadTimes(p *Package) bool {
	return p.Index != nil && slices.ContainsFunc(p.Index.Files, func(f PythonFile) bool { return f.UploadTime != "" })
}
