package catalog

import (
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func trail(v *View) []*AuditEntry { return slices.Collect(v.AuditAfter(0)) }

func TestAuditTrailRecordsActorAndChange(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), user("ann"), claim("acme", "get.acme.dev", Asserted))
	cmd := command("made", put(pkg("acme", "rocket")))
	cmd.Actor = Actor{Kind: "local", Operator: true, RequestID: "r1"}
	s.Apply(cmd)
	changed := pkg("acme", "rocket", "get.acme.dev")
	changed.ShortDescription = "fast"
	mustApply(t, s, put(changed))
	mustApply(t, s, remove(KindPackage, changed.ID))

	entries := trail(s.View())
	require.Len(t, entries, 6, "audit entries")
	require.Equal(t, 6, s.View().AuditCount(), "count of audit entries")

	created, edited, deleted := entries[3], entries[4], entries[5]
	assert.Equal(t, cmd.Actor, created.Actor, "created: Actor")
	assert.EqualValues(t, 4, created.Number, "created: Number")
	assert.EqualValues(t, 2, created.Version, "created: Version")
	assert.WithinDuration(t, testTime, created.Time, 0, "created: Time")
	assert.Equal(t, KindPackage, created.Kind, "created: Kind")
	assert.Equal(t, changed.ID, created.ID, "created: ID")
	assert.Equal(t, "acme/rocket", created.Label, "created: Label")
	assert.Equal(t, "acme", created.Owner, "created: Owner")
	assert.Empty(t, created.Before, "created: Before")
	assert.Equal(t, `{"name":"rocket","owner":"acme","type":"file"}`, created.After, "created: After")

	assert.Equal(t, `{}`, edited.Before, "changed: Before")
	assert.Regexp(t, `^\{"domains":\[\{`, edited.After, "changed: After")
	assert.Regexp(t, `"short_description":"fast"\}$`, edited.After, "changed: After")

	assert.Empty(t, deleted.After, "deleted: After")
	assert.Contains(t, deleted.Before, `"fast"`, "deleted: Before")
	assert.Equal(t, "acme/rocket", deleted.Label, "deleted: Label")

	refused, _ := s.Apply(command("refused", put(pkg("unknown", "x"))))
	assert.Error(t, refused.Err(), "package of an unknown owner")
	assert.Equal(t, 6, s.View().AuditCount(), "audit entries after a refused command")

	again, _ := s.Apply(cmd)
	require.NoError(t, again.Err())
	assert.Equal(t, 6, s.View().AuditCount(), "audit entries after a repeated command")
}

func TestFieldsOfAgreesWithEncodingJSON(t *testing.T) {
	url := `https://origin.test/{version}?a="},{\\"b":[1]`
	p := pkg("acme", "rocket", "get.acme.dev")
	p.ShortDescription, p.Routes = "a \\ \"quoted\", {braced} [text]\n\u2028 <b>", []Route{{ID: "r", IncomingPath: "/{version}", OutgoingURL: &url}}
	for _, o := range []any{p, &Package{}, struct{}{}} {
		b, err := json.Marshal(o)
		require.NoError(t, err)
		want := map[string]json.RawMessage{}
		require.NoError(t, json.Unmarshal(b, &want))
		got := map[string]json.RawMessage{}
		for _, f := range fieldsOf(b) {
			got[f.name] = f.value
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("fieldsOf(%s) returned %s", b, got)
		}
	}
}

