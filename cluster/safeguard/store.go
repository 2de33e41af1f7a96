package safeguard

import (
	"encoding/json"
	"fmt"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Sealer encrypts secrets of the catalog.
type Sealer interface {
	Seal(view *catalog.View, name string, plain []byte) ([]byte, error)
	Open(view *catalog.View, name string, sealed []byte) ([]byte, error)
}

// Setting is a stored value.
type Setting[V Value] struct {
	Value  V
	Paused bool // it must not be used

	isForeign bool // it was saved in another cluster
}

// InUse reports whether there is a setting, and it isn't paused. s may be nil.
func (s *Setting[V]) InUse() bool { return s != nil && !s.Paused }

// content is the decrypted content of a setting's secret.
type content[V Value] struct {
	Cluster string `json:"cluster"`
	Value   V      `json:"value"`
}

// Load returns a catalog's setting, or nil if it has none. It fails if the secret can't be decrypted.
func Load[V Value](view *catalog.View, sealer Sealer) (*Setting[V], error) {
	var none V
	secret := none.Kind().Secret(view)
	if secret == nil {
		return nil, nil
	}

	stored, err := open[V](view, sealer, secret)
	if err != nil {
		return nil, err
	}

	isForeign := stored.Cluster != clusterID(view)
	return &Setting[V]{Value: stored.Value, Paused: isForeign || view.Setup().Paused, isForeign: isForeign}, nil
}

// open decrypts the secret of a setting with a data key of the view.
func open[V Value](view *catalog.View, sealer Sealer, secret *catalog.Secret) (stored content[V], err error) {
	kind := stored.Value.Kind()
	plain, err := sealer.Open(view, secret.Name, secret.Sealed)
	if err != nil {
		return stored, fmt.Errorf("decrypt the %s setting: %w", kind, err)
	}
	if err := json.Unmarshal(plain, &stored); err != nil {
		return stored, fmt.Errorf("decode the %s setting: %w", kind, err)
	}
	return stored, nil
}

// Save returns the operation that stores a value for the catalog's cluster. The operation fails if the setting has changed
// since the view was taken.
func Save(view *catalog.View, sealer Sealer, value Value) (catalog.Op, error) {
	sealed, err := seal(view, sealer, clusterID(view), value)
	if err != nil {
		return catalog.Op{}, err
	}

	kind := value.Kind()
	secret := &catalog.Secret{ID: catalog.NewID(), Name: kind.secretName(), Sealed: sealed}
	var version uint64
	if before := kind.Secret(view); before != nil {
		secret.ID, version = before.ID, before.Version
	}
	return catalog.Op{Secret: secret, IfVersion: &version}, nil
}

// seal encrypts a value as the content of its secret. cluster is the ID of the cluster that may use the value.
func seal(view *catalog.View, sealer Sealer, cluster string, value Value) ([]byte, error) {
	kind := value.Kind()
	plain, err := json.Marshal(content[Value]{Cluster: cluster, Value: value})
	if err != nil {
		return nil, fmt.Errorf("encode the %s setting: %w", kind, err)
	}

	sealed, err := sealer.Seal(view, kind.secretName(), plain)
	if err != nil {
		return nil, fmt.Errorf("encrypt the %s setting: %w", kind, err)
	}
	return sealed, nil
}

func clusterID(view *catalog.View) string {
	if cluster := view.Cluster(); cluster != nil {
		return cluster.ClusterID
	}
	return ""
}
