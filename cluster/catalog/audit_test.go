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
	if len(entries) != 6 || s.View().AuditCount() != 6 {
		t.Fatalf("%d entries, want 6", len(entries))
	}
	created, edited, deleted := entries[3], entries[4], entries[5]
	if created.Actor != cmd.Actor || created.Number != 4 || created.Version != 2 || !created.Time.Equal(testTime) || created.Kind != KindPackage ||
		created.ID != changed.ID || created.Label != "acme/rocket" || created.Owner != "acme" || created.Before != "" || created.After != `{"name":"rocket","owner":"acme","type":"file"}` {
		t.Errorf("created: %+v", created)
	}
	if edited.Before != `{}` || !strings.HasPrefix(edited.After, `{"domains":[{`) || !strings.HasSuffix(edited.After, `"short_description":"fast"}`) {
		t.Errorf("changed: %s → %s", edited.Before, edited.After)
	}
	if deleted.After != "" || !strings.Contains(deleted.Before, `"fast"`) || deleted.Label != "acme/rocket" {
		t.Errorf("deleted: %+v", deleted)
	}
	if refused, _ := s.Apply(command("refused", put(pkg("unknown", "x")))); refused.Err() == nil || s.View().AuditCount() != 6 {
		t.Error("a refused command has an entry")
	}
	if again, _ := s.Apply(cmd); again.Err() != nil || s.View().AuditCount() != 6 {
		t.Error("a repeated command has another entry")
	}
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
			if strings.Contains(text, s) {
				t.Errorf("%s %s: %s", e.Kind, e.ID, text)
			}
		}
	}
	changed := entries[len(entries)-2:]
	if got := fmt.Sprint(changed[0].Secrets, changed[1].Secrets); got != "[events.token_hashes] [hash]" {
		t.Errorf("changed secrets: %s", got)
	}
	if s.View().Token("t").Hash != other || s.View().Package("e").Events.TokenHashes[0] != other {
		t.Error("the secrets were removed from the objects")
	}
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
	if trail.count > MaxAuditEntries || trail.bytes > MaxAuditBytes || trail.first+uint64(trail.count) != 150_004 {
		t.Fatalf("the trail has %d entries of %d bytes, starting at %d", trail.count, trail.bytes, trail.first)
	}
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
	if base.count != 2 || a.at(2).ID != "a" || b.at(2).ID != "b" {
		t.Errorf("the base has %d entries, and the others end with %s and %s", base.count, a.at(2).ID, b.at(2).ID)
	}
}

// storeWithFormat returns a catalog with the organization acme, whose members read up to a format.
func storeWithFormat(t *testing.T, format int) (s *Store, apply func(Op) *AuditEntry) {
	t.Helper()
	s = NewStore()
	mustApply(t, s, org("acme"), Op{Cluster: &Cluster{ID: ClusterObject, ClusterID: "c", Authorities: [][]byte{{1}}, Format: format}})
	return s, func(op Op) *AuditEntry {
		t.Helper()
		r, _ := s.Apply(NewCommand(testTime, operator(), op))
		require.NoError(t, r.Err())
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
		if e := apply(put(p)); !regexp.MustCompile(want).MatchString(e.After) || len(e.After) > MaxAuditValueBytes {
			t.Errorf("format %d: got %.200s, want %s", format, e.After, want)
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
		for _, letter := range strings.Split(letters, "") {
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
	if before, after := e.Changed(); before != want.Replace(e.Before) || after != want.Replace(e.After) {
		t.Errorf("got %s and %s", before, after)
	}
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
	if added := trail(s.View())[before.AuditCount():]; len(added) > 0 {
		t.Errorf("got %+v", added[0])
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
	if all := trail(s.View()); all[2].Action() != "create" || all[3].Action() != "update" || all[4].Action() != "delete" {
		t.Error("the entries of the package aren't create, update and delete")
	}
}

func TestAuditTrailHasALimitOfEntriesAndOfBytes(t *testing.T) {
	for size, want := range map[int]int{0: 100_000, 1<<20 - auditEntryBytes: 64, 65 << 20: 1} {
		e := AuditEntry{Before: strings.Repeat("x", size)}
		var entries []*AuditEntry
		for range want + 1 {
			entries = append(entries, new(e))
		}
		if got := (auditTrail{}).append(entries); got.count != want || got.at(0).Number != 2 {
			t.Errorf("entries of %d bytes: %d are kept, want the last %d", size, got.count, want)
		}
	}
}

func TestChangesOfListsAreRecognized(t *testing.T) {
	v := withEveryKind(t).View()
	two := []Route{{}, {}}
	for i, tt := range []struct {
		op   Op
		want bool
	}{
		{put(pkg("acme", "rocket")), true}, // had three routes
		{remove(KindPackage, "package-acme-rocket"), true},
		{put(&Package{ID: "package-events", Routes: two}), true},
		{put(&Package{ID: "package-python", Index: &PythonProject{Files: []PythonFile{{}, {}}}}), true},
		{put(v.Package("package-events")), false},
		{put(v.Package("package-python")), false},
		{put(&Package{ID: "new", Routes: two}), false},
		{org("acme"), false},
	} {
		if got := v.ChangesLists(command("x", tt.op)); got != tt.want {
			t.Errorf("case %d: got %t", i, got)
		}
	}
}
