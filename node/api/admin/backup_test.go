package admin

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/node/api/wire"
)

// fakeBackups writes the request, and fails if it has no passphrase.
type fakeBackups struct {
	noStore bool
	saved   []bool
}

func (b *fakeBackups) Saved(_ context.Context, withStatistics bool, _ string) string {
	b.saved = append(b.saved, withStatistics)
	return ""
}

func (b *fakeBackups) OpenStatistics(context.Context, *status.EarlierBackup) (*peers.Copy, error) {
	if b.noStore {
		return nil, peers.ErrNoStore
	}
	return &peers.Copy{Node: "oslo", ReadCloser: io.NopCloser(strings.NewReader(""))}, nil
}

func (*fakeBackups) Write(_ context.Context, w io.Writer, r wire.BackupRequest, statistics *peers.Copy) error {
	fmt.Fprintf(w, "passphrase %s, salt %t, statistics %t", r.Passphrase, !r.NoSalt, statistics != nil)
	if r.NoPassphrase {
		return errors.New("disk failed")
	}
	return nil
}

func TestBackups(t *testing.T) {
	const path, complete = "/v1/cluster/backup", `{"passphrase":"long enough","statistics":true,"no_salt":true}`
	f := newFixture(t)
	f.expect("POST", path, `{}`, 422, "passphrase")
	f.expect("POST", path, `{"passphrase":"hush"}`, 422, "too short")
	f.expect("POST", path, `{"passphrase":"long enough"}`, 200, "passphrase long enough, salt true, statistics false")
	f.expect("POST", path, `{"passphrase_base64":"bG9uZyBlbm91Z2j8"}`, 200, "passphrase long enough\xFC,")
	f.expect("POST", path, complete, 200, "salt false, statistics true")

	info, _ := base64.StdEncoding.DecodeString(f.do(f.api.Local(), "POST", path, complete).Header().Get(wire.BackupStatistics))
	assert.Contains(t, string(info), `"node":"oslo"`, "description of the statistics")

	trailer := f.do(f.api.Local(), "POST", path, `{"no_passphrase":true}`).Result().Trailer.Get(wire.BackupFailed)
	if trailer != base64.StdEncoding.EncodeToString([]byte("disk failed")) {
		t.Errorf("an incomplete backup has the trailer %q", trailer)
	}

	f.api.opts.Backups = &fakeBackups{noStore: true}
	answer := f.do(f.api.Local(), "POST", path, complete)
	warning := answer.Header().Get("Warning")
	assert.Equal(t, 200, answer.Code, "without an analytics node: status")
	assert.Contains(t, warning, "no analytics node answers", "without an analytics node: warning")
}

// The client's disk may be full.
func TestBackupCountsWhenItIsConfirmed(t *testing.T) {
	f := newFixture(t)
	backups := f.api.opts.Backups.(*fakeBackups)
	f.expect("POST", "/v1/cluster/backup", `{"passphrase":"long enough"}`, 200)
	f.expect("POST", "/v1/cluster/backup", `{"passphrase":"long enough","statistics":true,"confirm":true}`, 200)
	f.expect("POST", "/v1/cluster/backup", `{"no_passphrase":true,"statistics":true}`, 200)
	assert.Equal(t, []bool{false}, backups.saved, "before the confirmation: whether each recorded backup has statistics")

	f.expect("POST", "/v1/cluster/backup/saved", `{"statistics":true}`, 200)
	assert.Equal(t, []bool{false, true}, backups.saved, "after the confirmation: whether each recorded backup has statistics")
}

func TestTheLogNamesWhoTookEvenAPartOfABackup(t *testing.T) {
	var log strings.Builder
	f := newFixture(t)
	f.api.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))

	f.do(f.api.Local(), "POST", "/v1/cluster/backup", `{"no_passphrase":true}`)

	assert.Contains(t, log.String(), `msg="sending a backup" user="local socket"`, "log")
}
