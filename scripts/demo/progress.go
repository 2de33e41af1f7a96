package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// joinTimeout limits the time until all nodes vote and have all events. A busy machine needs a minute or two.
const joinTimeout = 10 * time.Minute

// progress counts the living members that one node lists in `tallygate members`.
type progress struct {
	joined, voters, complete int
	leader                   string // empty during an election
}

func (p progress) done() bool {
	return p.leader != "" && min(p.voters, p.complete) >= len(regions)
}

func (p progress) String() string {
	return fmt.Sprintf("%d of %d joined, %d voting, %d with all events", p.joined, len(regions), p.voters, p.complete)
}

// readProgress parses the output of `tallygate members --output json`.
func readProgress(output string) (p progress, err error) {
	var members []struct{ Name, Role, State, Events string }
	if err := json.Unmarshal([]byte(output), &members); err != nil {
		return p, fmt.Errorf("read the list of members: %w", err)
	}

	for _, m := range members {
		if m.State != "alive" && m.State != "draining" {
			continue
		}

		p.joined++
		if m.Role == "leader" {
			p.leader = m.Name
		}
		if m.Role == "leader" || m.Role == "voter" {
			p.voters++
		}
		if m.Events == "complete" {
			p.complete++
		}
	}
	return p, nil
}

// progress returns the view of the first node that doesn't see a complete cluster, or else the last node's view.
func (c *cluster) progress(ctx context.Context) (p progress, err error) {
	for _, m := range c.members {
		output, err := m.command(ctx, "members", "--output", "json")
		if err != nil {
			return progress{}, err
		}

		p, err = readProgress(output)
		if !p.done() {
			return p, err
		}
	}
	return p, nil
}

// waitComplete prints the progress until each node reports that all nodes vote and have all events. It returns the leader.
func (c *cluster) waitComplete(ctx context.Context) (*member, error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()

	printed := map[string]bool{} // the views of the nodes differ for a moment, which would repeat lines
	for {
		p, err := c.progress(ctx)
		if err == nil && !printed[p.String()] {
			fmt.Fprintf(c.stdout, "  %s\n", p)
			printed[p.String()] = true
		}

		for _, m := range c.members {
			if m.hasEnded() {
				return nil, errors.New(m.exitText())
			}
		}

		leader := slices.IndexFunc(c.members, func(m *member) bool { return m.name == p.leader })
		if p.done() && leader >= 0 {
			return c.members[leader], nil
		}

		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			return nil, fmt.Errorf("the cluster isn't complete after %.0f minutes: read the logs in %s, or delete it to begin again", joinTimeout.Minutes(), c.dataDir)
		}
	}
}
