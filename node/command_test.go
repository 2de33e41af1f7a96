package node_test

import (
	"github.com/tallygate/tallygate/node"
	"github.com/tallygate/tallygate/node/cli"
)

// Package cli imports package node, so only an external test can hand it to the others.
func init() { node.RunCommand = cli.Main }
