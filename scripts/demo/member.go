package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// member is a node of the demo's cluster.
type member struct {
	*node
	name, region string
	at           addresses
	logFile      *os.File // receives the node's log; in the terminal, warnings about a killed node would bury the instructions
}

// newMember returns the node of a region. Its data directory is inside the demo's folder.
func newMember(o options, region string) *member {
	name := region + "1"
	o.dataDir = filepath.Join(o.dataDir, name)
	n := &node{options: &o, flags: []string{"--name", name, "--region", region}}
	return &member{node: n, name: name, region: region}
}

// join starts the node with the other members as its seeds, so that they also find each other on new ports.
func (m *member) join(members []*member) error {
	if err := m.copyKey(members[0]); err != nil {
		return fmt.Errorf("copy the cluster key to %s: %w", m.name, err)
	}

	var seeds []string
	for _, other := range members {
		if other != m {
			seeds = append(seeds, "--join", other.at.gossip)
		}
	}
	return m.start(m.at, seeds...)
}

// copyKey copies another member's cluster key to m, unless m already has a key.
func (m *member) copyKey(from *member) error {
	if !isNew(m.keyFile()) {
		return nil
	}

	key, err := os.ReadFile(from.keyFile())
	if err != nil {
		return err
	}
	if err := os.MkdirAll(m.dataDir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(m.keyFile(), key, 0o600)
}

func (m *member) keyFile() string { return filepath.Join(m.dataDir, "cluster.key") }

func (m *member) killCommand() string { return fmt.Sprintf("kill -9 %d", m.cmd.Process.Pid) }

// hasEnded reports whether the node was started, and its process has ended.
func (m *member) hasEnded() bool {
	select {
	case <-m.ended:
		return true
	default:
		return false
	}
}

// exitText describes how the node's process has ended. If the node has failed, the text includes the end of its log.
func (m *member) exitText() string {
	text := fmt.Sprintf("%s has stopped (%s).", m.name, m.cmd.ProcessState)
	if m.cmd.ProcessState.ExitCode() > 0 {
		text += m.logTail()
	}
	return text
}

// logTail returns the last lines of the node's log, to be appended to a message. It returns "" for an empty log.
func (m *member) logTail() string {
	const limit = 10

	log, _ := os.ReadFile(m.logFile.Name()) // the message is useful without the log
	if len(log) == 0 {
		return ""
	}
	lines := strings.Split(strings.TrimSpace(string(log)), "\n")
	return "\n" + m.logFile.Name() + " ends with:\n  " + strings.Join(lines[max(0, len(lines)-limit):], "\n  ")
}
