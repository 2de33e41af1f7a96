package versioning

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTagsAreSplit(t *testing.T) {
	for tag, want := range map[string]string{
		"v1.2.3": " 1.2.3", "cli@1.2.0": "cli@ 1.2.0", "@acme/s3-cli@1.2.0-rc.1": "@acme/s3-cli@ 1.2.0-rc.1", "k3s-v1.2": "k3s- 1.2", "tools/v0.3": "tools/ 0.3",
		"go1.26": "go 1.26", "r26": "r 26", "2026-12-01": " 2026-12-01", "nightly": " ",
	} {
		if product, version := SplitTag(tag); product+" "+version != want {
			t.Errorf("%s: got %q and %q, want %q", tag, product, version, want)
		}
	}
}

func TestVersionsAreOrdered(t *testing.T) {
	order := strings.Fields("0.9 1.0.0-alpha 1.0.0-alpha.2 1.0.0-beta.2 1.0.0-beta.11 1.0rc1 v1.0 1.0-2 1.0.1 1.9 1.10")
	for i, a := range order {
		for _, b := range order[i+1:] {
			assert.Negative(t, Compare(a, b), "%s must come before %s", a, b)
			assert.Positive(t, Compare(b, a), "%s must come after %s", b, a)
		}
	}
	assert.Zero(t, Compare("v1.2", "1.2.0+7"), "v1.2 must equal 1.2.0+7")
}

func TestPreReleasesAreToldFromCommits(t *testing.T) {
	for version := range strings.FieldsSeq("2.0b3 2b3 v1.0a1 1.0.0-b2 2.0.0-M1 2.0.0.CR2 21-ea 1.0a1.dev2 1.0.0-test.1 1.2+dev") {
		if !IsPreRelease(version) {
			t.Errorf("%s is taken for a release", version)
		}
	}
	for version := range strings.FieldsSeq("1.2.0-5-g3a41f9c 1.3.0+3a41f9c 1.3.0-3a41f9c 1.3.0+b1 1.3.0-3f2a41 1.1.1a 1.2-latest") {
		if IsPreRelease(version) {
			t.Errorf("%s is taken for a pre-release", version)
		}
	}
}

func TestCompareNumbers(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		want int
	}{
		{"1.9", "1.10", -1},
		{"3.14.0", "v3.13.3", 1},
		{"1.2", "1.2.0", 0},
		{"1.2.0-rc.1", "1.2.0", 0},
		{"1.1.1w", "1.1.1", 0},
		{"2", "1.9.9", 1},
		{"1.2.1", "1.2", 1},
		{"20240102", "20240101", 1},
		{"", "1", -1},
		{"beta", "1.0", -1},
		{"1.02", "1.2", 0},
	} {
		assert.Equal(t, tt.want, CompareNumbers(tt.a, tt.b), "CompareNumbers(%q, %q)", tt.a, tt.b)
		assert.Equal(t, -tt.want, CompareNumbers(tt.b, tt.a), "CompareNumbers(%q, %q)", tt.b, tt.a)
	}
}
