package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestContendersAlternate(t *testing.T) {
	var order strings.Builder
	named := func(name string) contender {
		return contender{name, func() ([]lap, error) {
			order.WriteString(name)
			return []lap{{what: "job", cpu: time.Second}}, nil
		}}
	}

	b := &bench{rounds: 3}
	require.NoError(t, b.compare("Jobs", []contender{named("a"), named("b")}))
	if got, want := order.String(), "abbaab"; got != want {
		t.Errorf("got the order %s, want %s", got, want)
	}
}

func TestRatiosAreTakenWithinEachRound(t *testing.T) {
	ours, theirs := []float64{1, 30, 8, 6}, []float64{2, 10, 8, 3}

	got := pairedRatio(ours, theirs, func(v float64) float64 { return v })
	if want := "1.50 (0.50 to 3.00)"; got != want {
		t.Errorf("median and range of the rounds' ratios: got %s, want %s", got, want)
	}
}
