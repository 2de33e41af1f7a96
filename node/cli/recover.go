//go:build cgo && unix

package cli

import (
	"fmt"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/datadir"
)

func (c *recoverCommand) Run(env *environment) error {
	s, err := datadir.Recover(c.DataDir, c.Lost, c.Join)
	if s != nil {
		fmt.Fprintf(env.stderr, "the log ends at index %d, term %d; voters: %s\n", s.LastIndex, s.LastTerm, slicesx.Join(s.Voters, ", ", s.NodeName))
	}
	if err != nil {
		return err
	}
	if !datadir.HasAllEvents(c.DataDir) {
		fmt.Fprintln(env.stderr, "tallygate: this node doesn't have all events; keep the data directories of the lost nodes, because the analytics folder of one may be the last complete copy")
	}
	_, err = fmt.Fprintf(env.stdout, "this node is now a cluster of its own. No lost voter responded, but one could run at an address that this node doesn't know. Make sure that all are stopped, then start this node with: tallygate run --data-dir %s\n",
		c.DataDir)
	return err
}
