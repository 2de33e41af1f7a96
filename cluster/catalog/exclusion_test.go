package catalog

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMistakesInExclusions(t *testing.T) {
	exclusion := func(x Exclusion) Op {
		x.ID, x.Owner = "x", "acme"
		return Op{Exclusion: &x}
	}
	checkRefusals(t, operator(), []refusalCase{
		{"nothing to exclude", exclusion(Exclusion{Reason: "Spam"}), CodeFieldIsMissing, "query"},
		{"a misspelled filter", exclusion(Exclusion{Query: "vresion=1&client=curl"}), CodeTextInvalid, "query"},
		{"a filter without a value", exclusion(Exclusion{Query: "version"}), CodeTextInvalid, "query"},
		{"a query and a range", exclusion(Exclusion{Query: "version=1", CIDR: "192.0.2.0/24"}), CodeFieldNotForType, "query"},
		{"a host name as a range", exclusion(Exclusion{CIDR: "ci.acme.org"}), CodeTextInvalid, "cidr"},
		{"no date", exclusion(Exclusion{From: "yesterday"}), CodeTimeInvalid, "from"},
		{"an end before the start", exclusion(Exclusion{From: "2026-12-02", To: "2026-12-01"}), CodeTimeInvalid, "to"},
		{"an unknown package", exclusion(Exclusion{PackageID: "none"}), CodePackageNotFound, "package_id"},
		{"a single day", exclusion(Exclusion{From: "2026-12-02", To: "2026-12-02"}), accepted, ""},
	})
}

func TestExclusionsFollowTheirOwnerAndPackage(t *testing.T) {
	s := NewStore()
	p := &Package{ID: "p", Owner: "acme", Name: "p", Type: NPM}
	mustApply(t, s,
		Op{Organization: &Organization{ID: "a", Name: "acme"}},
		Op{Organization: &Organization{ID: "o", Name: "other"}},
		Op{Package: p},
		Op{Exclusion: &Exclusion{ID: "spam", Owner: "acme", PackageID: "p", Query: "version=spam"}},
		Op{Exclusion: &Exclusion{ID: "office", Owner: "acme", PackageID: "p", CIDR: "192.0.2.1"}},
	)
	checkCases(t, s, operator(), []refusalCase{
		{"the same events again", Op{Exclusion: &Exclusion{ID: "x", Owner: "acme", PackageID: "p", CIDR: "192.0.2.1/32"}}, CodeDuplicate, ""},
	})

	mustApply(t, s, Op{Package: edited(p, func(p *Package) { p.Owner = "other" })}, Op{Organization: &Organization{ID: "a", Name: "renamed"}})
	spam, office := s.View().Exclusion("spam"), s.View().Exclusion("office")
	assert.Equal(t, "other", spam.Owner, "the exclusion spam must move with its package")
	assert.Equal(t, "renamed", office.Owner, "the exclusion office must stay with its renamed owner")

	mustApply(t, s, Op{Delete: &Ref{Kind: KindOrganization, ID: "a"}})
	if s.View().Exclusion("office") != nil {
		t.Error("a new owner of the name would get the exclusion")
	}
}

func TestErasuresAreFinalAndNeedAPerson(t *testing.T) {
	s := NewStore()
	erasure := &Erasure{ID: "e", PackageID: "p", Variable: "email"}
	mustApply(t, s,
		Op{Organization: &Organization{ID: "a", Name: "acme", VariableOverrides: map[string]string{"build": "version"}}},
		Op{Package: &Package{ID: "p", Owner: "acme", Name: "p", Type: NPM}},
		Op{Exclusion: &Exclusion{ID: "x", Owner: "acme", Query: "variable:env!=production&major_version!=1"}},
	)
	checkCases(t, s, Actor{Kind: "node"}, []refusalCase{{"no person", Op{Erasure: erasure}, CodeForbidden, ""}})

	mustApply(t, s, Op{Erasure: erasure})
	checkCases(t, s, operator(), []refusalCase{
		{"a change", Op{Erasure: edited(erasure, func(e *Erasure) { e.Variable = "other" })}, CodeOperationInvalid, ""},
		{"a deletion", Op{Delete: &Ref{Kind: KindErasure, ID: "e"}}, CodeOperationInvalid, ""},
		{"the same variable again", Op{Erasure: &Erasure{ID: "f", PackageID: "p", Variable: "email"}}, CodeDuplicate, "variable"},
		{"the variable of an exclusion", Op{Erasure: &Erasure{ID: "f", PackageID: "p", Variable: "env"}}, CodeOperationInvalid, "variable"},
		{"one that fills an exclusion's filter", Op{Erasure: &Erasure{ID: "f", PackageID: "p", Variable: "build"}}, CodeOperationInvalid, "variable"},
	})

	mustApply(t, s, Op{Delete: &Ref{Kind: KindPackage, ID: "p"}})
	if s.View().Erasure("e") == nil {
		t.Error("the erasure went with its package, whose events stay")
	}
}
