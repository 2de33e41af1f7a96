package node

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// newExport returns the scheduled export, or nil without --export-to.
func (n *storageLayer) newExport(events *analytics.Analytics) (*archive.Export, error) {
	s := n.settings.Export
	if s.To == "" {
		return nil, nil
	}

	destination, err := archive.Open(s.To, s.Credentials)
	if err != nil {
		return nil, err
	}

	return archive.NewExport(archive.ExportOptions{
		Destination: destination,
		Format:      exports.Format(s.Format),
		Days:        s.Days,
		Delay:       s.Delay,

		Exports:   events.Exports(),
		Complete:  events.AwaitRecorded,
		Clock:     events.DayTime,
		Owners:    n.owners,
		Ownership: n.ownership,
		Cluster:   n.exportingCluster,
		Database:  events.DatabaseID(),
		OnResult:  func(err error) { n.exportErr.Store(&err) },

		Dir:        filepath.Join(n.settings.DataDir, "export"),
		Node:       n.settings.Name,
		Logger:     n.logger,
		Registerer: n.registry,
	})
}

// runExport is a duty of the leader.
func (n *storageLayer) runExport(ctx context.Context, _ uint64) error {
	defer n.exportErr.Store(nil) // the next leader reports its own export errors
	if err := n.awaitResumed(ctx); err != nil {
		return err
	}
	return n.export.Run(ctx)
}

func (n *process) exportingCluster() (id string, created time.Time) {
	if c := n.joined.get().View().Cluster(); c != nil {
		return c.ClusterID, c.CreatedAt
	}
	return "", time.Time{}
}

// owners returns the owner names whose events are exported: all organizations and users, and recent former owners,
// whose last events may not have been exported yet. Extra names do no harm: a name without events gets no file, and
// no event belongs to two names.
func (n *process) owners() (names []string) {
	view := n.joined.get().View()
	for o := range view.Organizations() {
		names = append(names, o.Name)
	}
	for u := range view.Users() {
		names = append(names, u.Name)
	}

	oldest := time.Now().Add(-n.settings.Export.Delay).AddDate(0, 0, -n.settings.Export.Days-1)
	for _, was := range view.FormerOwners() {
		if was.CreatedAt.Before(oldest) {
			continue
		}
		for _, name := range []string{was.Name, was.Name + catalog.DeletedSuffix} {
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// ownership maps the ID of each package and pixel to its owner's name, and the ID of each organization and user to its own name.
func (n *process) ownership() map[string]string {
	view := n.joined.get().View()

	owners := map[string]string{}
	for o := range view.Organizations() {
		owners[o.ID] = o.Name
	}
	for u := range view.Users() {
		owners[u.ID] = u.Name
	}
	for p := range view.Packages() {
		owners[p.ID] = p.Owner
	}
	for p := range view.Pixels() {
		owners[p.ID] = p.Owner
	}
	return owners
}
