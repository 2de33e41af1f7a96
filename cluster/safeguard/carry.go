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

// Continued returns a restored catalog whose settings are in use or paused as in the catalog that it replaces. ok is false if the
// two have different settings. The sealer only needs to open the restored catalog's data keys.
func Continued(restored, replaced *catalog.View, sealer Sealer, cluster string) (_ *catalog.View, ok bool, err error) {
	c := continuation{restored: restored, replaced: replaced, sealer: sealer}
	if !takeOver[Archive](&c) || !takeOver[Mail](&c) || !takeOver[Heartbeat](&c) {
		return nil, false, nil
	}

	restored, err = Carry(restored, sealer, cluster, c.inUse)
	return restored, err == nil, err
}

// continuation collects the values that a restored catalog takes over.
type continuation struct {
	restored, replaced *catalog.View
	sealer             Sealer
	inUse              []Value
}

// takeOver adds a setting to c.inUse if the replaced catalog used it. ok is false unless both catalogs have the same value for it, or
// none. It doesn't matter which node writes the archive.
func takeOver[V Value](c *continuation) (ok bool) {
	var none V
	kind := none.Kind()
	secret, replacedSecret := kind.Secret(c.restored), kind.Secret(c.replaced)
	if secret == nil || replacedSecret == nil {
		return secret == replacedSecret
	}

	own, err := open[V](c.restored, c.sealer, secret)
	replaced, replacedErr := open[V](c.restored, c.sealer, replacedSecret)
	if err != nil || replacedErr != nil || withoutNode(own.Value) != withoutNode(replaced.Value) {
		return false
	}

	// A restored catalog has no cluster until its node starts.
	if id := clusterID(c.replaced); id == "" || id == replaced.Cluster {
		c.inUse = append(c.inUse, replaced.Value)
	}
	return true
}

func withoutNode(value Value) Value {
	if archive, ok := value.(Archive); ok {
		archive.Node = ""
		return archive
	}
	return value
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
