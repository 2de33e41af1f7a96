package container

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestParseChallenges(t *testing.T) {
	params := func(pairs ...string) map[string]string {
		m := make(map[string]string)
		for i := 0; i < len(pairs); i += 2 {
			m[pairs[i]] = pairs[i+1]
		}
		return m
	}
	for _, tt := range []struct {
		name  string
		lines []string
		want  []challenge
	}{
		{
			"Bearer",
			[]string{`Bearer realm="https://auth.example/token",service="registry.example",scope="repository:acme/app:pull"`},
			[]challenge{{"bearer", params("realm", "https://auth.example/token", "service", "registry.example", "scope", "repository:acme/app:pull")}},
		},
		{
			"commas in quotes",
			[]string{`Bearer realm="https://a/?x=1,2",scope="repository:a:pull,push"`},
			[]challenge{{"bearer", params("realm", "https://a/?x=1,2", "scope", "repository:a:pull,push")}},
		},
		{
			"spaces and case",
			[]string{`BEARER  Realm = "r" ,  SERVICE=s`},
			[]challenge{{"bearer", params("realm", "r", "service", "s")}},
		},
		{"escaped quote", []string{`Basic realm="a \"b\" \\c"`}, []challenge{{"basic", params("realm", `a "b" \c`)}}},
		{
			"two in one header",
			[]string{`Basic realm="a", Bearer realm="b",service="s"`},
			[]challenge{{"basic", params("realm", "a")}, {"bearer", params("realm", "b", "service", "s")}},
		},
		{
			"two headers",
			[]string{`Basic realm="a"`, `Bearer realm="b"`},
			[]challenge{{"basic", params("realm", "a")}, {"bearer", params("realm", "b")}},
		},
		{
			"without parameters",
			[]string{`Negotiate, Basic realm="a"`},
			[]challenge{{"negotiate", nil}, {"basic", params("realm", "a")}},
		},
		{"empty elements", []string{`, ,Bearer realm="a",,service="s", `}, []challenge{{"bearer", params("realm", "a", "service", "s")}}},
		{"the first of repeated parameters counts", []string{`Bearer realm="a",realm="b"`}, []challenge{{"bearer", params("realm", "a")}}},
		{"unclosed quote", []string{`Bearer service="s",realm="a`}, []challenge{{"bearer", params("service", "s")}}},
		{"empty", []string{""}, nil},
		{"malformed", []string{"\x00\x01=\"\""}, nil},
		{"parameter without a scheme", []string{`realm="a"`}, []challenge{{"realm", nil}}},
		{"too long", []string{strings.Repeat("a", maxChallengeBytes+1)}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := parseChallenges(tt.lines); !reflect.DeepEqual(got, tt.want) {
				t.Errorf("parsed challenges: got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func TestRequirementOf(t *testing.T) {
	for _, tt := range []struct {
		name  string
		lines []string
		want  authRequirement
	}{
		{"Bearer", []string{`Bearer realm="r",service="s"`}, authRequirement{access: accessToken, realm: "r", service: "s"}},
		{"Bearer without a service", []string{`Bearer realm="r"`}, authRequirement{access: accessToken, realm: "r"}},
		{"Basic and Bearer", []string{`Basic realm="b"`, `Bearer realm="r"`}, authRequirement{access: accessToken, realm: "r"}},
		{"insufficient scope", []string{`Bearer realm="r",error="insufficient_scope"`}, authRequirement{access: accessToken, realm: "r", insufficient: true}},
		{"Basic", []string{`Basic realm="b"`}, authRequirement{access: accessLogin, basic: true}},
		{"Basic and another", []string{`Basic realm="b"`, `Negotiate`}, authRequirement{access: accessLogin, basic: true}},
		{"Bearer without a realm", []string{`Bearer service="s"`}, authRequirement{access: accessLogin}},
		{"no challenge", nil, authRequirement{access: accessLogin}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := requirementOf(tt.lines); got != tt.want {
				t.Errorf("authentication that the challenges require: got %+v, want %+v", got, tt.want)
			}
		})
	}
}

func FuzzParseChallenges(f *testing.F) {
	for _, seed := range []string{
		`Bearer realm="https://a/token",service="s",scope="repository:a:pull"`, `Basic realm="a", Bearer realm=b`,
		`Negotiate abc==, Basic realm="\""`, `Bearer realm="`, `a=b`, `,,,`, `Digest a=b, c="d", e`,
	} {
		f.Add(seed, seed)
	}
	f.Fuzz(func(t *testing.T, a, b string) {
		list := parseChallenges([]string{a, b})
		if len(list) > maxChallenges {
			t.Errorf("got %d challenges, want at most %d", len(list), maxChallenges)
		}
		for _, c := range list {
			assert.NotEmpty(t, c.scheme, "scheme of %+v", c)
			assert.Equal(t, strings.ToLower(c.scheme), c.scheme, "the scheme must be in lower case")
			assert.LessOrEqual(t, len(c.params), maxParams, "number of parameters in %+v", c)
		}
	})
}
