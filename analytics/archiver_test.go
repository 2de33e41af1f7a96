package analytics

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/archive/s3test"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestTheArchiveFollowsItsSetting(t *testing.T) {
	dir := t.TempDir()
	objects := s3test.New(filepath.Dir(dir))
	var hanging atomic.Int32
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/refusing/") {
			s3test.WriteError(w, http.StatusForbidden, "AccessDenied")
			return
		}
		if !strings.Contains(r.URL.Path, "/silent/") {
			objects.ServeHTTP(w, r)
			return
		}
		hanging.Add(1)
		<-r.Context().Done()
		hanging.Add(-1)
	}))
	t.Cleanup(service.Close)
	at := func(prefix string) *ArchiveSetting {
		address := service.URL + "/" + filepath.Base(dir) + "/" + prefix + "?region=r"
		return &ArchiveSetting{Bucket: archive.Bucket{URL: address, AccessKey: "key", SecretKey: "secret"}}
	}

	var stored atomic.Pointer[ArchiveSetting] // nil: unreadable
	read := func() (ArchiveSetting, error) {
		if setting := stored.Load(); setting != nil {
			return *setting, nil
		}
		return ArchiveSetting{}, errors.New("no key")
	}
	n := start(t, Options{Registerer: prometheus.NewRegistry(), Archive: Archive{Setting: read, Transport: service.Client().Transport}})
	change := func(setting *ArchiveSetting) {
		stored.Store(setting)
		n.archiver.catalogChanged()
	}
	isUnreadable := func() bool {
		_, err := n.ArchiveSettingErr()
		return err != nil
	}

	testwait.Until(t, "the setting is unreadable", isUnreadable)
	stored.Store(at("silent"))
	testwait.Until(t, "it is read again without a change of the catalog", func() bool { return hanging.Load() == 1 })

	first := n.archiver.current()
	change(at("good"))
	testwait.Until(t, "a change ends a round that hangs, and the next archive is written", func() bool {
		state := n.ArchiveStatus()
		return hanging.Load() == 0 && state != nil && !state.Updated.IsZero()
	})
	if first.Sync(t.Context()) == nil {
		t.Error("the first archive has run another round")
	}

	second := n.archiver.current()
	change(nil)
	testwait.Until(t, "the setting is unreadable again", isUnreadable)
	change(at("good"))
	testwait.Until(t, "the setting is readable", func() bool { return !isUnreadable() })
	if n.archiver.current() != second {
		t.Error("a setting that was unreadable for a moment has stopped the archive")
	}

	change(&ArchiveSetting{})
	testwait.Until(t, "the archive stops", func() bool { return n.ArchiveStatus() == nil && second.wanted.Err() != nil })
	if _, err := archive.OpenBackup(t.Context(), filepath.Join(dir, "good"), ""); err != nil {
		t.Errorf("after the setting was removed: %v", err)
	}

	refusing := at("refusing")
	savedFailure := func() string { return archive.SavedStatus(n.archiver.options.Dir, refusing.Bucket.Place()).Error }
	change(refusing)
	testwait.Until(t, "a failure is saved", func() bool { return savedFailure() != "" })
	change(&ArchiveSetting{})
	testwait.Until(t, "it is forgotten with the setting", func() bool { return savedFailure() == "" })

	require.NoError(t, n.store.HoldRows(true))
	if err := n.ProbeArchive(t.Context(), *at("good")); !errors.Is(err, errHoldsRows) {
		t.Errorf("error of probing the archive while the store holds its rows: got %v, want %v", err, errHoldsRows)
	}
}
