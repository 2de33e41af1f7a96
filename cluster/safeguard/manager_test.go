package safeguard

import (
	"cmp"
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// service accepts every value, and runs a function as its test.
type service[V Value] struct{ test func() error }

func (service[V]) Check(value V) (V, error) {
	if archive, ok := any(&value).(*Archive); ok {
		archive.Node = cmp.Or(archive.Node, "this")
	}
	return value, nil
}

func (s service[V]) Test(context.Context, V, string) error { return s.test() }
func (service[V]) Status(context.Context) Status           { return Status{} }

var (
	bucket  = Archive{URL: "https://s3.test/b/one", Node: "writer", AccessKey: "id", SecretKey: "key", Passphrase: "phrase"}
	mailbox = Mail{Server: "smtps://mail.test", User: "kim", Password: "hush", Sender: "kim@mail.test"}
)

// newManager returns the manager of the cluster "here", with three settings that were saved in a cluster.
func newManager(t *testing.T, savedIn string, test func() error) (*Manager, Propose) {
	t.Helper()
	store := newCatalog(t, "here")
	m := &Manager{
		View: store.View, Sealer: unsealed{}, Now: time.Now,
		Archive: service[Archive]{test}, Mail: service[Mail]{test}, Heartbeat: service[Heartbeat]{test},
	}
	propose := func(ops ...catalog.Op) error {
		result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
		return result.Err()
	}

	ops, err := m.saveAll(newCatalog(t, savedIn).View(), bucket, mailbox, Heartbeat{URL: "https://monitor.test/x"})
	require.NoError(t, err)
	require.NoError(t, propose(ops...))
	return m, propose
}

func TestOmittedSecretsAreKeptOnlyForTheSameHost(t *testing.T) {
	m, _ := newManager(t, "here", nil)
	moved := bucket
	moved.URL = "https://s3.test/b/two"

	for name, c := range map[string]struct{ typed, want Value }{
		"nothing typed":       {Mail{}, mailbox},
		"another prefix":      {Archive{URL: moved.URL}, moved},
		"another service":     {Archive{URL: "https://other.test/b/one", AccessKey: "a", SecretKey: "b"}, nil},
		"without TLS":         {Archive{URL: "http://s3.test/b/one"}, nil},
		"the same server":     {Mail{Server: mailbox.Server, User: "kim", Sender: mailbox.Sender}, mailbox},
		"another port":        {Mail{Server: "smtps://mail.test:2465", User: "kim"}, nil},
		"another user":        {Mail{Server: mailbox.Server, User: "lou"}, nil},
		"the user is removed": {Mail{Server: mailbox.Server}, Mail{Server: mailbox.Server}},
	} {
		got, err := m.check(m.View(), c.typed)
		assert.Equal(t, c.want, got.value, "%s: checked setting", name)
		assert.Equal(t, c.want == nil, errors.As(err, new(*FieldError)), "%s: a field is rejected; the error is %v", name, err)
	}
}

func TestNothingIsResumedUntilTheArchiveWorksOnThisNode(t *testing.T) {
	failure := errors.New("access denied")
	m, propose := newManager(t, "lost", func() error { return failure })

	_, err := m.Resume(t.Context(), propose)
	require.ErrorIs(t, err, failure)
	require.Equal(t, Kinds, Paused(m.View(), m.Sealer), "paused settings while the archive fails")

	failure = nil
	resumed, err := m.Resume(t.Context(), propose)
	require.NoError(t, err)
	require.Equal(t, Kinds, resumed, "resumed settings")
	require.Empty(t, Paused(m.View(), m.Sealer), "paused settings once the archive works")

	got, err := Load[Archive](m.View(), m.Sealer)
	require.NoError(t, err)
	assert.Equal(t, "this", got.Value.Node, "writer of the archive")
}

func TestASettingThatIsRemovedDuringItsTestStaysRemoved(t *testing.T) {
	m, propose := newManager(t, "here", nil)
	m.Archive = service[Archive]{func() error { return m.Remove(propose, KindArchive) }}

	_, err := m.Set(t.Context(), propose, Archive{}, "")
	assert.Error(t, err, "saving the removed setting")
	assert.Nil(t, KindArchive.Secret(m.View()), "stored archive setting")
}

func TestOnlyTheDepartureOfTheWriterNeedsANextStep(t *testing.T) {
	for _, c := range []struct {
		name, savedIn, node string
		want                bool
	}{
		{name: "the writer leaves", savedIn: "here", node: "writer", want: true},
		{name: "another node leaves", savedIn: "here", node: "other", want: false},
		{name: "the writer of a paused archive leaves", savedIn: "lost", node: "writer", want: false},
	} {
		m, _ := newManager(t, c.savedIn, nil)
		got := m.AfterDeparture(c.node)
		assert.Equal(t, c.want, len(got) > 0, "%s: a next step is needed; got %q", c.name, got)
	}
}

func TestOnlyResumingEndsTheStateOfACopy(t *testing.T) {
	m, propose := newManager(t, "here", func() error { return nil })
	setup := m.View().Setup()
	setup.Paused = true
	require.NoError(t, propose(setup.Op()))

	warnings, err := m.Set(t.Context(), propose, mailbox, "")
	require.NoError(t, err)
	assert.Equal(t, []Warning{StillPaused}, warnings)
	assert.Empty(t, InUse(m.View(), m.Sealer))

	resumed, err := m.Resume(t.Context(), propose)
	require.NoError(t, err)
	assert.Equal(t, Kinds, resumed)
	assert.False(t, IsCopy(m.View(), m.Sealer))
	assert.Len(t, InUse(m.View(), m.Sealer), len(Kinds))
}
