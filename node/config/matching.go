package config

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"time"
)

// MatchTag is the tag that marks a field of [Config] as a setting that must match. Help, the reference, the script
// for a new node and the comparison between nodes all follow from it.
const MatchTag = "match"

// Scope names the nodes on which a setting must match.
type Scope string

// The values of [MatchTag].
const (
	AllNodes    Scope = "all"
	Voters      Scope = "voters" // nodes that can become the leader: all except those with --voter=never
	NameServers Scope = "dns"
	HTTPSNodes  Scope = "https"
)

// Help returns the sentence for the help of a setting, or "" for a setting that may differ.
func (s Scope) Help() string {
	return map[Scope]string{
		AllNodes:    "Must match on all nodes.",
		Voters:      "Must match on all nodes that can become the leader.",
		NameServers: "Must match on all nodes that answer DNS.",
		HTTPSNodes:  "Must match on all nodes that serve HTTPS.",
	}[s]
}

// includes reports whether a node is in the scope.
func (s Scope) includes(node *Settings) bool {
	switch s {
	case Voters:
		return !node.Cluster.NeverVote
	case NameServers:
		return node.DNS.Listen != ""
	case HTTPSNodes:
		return node.GatewayTLS != nil || slices.Contains(node.LaterPorts, 443)
	default:
		return true
	}
}

// Matching is a setting that must match on other nodes.
type Matching struct {
	Name  string // of the flag, and of the key in a configuration file
	Scope Scope

	// Value is a string, bool, int or []string. Encoded as YAML, it is valid in a configuration file.
	// It may be secret, because --nats-url can contain a password.
	Value any

	Set  bool // the value isn't the default
	File bool // the value is empty, or the absolute path of a file of which each node needs a copy
}

// Matching returns all marked settings, in the order of the fields.
func (c *Config) Matching() (list []Matching) {
	for field, value := range reflect.ValueOf(*c).Fields() {
		scope := Scope(field.Tag.Get(MatchTag))
		if scope == "" {
			continue
		}

		m := Matching{
			Name:  field.Tag.Get("name"),
			Scope: scope,
			Value: value.Interface(),
			Set:   !isDefault(value, field.Tag.Get("default")),
			File:  field.Tag.Get("placeholder") == "FILE",
		}
		if duration, ok := m.Value.(time.Duration); ok {
			m.Value = duration.String()
		}
		if m.File && m.Set {
			m.Value = absolute(value.String())
		}
		list = append(list, m)
	}
	return list
}

// isDefault reports whether a field's value equals the value in its "default" struct tag.
func isDefault(value reflect.Value, tag string) bool {
	if duration, ok := value.Interface().(time.Duration); ok {
		usual, _ := time.ParseDuration(tag) // zero without a tag
		return duration == usual
	}
	if tag == "" {
		return value.IsZero()
	}
	return fmt.Sprint(value) == tag
}

// absolute returns the absolute path of a file, or else of the program with that name in PATH.
func absolute(path string) string {
	if program, err := exec.LookPath(path); err == nil && open(path) != nil {
		path = program
	}
	if whole, err := filepath.Abs(path); err == nil {
		return whole
	}
	return path
}
