package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/nameserver"
	"github.com/tallygate/tallygate/node/status/uptime"
	"github.com/tallygate/tallygate/ui/badge/serve"
)

// This file defines a node's supervision tree, in startup order, and the duties of the leader. Unless its comment says
// otherwise, an actor is driven by a timer, and continues after a restart with the state that it had.

// startStorageActors starts the memory monitor and the actors for the spool, the recorder and the salts. On an analytics node, it
// also starts the readers of all nodes' streams, the writer and the store's maintenance.
func (n *storageLayer) startStorageActors() {
	n.supervise("memory", n.memory)
	n.supervise("analytics actors", n.analytics.Services()...)
}

// startClusterActors starts the builder of routing tables, the checks of origins, and the actors that keep this
// node a member and its catalog current.
//
// The publisher owns the routing table and follows the catalog's commits. If it failed during a build, it builds the table from
// scratch. The other two own the health of origins and a copy of the leader's checks of files, and ask again after a restart.
func (n *clusterLayer) startClusterActors() {
	n.supervise("routing actors", n.publisher, n.origins, fileChecks{n})
	n.supervise("cluster actors", n.cluster.Services()...)
}

// startManifestImport starts the actor that applies --manifest once the cluster has a leader, and again after a restart.
func (n *clusterLayer) startManifestImport() { n.supervise("manifest", manifestImport{n}) }

// startGatewayActors starts the background work of the parts that answer clients:
//
//   - The access actor records which tokens requests have used. A restart loses the uses that it was writing.
//   - The first image actor creates the packages of images that were pulled through a collection, and continues from
//     first-pulls.json. The second writes public manifests to disk, and drops them when its queue is full.
//   - The finder owns the searches for the releases of pulled digests. After a restart, it reads its lists of tags again.
//   - The last two compute the status page and the numbers of badges on request, and keep them over a restart.
func (n *gatewayLayer) startGatewayActors(regions *uptime.Service, badges *serve.Badges) {
	n.supervise("access actors", n.access)
	n.supervise("image actors", n.images, n.images.ManifestWriter())
	if finder := n.newTagFinder(); finder != nil {
		n.supervise("image tags", finder)
	}
	n.supervise("service status", regions)
	n.supervise("badge actors", badges)
}

// startImportRecords starts the actor that sends the states of ended imports to the stores, if the spool lacks them.
func (n *adminLayer) startImportRecords() { n.supervise("imports", n.imports) }

// startDiskWatch starts the actor that reports this node's full disk while no leader can. It owns the record of its messages.
func (n *adminLayer) startDiskWatch() {
	n.supervise("full disk", n.notify.WatchDisk(n.fullDiskFailure))
}

// startListeners starts the accept loop of each listener. After a restart, a loop binds again, and open connections continue.
func (n *listenerLayer) startListeners() {
	var listeners []suture.Service
	for _, s := range n.servers() {
		listeners = append(listeners, s)
	}
	for _, l := range n.later {
		listeners = append(listeners, l)
	}
	n.supervise("listeners", listeners...)
}

// startProbes starts the checks of all members' gateways.
func (n *gatewayLayer) startProbes() { n.supervise("gateway probes", n.prober) }

// startNameServer starts the DNS server.
func (n *gatewayLayer) startNameServer(names *nameserver.Server) { n.supervise("name server", names) }

// startListenerKeeper starts the actor that decides whether systemd holds the listeners.
func (n *gatewayLayer) startListenerKeeper() { n.supervise("listener keeper", listenerKeeper{n}) }

// dutyFunc runs a duty of the leader in a term of raft, until ctx ends.
type dutyFunc = func(ctx context.Context, term uint64) error

// leaderDuties returns the tasks that this node runs while it is the leader. Package cluster has duties of its own.
// These write the daily export, order certificates, check DNS records, send messages and the heartbeat, check that origins have the
// files, read forges and registries, and sign indexes.
func (n *storageLayer) leaderDuties() (duties []cluster.Duty) {
	// A node may become the leader before it has finished starting, so each duty first waits for the start to complete.
	add := func(name string, dutyOf func(*adminLayer) dutyFunc) {
		run := func(ctx context.Context, term uint64) error {
			started, err := n.serving.wait(ctx)
			if err != nil {
				return err
			}
			return dutyOf(started)(ctx, term)
		}
		duties = append(duties, cluster.Duty{Name: name, Run: run})
	}

	if n.export != nil {
		add("exports", func(a *adminLayer) dutyFunc { return a.runExport })
	}
	add("certificates", func(a *adminLayer) dutyFunc { return a.issuer.Run })
	add("domains", func(a *adminLayer) dutyFunc { return a.domains.Run })
	add("notifications", func(a *adminLayer) dutyFunc { return a.notify.Run })
	add("heartbeat", func(a *adminLayer) dutyFunc { return a.heartbeat.Run })
	add("files", func(a *adminLayer) dutyFunc { return a.checkFiles })
	add("releases", func(a *adminLayer) dutyFunc { return a.releases.reader.Run })
	add("apt repositories", func(a *adminLayer) dutyFunc { return a.signRepositories(catalog.Apt) })
	add("rpm repositories", func(a *adminLayer) dutyFunc { return a.signRepositories(catalog.RPM) })
	add("public counts", func(a *adminLayer) dutyFunc { return a.readPublicCounts })
	return duties
}

// supervise starts a tree of actors and adds a step that stops it. A supervisor stops its actors all at once,
// so those that must stop in order need trees of their own.
func (n *process) supervise(name string, services ...suture.Service) {
	tree := suture.New(name, suture.Spec{
		EventHook: superviseLog(n.logger),
		// Restart a repeatedly failing actor after only a second, because no downloads are served while a
		// listener's accept loop is down.
		FailureBackoff: time.Second,
		Timeout:        10 * time.Second,
	})
	for _, s := range services {
		tree.Add(s)
	}

	ctx, cancel := context.WithCancel(context.Background())
	done := tree.ServeBackground(ctx)

	n.stack.Push(name, func(stop context.Context) error {
		cancel()
		select {
		case err := <-done:
			if errors.Is(err, context.Canceled) {
				return nil
			}
			return err
		case <-stop.Done():
			return fmt.Errorf("actors still running: %w", context.Cause(stop))
		}
	})
}
