package catalog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func FuzzDecodeCommand(f *testing.F) {
	for _, ops := range [][]Op{everything(), {org("acme")}, {remove(KindUser, "x")}} {
		b, err := EncodeCommand(command("seed", ops...))
		require.NoError(f, err)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		cmd, err := DecodeCommand(b)
		if err != nil {
			if !errors.Is(err, ErrCommandDamaged) && !errors.Is(err, ErrCommandFormat) {
				t.Fatalf("undocumented error: %v", err)
			}
			return
		}
		once, err := EncodeCommand(cmd)
		if err != nil {
			// For example, RFC 3339 can't represent all times.
			if r, _ := NewStore().Apply(cmd); r.Err() == nil {
				t.Fatalf("Apply accepted a command that can't be encoded: %v", err)
			}
			return
		}
		again, err := DecodeCommand(once)
		if err != nil {
			t.Fatalf("the encoding can't be decoded: %v", err)
		}
		twice, err := EncodeCommand(again)
		require.NoError(t, err, "second encoding")
		require.Equal(t, once, twice, "the encoding must be canonical")

		// Two replicas have the same result.
		a, b2 := NewStore(), NewStore()
		ra, _ := a.Apply(cmd)
		rb, _ := b2.Apply(again)
		require.Equal(t, b2.View().Digest(), a.View().Digest(), "digests of two replicas, with the errors %v and %v", rb.Errors, ra.Errors)
		require.Len(t, ra.Errors, len(rb.Errors), "want as many errors as the other replica: %v", rb.Errors)
	})
}

func FuzzRestore(f *testing.F) {
	s := NewStore()
	s.Apply(command("a", everything()...))
	var b bytes.Buffer
	require.NoError(f, s.WriteSnapshot(&b))
	f.Add(b.Bytes())
	f.Add([]byte(snapshotMagic + "\x01\x00"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s := NewStore()
		err := s.Restore(bytes.NewReader(b))
		if err == nil {
			var again bytes.Buffer
			require.NoError(t, s.WriteSnapshot(&again))
			return
		}
		if !errors.Is(err, ErrSnapshotDamaged) && !errors.Is(err, ErrSnapshotFormat) {
			t.Fatalf("undocumented error: %v", err)
		}
		if s.View().Version() != 0 {
			t.Fatal("a damaged snapshot changed the state")
		}
	})
}

// FuzzRecords tests the records without the checksum, which FuzzRestore rarely gets right.
func FuzzRecords(f *testing.F) {
	f.Add(byte(recordHeader), []byte{0xa0})
	f.Add(byte(recordApplied), []byte{0xa0})
	p, err := encoding.Marshal(pkg("acme", "rocket", "get.acme.dev"))
	require.NoError(f, err)
	f.Add(byte(recordObject+3), p)
	f.Fuzz(func(_ *testing.T, number byte, body []byte) {
		l := newLoader()
		l.header = &snapshotHeader{Version: 10, Digest: make([]byte, 32)}
		_ = l.load(number, body) // must not panic
		_, _ = l.finish()
	})
}

func TestCanonicalDomainRefusesPunctuation(t *testing.T) {
	for name, want := range map[string]string{
		"“get.acme.org”":   "",
		"get–acme.org":     "",
		"(get.acme.org)":   "",
		"Köln.example":     "xn--kln-sna.example",
		"l·l.example":      "xn--ll-0ea.example",
		"i❤.example":       "xn--i-7iq.example",
		"xn--get-2o0a.org": "xn--get-2o0a.org", // was accepted by earlier releases
	} {
		got, err := CanonicalDomain(name)
		assert.Equal(t, want, got, "canonical form of %q", name)
		assert.Equal(t, want != "", err == nil, "%q is accepted; the error is %v", name, err)
	}
}

func FuzzCanonicalDomain(f *testing.F) {
	for _, s := range []string{"get.acme.dev", "BÜCHER.example.", "127.0.0.1", "xn--bcher-kva.example", "a_b", "::1", "."} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		name, err := CanonicalDomain(s)
		if err != nil {
			return
		}
		again, err := CanonicalDomain(name)
		require.NoError(t, err, "%q, the canonical form of %q", name, s)
		require.Equal(t, name, again, "the canonical form of %q must be stable", s)
	})
}

// FuzzRoute checks that no path or URL makes validation panic or hang, and that clients can't
// choose the host of an accepted URL.
func FuzzRoute(f *testing.F) {
	f.Add("/{v}", "https://acme.dev/{v}", byte(0))
	f.Add("^/(?<v>.*)$", "https://acme.dev/{v}", byte(1))
	f.Add("/*", "https://acme.dev/*", byte(2))
	f.Add("/{+v}", "https://acme.dev{/v}", byte(0))
	f.Fuzz(func(t *testing.T, in, out string, kind byte) {
		r := Route{ID: "r", IncomingPath: in, OutgoingURL: &out, Kind: [...]RouteKind{TemplateRoute, RegexpRoute, CatchAllRoute}[kind%3]}
		c := &checker{tx: &transaction{View: NewStore().View()}}
		r.check(c, 0, &Package{Type: File})
		if len(c.tx.errors) > 0 {
			return
		}
		tmpl, err := parseTemplate(out)
		require.NoError(t, err)
		if head := tmpl.head(); len(head) < len("http://a") {
			t.Fatalf("%q was accepted", out)
		}
	})
}

func FuzzNormalizePythonProject(f *testing.F) {
	for _, s := range []string{"Rocket_Skates", "a.-_b", "-", "É"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		n := NormalizePythonProject(s)
		if isPythonProject(s) {
			require.True(t, isPythonProject(n), "%q, the normal form of %q, is a project name", n, s)
			require.Equal(t, n, NormalizePythonProject(n), "the normal form of %q must be stable", s)
		}
	})
}

// FuzzCleaned checks that the catalog accepts all cleaned texts. An unusual user agent or DNS
// record must not make a sign-in or a domain check fail.
func FuzzCleaned(f *testing.F) {
	for _, s := range []string{"Mozilla/5.0", "a\u202eb\ufffd\x00\xff", "\u200d\u00ad\ufeff", "\U000e0001"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if len(s) > MaxDescriptionBytes {
			return
		}
		tx := &transaction{}
		if c := (&checker{tx: tx}); !c.text("text", Cleaned(s), MaxDescriptionBytes) {
			t.Errorf("%q was refused: %v", Cleaned(s), tx.errors)
		}
	})
}
