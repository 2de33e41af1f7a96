package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFollowShowsFailuresAndCounts(t *testing.T) {
	const quietTests = `package sample

import (
	"testing"
)

func TestPasses(t *testing.T) { t.Log("chatter") }
func TestSkips(t *testing.T)  { t.Log("chatter"); t.Skip("needs root") }
`
	tests := []struct {
		name   string
		source string
		want   []string
	}{
		{
			name: "all pass",
			want: []string{"ok  \tsample", "1  need root", "Tests: 1 passed, 1 skipped, 0 failed."},
		},
		{
			name:   "a test fails",
			source: `func TestFails(t *testing.T) { t.Error("got 3, want 4") }`,
			want:   []string{"got 3, want 4", "FAIL sample TestFails", "Tests: 1 passed, 1 skipped, 1 failed."},
		},
		{
			name:   "a goroutine panics",
			source: `func TestCrashes(t *testing.T) { go func() { panic("out of fuel") }(); select {} }`,
			want:   []string{"panic: out of fuel", "Failed packages: sample"},
		},
		{
			name:   "the package doesn't compile",
			source: `var _ = missing`,
			want:   []string{"undefined: missing", "Failed packages: sample"},
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var got strings.Builder
			require.NoError(t, follow(&got, eventsOf(t, quietTests+tt.source)))

			for _, want := range tt.want {
				if !strings.Contains(got.String(), want) {
					t.Errorf("the output lacks %q:\n%s", want, &got)
				}
			}
			if strings.Contains(got.String(), "chatter") {
				t.Errorf("the output has the log of a test that didn't fail:\n%s", &got)
			}
		})
	}
}

func TestFollowShowsATimeoutThatGoAttributesToAPassedTest(t *testing.T) {
	const events = `
		{"Action":"output","Package":"sample","Test":"TestPasses","Output":"--- PASS: TestPasses (0.00s)\n"}
		{"Action":"output","Package":"sample","Test":"TestPasses","Output":"panic: test timed out after 1h0m0s\n"}
		{"Action":"pass","Package":"sample","Test":"TestPasses"}
		{"Action":"fail","Package":"sample"}`

	var got strings.Builder
	require.NoError(t, follow(&got, strings.NewReader(events)))
	if !strings.Contains(got.String(), "test timed out") {
		t.Errorf("the output lacks the timeout:\n%s", &got)
	}
}
