package safeguard

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// ErrNotSet is returned for a setting that doesn't exist.
var ErrNotSet = errors.New("it isn't set up")

// TestError means that a value doesn't work.
type TestError struct{ Err error }

func (e *TestError) Error() string { return "the test failed: " + e.Err.Error() }
func (e *TestError) Unwrap() error { return e.Err }

// Manager checks, tests and stores changes of the settings. Its callers check permissions.
type Manager struct {
	View   func() *catalog.View
	Sealer Sealer
	Now    func() time.Time

	NodeID  string // of this node
	DataDir string // of this node, as an absolute path

	Archive   Service[Archive]
	Mail      Service[Mail]
	Heartbeat Service[Heartbeat]
}

// Propose changes the catalog in an operator's name.
type Propose func(ops ...catalog.Op) error

// Set stores a value that an operator entered, once it has passed its test. Mail without a recipient is stored untested. Errors
// include *[FieldError], *[TestError] and [ErrNotSet].
func (m *Manager) Set(ctx context.Context, propose Propose, typed Value, recipient string) (warnings []Warning, err error) {
	view := m.View()
	c, err := m.check(view, typed)
	if err != nil {
		return nil, err
	}

	if canTest(typed, recipient) {
		if err := m.test(ctx, propose, c, recipient); err != nil {
			return nil, err
		}
	}

	// Warn even if the passphrase is unchanged. Otherwise, the response would confirm a guessed passphrase.
	archive, _ := typed.(Archive)
	if archive.Passphrase != "" && KindArchive.Secret(view) != nil {
		warnings = append(warnings, EarlierCatalogs)
	}
	if view.Setup().Paused {
		warnings = append(warnings, StillPaused)
	}

	ops, err := m.saveAll(view, c.value)
	if err != nil {
		return nil, err
	}
	return warnings, propose(ops...)
}

// Test tries out a value that an operator entered, without storing it. An empty value stands for the stored value. Test returns
// the same errors as [Manager.Set].
func (m *Manager) Test(ctx context.Context, propose Propose, typed Value, recipient string) error {
	c, err := m.check(m.View(), typed)
	if err != nil {
		return err
	}
	if !canTest(typed, recipient) {
		return &FieldError{Field: "recipient", Message: "is missing; add --to ADDRESS, or ?to=ADDRESS in the API"}
	}
	return m.test(ctx, propose, c, recipient)
}

func canTest(value Value, recipient string) bool { return value.Kind() != KindMail || recipient != "" }

// Remove deletes a setting, or returns [ErrNotSet].
func (m *Manager) Remove(propose Propose, kind Kind) error {
	secret := kind.Secret(m.View())
	if secret == nil {
		return ErrNotSet
	}
	return propose(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindSecret, ID: secret.ID}})
}

// Resume ends the pause after a restore, for all settings or none, and returns their kinds. This node becomes the writer of a paused archive,
// which must pass its test. A *[FieldError] or *[TestError] is about the archive.
func (m *Manager) Resume(ctx context.Context, propose Propose) (resumed []Kind, err error) {
	view := m.View()
	values := pausedValues(view, m.Sealer)
	for i, value := range values {
		if value.Kind() != KindArchive {
			continue
		}

		c, err := m.check(view, Archive{})
		if err != nil {
			return nil, err
		}
		if err := m.test(ctx, propose, c, ""); err != nil {
			return nil, err
		}
		values[i] = c.value
	}

	ops, err := m.saveAll(view, values...)
	if setup := m.View().Setup(); setup.Paused { // the test has changed it
		setup.Paused = false
		ops = append(ops, setup.Op())
	}
	if err != nil || len(ops) == 0 {
		return []Kind{}, err
	}
	return append([]Kind{}, kindsOf(values)...), propose(ops...)
}

// checked is a value in the form that is stored.
type checked struct {
	value Value
	test  func(ctx context.Context, recipient string) error
}

// check completes an entered value from the stored value, and asks the setting's service to check it.
func (m *Manager) check(view *catalog.View, typed Value) (checked, error) {
	switch typed := typed.(type) {
	case Archive:
		return checkWith(m.Archive, view, m.Sealer, typed)
	case Mail:
		return checkWith(m.Mail, view, m.Sealer, typed)
	case Heartbeat:
		return checkWith(m.Heartbeat, view, m.Sealer, typed)
	}
	return checked{}, fmt.Errorf("%T is not a setting", typed)
}

func checkWith[V completable[V]](service Service[V], view *catalog.View, sealer Sealer, value V) (checked, error) {
	var empty V
	stored, err := Load[V](view, sealer)
	switch {
	case stored != nil:
		value, err = value.completed(*stored)
	case value != empty:
		err = nil // a setting that can't be decrypted can still be replaced
	case err == nil:
		err = ErrNotSet
	}
	if err != nil {
		return checked{}, err
	}

	value, err = service.Check(value)
	test := func(ctx context.Context, recipient string) error { return service.Test(ctx, value, recipient) }
	return checked{value, test}, err
}

// test tries out a checked value. It records the attempt in the audit log first, because even a failed test has used the secrets.
func (m *Manager) test(ctx context.Context, propose Propose, c checked, recipient string) error {
	setup := m.View().Setup()
	tested := map[string]time.Time{}
	maps.Copy(tested, setup.Tested)
	tested[string(c.value.Kind())] = m.Now().UTC()
	setup.Tested = tested
	if err := propose(setup.Op()); err != nil {
		return err
	}

	if err := c.test(ctx, recipient); err != nil {
		return &TestError{err}
	}
	return nil
}

// saveAll returns the operations that save values. They fail if any of these settings has changed since the view was taken.
func (m *Manager) saveAll(view *catalog.View, values ...Value) (ops []catalog.Op, _ error) {
	for _, value := range values {
		op, err := Save(view, m.Sealer, value)
		if err != nil {
			return nil, err
		}
		ops = append(ops, op)
	}
	return ops, nil
}
