package fake

import (
	"context"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

// Safeguard is a fake safeguard.Service that can simulate faults. It connects to nothing.
type Safeguard[V safeguard.Value] struct {
	State   safeguard.Status
	Failure error // returned by Test
	Tested  []V
}

// Check implements safeguard.Service.
func (*Safeguard[V]) Check(value V) (V, error) { return value, nil }

// Test implements safeguard.Service.
func (s *Safeguard[V]) Test(_ context.Context, value V, _ string) error {
	s.Tested = append(s.Tested, value)
	return s.Failure
}

// Status implements safeguard.Service.
func (s *Safeguard[V]) Status(context.Context) safeguard.Status { return s.State }

// Safeguarded stores an archive, a mail server and a heartbeat.
func Safeguarded(w *World) {
	w.Store.Must(clusterNamed("original"))
	w.saveSafeguards(w.Store.View())
	w.Archive.State.LastSuccess = Now
	w.Mail.State.ReplacedOn = []string{"gw-fra-1"}
	w.Heartbeat.State.Problem = "the monitor responded with 404 Not Found"
}

// Restored stores the same settings as [Safeguarded], in the state that they have after a restore.
func Restored(w *World) {
	w.Store.Must(clusterNamed("restored"))
	w.saveSafeguards(people())
}

// Unguarded gives the catalog a format that can store safeguards.
func Unguarded(w *World) { w.Store.Must(clusterNamed("original")) }

func clusterNamed(id string) catalog.Op {
	return catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: id, Authorities: [][]byte{{1}}, Format: catalog.Format}}
}

func (w *World) saveSafeguards(savedIn *catalog.View) {
	for _, value := range []safeguard.Value{
		safeguard.Archive{URL: "https://s3.example.org/acme/gate", AccessKey: "hush-id", SecretKey: "hush-key", Passphrase: "hush, a long phrase"},
		safeguard.Mail{Server: "smtps://mail.example.org", User: "gate", Password: "hush", Sender: "gate@example.org"},
		safeguard.Heartbeat{URL: "https://monitor.example.org/hush"},
	} {
		op, err := safeguard.Save(savedIn, sealer{}, value)
		if err != nil {
			panic(err)
		}
		w.Store.Must(op)
	}
}

func (w *World) safeguards() *safeguard.Manager {
	return &safeguard.Manager{
		View: w.Store.View, Sealer: sealer{}, Now: Clock, DataDir: "/var/lib/tallygate",
		Archive: &w.Archive, Mail: &w.Mail, Heartbeat: &w.Heartbeat,
	}
}