func TestAuditTrailHasNoSecrets(t *testing.T) {
	s := NewStore()
	secret := strings.Repeat("ab", 32)
	other := strings.Repeat("cd", 32)
	events := func(hashes ...string) *Package {
		return &Package{ID: "e", Owner: "acme", Name: "events", Type: Event, Events: &EventAccess{Restricted: true, TokenHashes: hashes}}
	}
	mustApply(t, s, org("acme"), user("ann"),
		Op{Token: &Token{ID: "t", UserID: "user-ann", Name: "ci", Hash: secret, Scopes: []Scope{ScopeRead}}},
		Op{Session: &Session{ID: "s", UserID: "user-ann", Hash: secret, ExpiresAt: testTime.Add(time.Hour)}},
		Op{SignInLink: &SignInLink{ID: "l", UserID: "user-ann", Hash: secret}},
		Op{Invitation: &Invitation{ID: "i", OrganizationID: "org-acme", Role: RoleAdmin, Hash: secret, ExpiresAt: testTime.Add(time.Hour)}},
		Op{DataKey: &DataKey{ID: "k", Wrapped: []byte(secret)}},
		Op{Secret: &Secret{ID: "x", Name: "acme/key", Sealed: []byte(secret)}},
		Op{Credential: &Credential{ID: "c", Owner: "acme", Registry: "ghcr.io", Username: "bot", Sealed: []byte(secret)}},
		put(events(secret)))
	mustApply(t, s, put(events(other)), Op{Token: &Token{ID: "t", UserID: "user-ann", Name: "ci", Hash: other, Scopes: []Scope{ScopeRead}}})
	entries := trail(s.View())
	for _, e := range entries {
		text := e.Before + e.After
		for _, s := range []string{secret, other, "YWJhYmFi" /* base64 of abababab */} {
			assert.NotContains(t, text, s, "secret in the audit entry of %s %s", e.Kind, e.ID)
		}
	}

	changed := entries[len(entries)-2:]
	assert.Equal(t, []string{"events.token_hashes"}, changed[0].Secrets, "changed secrets of the package")
	assert.Equal(t, []string{"hash"}, changed[1].Secrets, "changed secrets of the token")

	assert.Equal(t, other, s.View().Token("t").Hash, "the stored token must keep its secret")
	assert.Equal(t, other, s.View().Package("e").Events.TokenHashes[0], "the stored package must keep its secret")
}

// Checks the fields of all kinds, so that a new secret is not forgotten.
func TestSecretFieldsAreTagged(t *testing.T) {
	public := map[string]bool{
		"PythonFile.Hash": true, "PythonFile.HashType": true, // hashes of public files
		"Domain.Code": true, "Package.Index": true, // Code is in a public TXT record
		"Node.PublicKey": true, "DataKey.KeyGeneration": true, "Cluster.KeyGeneration": true,
		"Image.PrivatePulls": true, "PrivatePulls.TokenHost": true, "Credential.TokenHost": true,
	}
	sounds := regexp.MustCompile(`(?i)hash|secret|sealed|wrapped|passw|totp|otp|recover|code|key|private|token`)
	seen := map[reflect.Type]bool{}
	var walk func(reflect.Type)
	walk = func(typ reflect.Type) {
		for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		if typ.Kind() != reflect.Struct || seen[typ] || typ == reflect.TypeFor[time.Time]() {
			return
		}
		seen[typ] = true
		for f := range typ.Fields() {
			value := f.Type.Kind() == reflect.String || f.Type.Kind() == reflect.Slice
			if value && sounds.MatchString(f.Name) && f.Tag.Get("audit") != secretTag && !public[typ.Name()+"."+f.Name] {
				t.Errorf(`%s.%s may be secret: tag it with audit:"secret", or add it to the public fields above`, typ.Name(), f.Name)
			}
			walk(f.Type)
		}
	}
	for _, k := range kinds {
		walk(reflect.TypeOf(newObject(k)))
	}
}

