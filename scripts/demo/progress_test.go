package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClusterIsCompleteWhenAllVoteAndHaveAllEvents(t *testing.T) {
	const voter = `{"role": "voter", "state": "alive", "events": "complete"}`
	const leader = `{"name": "eu1", "role": "leader", "state": "alive", "events": "complete"}`

	for name, c := range map[string]struct {
		others string
		want   bool
	}{
		"all are ready":      {leader + "," + voter, true},
		"one is missing":     {leader, false},
		"there is no leader": {voter + "," + voter, false},
		"one doesn't vote":   {leader + `, {"role": "replica", "state": "alive", "events": "complete"}`, false},
		"one lacks events":   {leader + `, {"role": "voter", "state": "alive", "events": "incomplete"}`, false},
		"one is stopped":     {leader + `, {"role": "voter", "state": "stopped", "events": "complete"}`, false},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := readProgress("[" + voter + "," + c.others + "]")
			require.NoError(t, err)
			if p.done() != c.want {
				t.Errorf("%s: done is %t, want %t", p, p.done(), c.want)
			}
		})
	}
}
