package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

const telemetryCatalog = `
organizations: [{name: acme}]
packages:
  - {id: telemetry, owner: acme, name: heartbeat, type: event, incoming_path: /beat, installation_id: instance,
     variables: [status, runner, database, mode, language, nodes, task_count, seconds, uptime, run]}
`

// telemetry measures the page of an event package with five million events in 28 days, and the panels that a browser loads after it.
func (b *bench) telemetry() error {
	node, err := startNode(b.binary, 2)
	if err != nil {
		return err
	}
	defer node.stop()
	if err := node.apply(telemetryCatalog); err != nil {
		return err
	}
	node.halt()

	// The page's period ends with yesterday, so there is one more day.
	fill := exec.Command("go", "run", "./scripts/synthetic", "-data-dir", node.dir, "-telemetry", "-events", "5180000", "-days", "29")
	fill.Stderr = os.Stderr
	if err := fill.Run(); err != nil {
		return err
	}
	m := &meter{process: node}
	if err := node.start(2); err != nil {
		return err
	}
	if err := errors.Join(m.awaitIdle(), m.signIn()); err != nil {
		return err
	}

	const failures = "&variable:status=failed&share=variable:status"
	for _, page := range []struct{ name, path string }{
		{"the page", "/packages/acme/event/heartbeat"},
		{"active installations", "/panel/installations?in=telemetry"},
		{"a word with 2 values", "/panel/values/variable:status?in=telemetry"},
		{"a word with a million values", "/panel/values/variable:run?in=telemetry"},
		{"a number with 50 values", "/panel/values/variable:nodes?in=telemetry"},
		{"a number with a million values", "/panel/values/variable:uptime?in=telemetry"},
		{"the same per installation", "/panel/values/variable:uptime?in=telemetry&per=installation"},
		{"failure rates by version", "/panel/top/version?in=telemetry" + failures},
	} {
		var seconds []float64
		for range b.rounds {
			start := time.Now()
			if _, err := countLines(m.browser, "http://"+m.Admin+page.path, ""); err != nil {
				return fmt.Errorf("%s: %w", page.name, err)
			}
			seconds = append(seconds, time.Since(start).Seconds())
		}
		fmt.Printf("  %s: %.2f s\n", page.name, median(seconds))
	}
	return nil
}
