package catalog

import (
	"strings"
	"testing"
)

func TestMistakesInSegmentsAndShares(t *testing.T) {
	hash := strings.Repeat("c", 64)
	checkRefusals(t, operator(), []refusalCase{
		{"no name", Op{Segment: &Segment{ID: "g", Owner: "acme", Query: "country=DE"}}, CodeFieldIsEmpty, "name"},
		{"no query", Op{Segment: &Segment{ID: "g", Owner: "acme", Name: "x"}}, CodeFieldIsEmpty, "query"},
		{"a link to nothing", Op{Share: &Share{ID: "s", Owner: "acme", Hash: hash}}, CodeOperationInvalid, "package_id"},
		{"a link to a package and a segment", Op{Share: &Share{ID: "s", Owner: "acme", PackageID: "python", SegmentID: "g", Hash: hash}}, CodeOperationInvalid, "package_id"},
		{"a link to another's package", Op{Share: &Share{ID: "s", Owner: "other", PackageID: "python", Hash: hash}}, CodePackageNotFound, "package_id"},
		{"a link to an unknown segment", Op{Share: &Share{ID: "s", Owner: "acme", SegmentID: "g", Hash: hash}}, CodeNotFound, "segment_id"},
		{"a link without a secret", Op{Share: &Share{ID: "s", Owner: "acme", PackageID: "python"}}, CodeHashInvalid, "hash"},
	})
	s := withEveryKind(t)
	link := s.View().Share("share-package")
	mustApply(t, s, put(pkg(link.Owner, "another")))
	checkCases(t, s, operator(), []refusalCase{
		{"an unchanged link", Op{Share: link}, accepted, ""},
		{"a link to another package", Op{Share: edited(link, func(l *Share) { l.PackageID = pkg(l.Owner, "another").ID })}, CodeOperationInvalid, "package_id"},
	})
}
