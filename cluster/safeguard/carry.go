package safeguard

import (
	"errors"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// InUse returns the values of a catalog's settings that are readable and not paused.
func InUse(view *catalog.View, sealer Sealer) (values []Value) {
	values = appendInUse[Archive](values, view, sealer)
	values = appendInUse[Mail](values, view, sealer)
	return appendInUse[Heartbeat](values, view, sealer)
}

func appendInUse[V Value](values []Value, view *catalog.View, sealer Sealer) []Value {
	stored, err := Load[V](view, sealer)
	if err != nil || !stored.InUse() {
		return values
	}
	return append(values, stored.Value)
}

// Resumed returns a restored catalog in which no setting is paused. The node with the ID writer writes the archive.
func Resumed(restored *catalog.View, sealer Sealer, cluster, writer string) (*catalog.View, error) {
	values := pausedValues(restored, sealer)
	for i, value := range values {
		if archive, ok := value.(Archive); ok {
			archive.Node = writer
			values[i] = archive
		}
	}
	return Carry(restored, sealer, cluster, values)
}

// Carry returns the restored catalog with its settings replaced by values. They are saved under the new cluster's ID, so that
// they aren't paused. Use it for a cluster that takes the original's place, and hasn't started yet.
func Carry(restored *catalog.View, sealer Sealer, cluster string, values []Value) (*catalog.View, error) {
	byName := map[string]Value{}
	for _, value := range values {
		byName[value.Kind().secretName()] = value
	}

	var errs []error
	carried := restored.Branch(nil, func(object any) any {
		secret, ok := object.(*catalog.Secret)
		if !ok || byName[secret.Name] == nil {
			return object
		}

		var err error
		secret = new(*secret)
		secret.Sealed, err = seal(restored, sealer, cluster, byName[secret.Name])
		errs = append(errs, err)
		return secret
	})
	return carried, errors.Join(errs...)
}