func TestAuditTrailIsBounded(t *testing.T) {
	var trail auditTrail
	entry := func() *AuditEntry { return &AuditEntry{After: strings.Repeat("x", 600)} }
	for range 3 {
		var batch []*AuditEntry
		for range 50_001 {
			batch = append(batch, entry())
		}
		trail = trail.append(batch)
	}
	require.LessOrEqual(t, trail.count, MaxAuditEntries, "entries in the trail")
	require.LessOrEqual(t, trail.bytes, MaxAuditBytes, "bytes in the trail")
	require.EqualValues(t, 150_004, trail.first+uint64(trail.count), "next number of a trail with %d entries from %d", trail.count, trail.first)

	v := &View{audit: trail}
	number := trail.first
	for e := range v.AuditAfter(0) {
		if e.Number != number {
			t.Fatalf("got entry %d, want %d", e.Number, number)
		}
		number++
	}
	for e := range v.AuditBefore(0) {
		if number--; e.Number != number {
			t.Fatalf("backwards: got entry %d, want %d", e.Number, number)
		}
	}
	for e := range v.AuditBefore(trail.first + 2) {
		if e.Number != trail.first+1 {
			t.Fatalf("got entry %d before the third", e.Number)
		}
		break
	}
	for e := range v.AuditAfter(trail.first + 299) {
		if e.Number != trail.first+300 {
			t.Fatalf("got entry %d after the 300th", e.Number)
		}
		break
	}
}

// If all packages of an owner had an entry, a few renames would displace all other entries.
func TestRenameHasOneAuditEntry(t *testing.T) {
	renamed := Op{Organization: &Organization{ID: "org-acme", Name: "apex"}}
	described := pkg("apex", "rocket")
	described.ID, described.ShortDescription = "package-acme-rocket", "fast"
	for name, tt := range map[string]struct {
		ops  []Op
		want []string
	}{
		"only the rename":        {[]Op{renamed}, []string{"org-acme"}},
		"followed by a change":   {[]Op{renamed, put(described)}, []string{"org-acme", "package-acme-rocket"}},
		"after a change":         {[]Op{claim("acme", "get.acme.dev", Verified), renamed}, []string{"domain-acme-get.acme.dev", "org-acme"}},
		"two renames":            {[]Op{renamed, {Organization: &Organization{ID: "org-acme", Name: "zenith"}}}, []string{"org-acme"}},
		"followed by a deletion": {[]Op{renamed, remove(KindPackage, "package-acme-rocket")}, []string{"org-acme", "package-acme-rocket"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := withSamples(t)
			mustApply(t, s, put(pkg("acme", "rocket")), Op{Segment: &Segment{ID: "segment", Owner: "acme", Name: "Germany", Query: "country=DE"}})
			before := s.View().AuditCount()
			mustApply(t, s, tt.ops...)
			var got []string
			for _, e := range trail(s.View())[before:] {
				got = append(got, e.ID)
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("got entries of %q, want %q", got, tt.want)
			}
		})
	}
}

func TestAuditTrailsAreImmutable(t *testing.T) {
	var base auditTrail
	base = base.append([]*AuditEntry{{ID: "0"}, {ID: "1"}})
	a := base.append([]*AuditEntry{{ID: "a"}})
	b := base.append([]*AuditEntry{{ID: "b"}})
	assert.Equal(t, 2, base.count, "entries in the base trail")
	assert.Equal(t, "a", a.at(2).ID, "last entry of the first derived trail")
	assert.Equal(t, "b", b.at(2).ID, "last entry of the second derived trail")
}

// storeWithFormat returns a catalog with the organization acme, whose members read up to a format.
func storeWithFormat(t *testing.T, format int) (s *Store, apply func(Op) *AuditEntry) {
	t.Helper()
	s = NewStore()
	mustApply(t, s, org("acme"), Op{Cluster: &Cluster{ID: ClusterObject, ClusterID: "c", Authorities: [][]byte{{1}}, Format: format}})
	return s, func(op Op) *AuditEntry {
		t.Helper()
		applyInCatalogsFormat(t, s, op)
		entries := trail(s.View())
		return entries[len(entries)-1]
	}
}

