package history

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestRequests(t *testing.T) {
	kim, first, second := catalog.Actor{ID: "kim"}, catalog.Actor{ID: "kim", RequestID: "1"}, catalog.Actor{ID: "kim", RequestID: "2"}
	log := slices.Values([]*catalog.AuditEntry{
		{Number: 7, Version: 6, Actor: kim},
		{Number: 6, Version: 6, Actor: kim},
		{Number: 5, Version: 5, Actor: kim},
		{Number: 4, Version: 4, Actor: second},
		{Number: 3, Version: 3, Actor: first},
		{Number: 2, Version: 2, Actor: first},
		{Number: 1, Version: 1, Actor: catalog.Actor{ID: "lou", RequestID: "1"}},
	})
	for want, about := range map[string]Subject{
		"[6-7:2/2 5-5:1/1 4-4:1/1 2-3:2/2 1-1:1/1]": nil,
		"[6-7:1/2 4-4:1/1 2-3:1/2]":                 func(e *catalog.AuditEntry) bool { return e.Number%2 == 0 },
	} {
		var got []string
		for r := range Requests(log, about) {
			got = append(got, fmt.Sprintf("%d-%d:%d/%d", r.First, r.Last, len(r.Entries), r.All))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("requests of the audit log (first-last:matching entries/all entries): got %s, want %s", got, want)
		}
	}
	for range Requests(log, nil) {
		break // panics if the iterator continues
	}
}

func TestSubjects(t *testing.T) {
	now, store := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC), catalog.NewStore()
	result, _ := store.Apply(catalog.NewCommand(now, catalog.Actor{Kind: "local"},
		catalog.Op{User: &catalog.User{ID: "k", Name: "kim"}},
		catalog.Op{User: &catalog.User{ID: "l", Name: "lou"}},
		catalog.Op{Token: &catalog.Token{ID: "kims", UserID: "k", Name: "ci", Hash: fmt.Sprintf("%064d", 1)}},
		catalog.Op{Token: &catalog.Token{ID: "lous", UserID: "l", Name: "ci", Hash: fmt.Sprintf("%064d", 2)}},
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "kim", Name: "sdk", Type: catalog.NPM}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "attached", Owner: "kim", Name: "a", PackageID: "p"}}))
	require.NoError(t, result.Err())
	view := store.View()
	change := func(kind catalog.Kind, id, before, after string) *catalog.AuditEntry {
		return &catalog.AuditEntry{Kind: kind, ID: id, Label: id, Before: before, After: after}
	}
	by := func(kind, id, name string, at time.Time) *catalog.AuditEntry {
		return &catalog.AuditEntry{Kind: catalog.KindPackage, Actor: catalog.Actor{Kind: kind, ID: id, Name: name}, Time: at}
	}
	const ofPackage, onDomain = `{"package_id":"p"}`, `{"domains":["a.org"]}`
	subjects := map[string]Subject{"package": Package(view, "p"), "domain": Domain("a.org"), "person": Person(view, view.User("k"))}
	for _, tt := range []struct { // newest first
		entry *catalog.AuditEntry
		about string
	}{
		{change(catalog.KindPackage, "p", "{}", "{}"), "package"},
		{change(catalog.KindPackage, "q", "{}", "{}"), ""},
		{change(catalog.KindCollection, "p", "{}", "{}"), ""},
		{change(catalog.KindPixel, "attached", "{}", "{}"), "package"},
		{change(catalog.KindPixel, "attached", "{}", ofPackage), "package"},
		{change(catalog.KindPixel, "attached", "{}", "{}"), ""}, // before it was attached
		{change(catalog.KindPixel, "deleted", ofPackage, ""), "package"},
		{change(catalog.KindPixel, "deleted", "{}", "{}"), "package"},
		{change(catalog.KindPixel, "deleted", "", "{}"), ""},

		{change(catalog.KindDomain, "a.org", "", "{}"), "domain"},
		{change(catalog.KindDomain, "b.org", "", "{}"), ""},
		{change(catalog.KindPackage, "q", "", onDomain), "domain"},
		{change(catalog.KindPixel, "x", onDomain, ""), "domain"},
		{change(catalog.KindCollection, "c", "{}", `{"domain":"a.org"}`), "domain"},
		{change(catalog.KindPixel, "x", onDomain, `{"domains":["a.org","b.org"]}`), ""},
		{change(catalog.KindPixel, "x", "", `{"name":"a.org","domains":["www.a.org"]}`), ""},

		{change(catalog.KindUser, "k", "{}", "{}"), "person"},
		{change(catalog.KindLogin, "k", "{}", "{}"), "person"},
		{change(catalog.KindUser, "l", "{}", "{}"), ""},
		{change(catalog.KindToken, "revoked", `{"user_id":"k"}`, ""), "person"},
		{by("user", "k", "former-name", now), "person"},
		{by("user", "l", "kim", now), ""},
		{by("node", "k", "kim", now), ""},
		{by("token", "kims", "former-name", now), "person"},
		{by("token", "lous", "kim", now), ""},
		{by("token", "revoked", "former-name", now), "person"},
		{by("token", "unknown", "kim", now), "person"},
		{by("token", "unknown", "lou", now), ""},
		{by("token", "unknown", "kim", now.Add(-time.Second)), ""},
	} {
		for name, about := range subjects {
			if got := about(tt.entry); got != (name == tt.about) {
				t.Errorf("%+v is about the %s: got %t, want %t", tt.entry, name, got, name == tt.about)
			}
		}
	}
}
