// Command tallygate runs a node of the download gateway and sends commands to nodes.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	_ "time/tzdata" // reports need time zones, also on machines without zoneinfo

	"github.com/tallygate/tallygate/cluster/lib/memory"
	"github.com/tallygate/tallygate/node/cli"
)

func main() {
	memory.PaceCollector()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// A second signal terminates the process immediately, even while it shuts down.
	context.AfterFunc(ctx, stop)
	os.Exit(cli.Main(ctx, os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}