func TestLongAuditEntriesAreShortened(t *testing.T) {
	for format, want := range map[int]string{4: `^{"omitted_bytes":\d+}$`, 5: `^{.*"name":"rocket".*,"omitted_bytes":\d+}$`} {
		s, apply := storeWithFormat(t, format)
		p := pkg("acme", "rocket")
		for i := range 1000 {
			p.Routes = append(p.Routes, Route{ID: fmt.Sprint(i), IncomingPath: fmt.Sprintf("/%d/%s", i, strings.Repeat("x", 100))})
		}
		e := apply(put(p))
		if assert.LessOrEqual(t, len(e.After), MaxAuditValueBytes, "format %d: bytes in the audited value", format) {
			assert.Regexp(t, want, e.After, "format %d: audited value", format)
		}

		apply(Op{Delete: &Ref{Kind: KindPackage, ID: p.ID}})
		if format == 5 && s.View().IDs().Package(pkg("acme", "rocket")) != p.ID {
			t.Error("a large package that is created again doesn't get its ID")
		}
	}
}

func TestAuditEntriesHaveOnlyChangedRoutes(t *testing.T) {
	// Each letter is a route. In upper case, it has another path.
	withRoutes := func(letters string) Op {
		p := pkg("acme", "rocket")
		p.Routes = nil
		for letter := range strings.SplitSeq(letters, "") {
			p.Routes = append(p.Routes, Route{ID: strings.ToLower(letter), IncomingPath: "/" + letter})
		}
		return put(p)
	}
	letters := func(value string) (all string) {
		var p Package
		require.NoError(t, json.Unmarshal([]byte(value), &p))
		for _, r := range p.Routes {
			all += r.IncomingPath[1:]
		}
		return all
	}
	for routes, want := range map[string]string{
		"abCde": "c→C", "abxcde": "→x", "bcde": "a→", "AbcdE": "ae→AE", "acbde": "bc→cb", "xadcb": "bcde→xdcb", "": "abcde→",
	} {
		for _, format := range []int{4, 5} {
			_, apply := storeWithFormat(t, format)
			apply(withRoutes("abcde"))
			e := apply(withRoutes(routes))
			stored := map[int]string{4: "abcde→" + routes, 5: want}[format]
			if got := letters(e.Before) + "→" + letters(e.After); got != stored {
				t.Errorf("format %d stores %s, want %s", format, got, stored)
			}
			if before, after := e.Changed(); letters(before)+"→"+letters(after) != want {
				t.Errorf("format %d shows %s and %s, want %s", format, before, after, want)
			}
		}
	}
}

func TestListsInsideObjectsAreReduced(t *testing.T) {
	e := AuditEntry{
		Before: `{"index":{"project":"p","failover_indexes":["a"],"files":[{"url":"]\""},{"url":"b"}]}}`,
		After:  `{"index":{"project":"p","failover_indexes":["a","b"],"files":[{"url":"]\""},{"url":"c"}]}}`,
	}
	want := strings.NewReplacer(`{"url":"]\""},`, "")
	before, after := e.Changed()
	assert.Equal(t, want.Replace(e.Before), before, "reduced value before the change")
	assert.Equal(t, want.Replace(e.After), after, "reduced value after the change")
}

// Otherwise, the renewals of a thousand public counts would displace all other entries in 100 days.
func TestSecretsRenewedByNodesHaveNoAuditEntry(t *testing.T) {
	node, person := Actor{Kind: "node", Operator: true}, operator()
	secret := func(value string) Op {
		return Op{Secret: &Secret{ID: "c", Name: PublicCounts + "github:acme/rocket", Sealed: []byte(value)}}
	}
	for format, want := range map[int]int{2: 4, 3: 2} { // format 2 has an entry for each change
		s := NewStore()
		mustApply(t, s, Op{Cluster: &Cluster{ID: ClusterObject, ClusterID: "c", Authorities: [][]byte{{1}}, Format: format}})
		before := s.View().AuditCount()
		for i, actor := range []Actor{node, node, node, person} {
			cmd := NewCommand(testTime, actor, secret(fmt.Sprint(i)))
			cmd.Format = format
			r, _ := s.Apply(cmd)
			require.NoError(t, r.Err())
		}
		if got := s.View().AuditCount() - before; got != want {
			t.Errorf("format %d: %d entries, want %d", format, got, want)
		}
	}
}

// The owner decides who sees an entry.
func TestAuditEntriesNameTheObjectAndItsOwner(t *testing.T) {
	got := map[string]string{}
	for _, e := range trail(withEveryKind(t).View()) {
		got[e.ID] = e.Owner + ": " + e.Label
	}
	for id, want := range map[string]string{
		"org-acme": "acme: acme", "user-ann": "ann: ann", "domain-1": "acme: get.acme.dev", "pixel-1": "acme: acme/docs",
		"col-1": "acme: acme/acme/{a, b}", "credential-1": "acme: acme@ghcr.io", "segment": "acme: acme/Germany",
		"token-1": "robot: ci", "session-1": "robot: robot", "link-1": "robot2: robot2", "user-robot": "robot: robot",
		"m-ann": "acme: ann", "permission": "acme: robot2 for acme/rocket", "to-acme": "acme: kit@example.org", "to-rocket": "acme: acme/rocket",
		"share-segment": "acme: acme/Germany", "share-package": "acme: acme/rocket",
		"secret": ": tls/key", "node": ": one", ClusterObject: ": c",
	} {
		if got[id] != want {
			t.Errorf("%s: got %q, want %q", id, got[id], want)
		}
	}
}

func TestAutomaticChangesHaveNoAuditEntry(t *testing.T) {
	s := withEveryKind(t)
	before := s.View()
	mustApply(t, s, Op{Session: before.Session("session-1")}, Op{DomainCheck: &DomainCheck{ID: "domain-1", Misses: 1}},
		Op{Used: &TokenUse{Tokens: []string{"token-1"}, At: testTime}})
	for _, e := range trail(s.View())[before.AuditCount():] {
		t.Errorf("an automatic change has the audit entry %+v", e)
	}
}

func TestAuditQueries(t *testing.T) {
	s := NewStore()
	at := func(hour int) time.Time { return testTime.Add(time.Duration(hour) * time.Hour) }
	for i, op := range []Op{
		org("acme"), org("beta"), put(pkg("acme", "x")),
		putWith(pkg("acme", "x"), func(p *Package) { p.Owner = "beta" }), remove(KindPackage, "package-acme-x"),
		{Secret: &Secret{ID: "list", Name: ReleaseLists + "x", Sealed: []byte{1}}},
		{Secret: &Secret{ID: "key", Name: "key", Sealed: []byte{1}}},
	} {
		s.Apply(NewCommand(at(i+1), Actor{Kind: "local", Name: []string{"ann", "bob"}[i%2]}, op))
	}
	for q, want := range map[AuditQuery]string{
		{}:                 "754321", // without what nodes read from origins
		{Kind: KindSecret}: "76", {Kind: KindPackage}: "543", {ID: "org-beta"}: "2", {By: "bob"}: "42",
		{From: at(2), To: at(4)}: "32", {Before: 3}: "21", {Before: 7}: "54321",
		{Owner: "acme"}: "431", {Owner: "beta"}: "542", // both see the transfer
	} {
		got := ""
		for e := range s.View().Audit(q) {
			got += fmt.Sprint(e.Number)
		}
		if got != want {
			t.Errorf("%+v: got entries %s, want %s", q, got, want)
		}
	}

	all := trail(s.View())
	assert.Equal(t, "create", all[2].Action(), "action of the package's first entry")
	assert.Equal(t, "update", all[3].Action(), "action of the package's second entry")
	assert.Equal(t, "delete", all[4].Action(), "action of the package's third entry")
}

func TestAuditTrailHasALimitOfEntriesAndOfBytes(t *testing.T) {
	for size, want := range map[int]int{0: 100_000, 1<<20 - auditEntryBytes: 64, 65 << 20: 1} {
		e := AuditEntry{Before: strings.Repeat("x", size)}
		var entries []*AuditEntry
		for range want + 1 {
			entries = append(entries, new(e))
		}
		got := (auditTrail{}).append(entries)
		assert.Equal(t, want, got.count, "kept entries of %d bytes", size)
		assert.EqualValues(t, 2, got.at(0).Number, "number of the oldest kept entry of %d bytes", size)
	}
}
