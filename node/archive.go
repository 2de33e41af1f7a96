package node

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tallygate/tallygate/analytics"
	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/datadir"
	"github.com/tallygate/tallygate/routing/origin"
)

// chooseArchive returns the archive that this node's flags configure. Without --archive-url, it returns an archive that follows
// the setting in the catalog.
func (n *storageLayer) chooseArchive() analytics.Archive {
	if n.settings.ArchiveURL != "" {
		return n.archiveOptions()
	}

	return analytics.Archive{
		Setting:   n.ownArchive,
		Transport: bucketTransport{small: n.newBucketPool(time.Minute), large: n.newBucketPool(time.Hour)},
		Catalog:   archivedCatalog{n.process},
		OnRound: func(shortfall status.Shortfall) {
			n.noteCopy(datadir.Copied{Catalog: true, Statistics: shortfall.Lacks == ""})
		},
	}
}

// storedArchive returns the archive setting from the catalog, or nil if no archive is set there.
func (n *process) storedArchive() (*safeguard.Setting[safeguard.Archive], error) {
	c := n.joined.get()
	if c == nil || !c.Known() {
		return nil, errNotJoined
	}
	return safeguard.Load[safeguard.Archive](c.View(), c.Sealer())
}

// ownArchive implements [analytics.Archive.Setting].
func (n *storageLayer) ownArchive() (analytics.ArchiveSetting, error) {
	stored, err := n.storedArchive()
	if err != nil || !stored.InUse() || stored.Value.Node != n.id {
		return analytics.ArchiveSetting{}, err
	}
	return archiveSettingOf(stored.Value), nil
}

func archiveSettingOf(value safeguard.Archive) analytics.ArchiveSetting {
	return analytics.ArchiveSetting{Bucket: bucketOf(value), Passphrase: value.Passphrase}
}

func bucketOf(value safeguard.Archive) archive.Bucket {
	return archive.Bucket{URL: value.URL, AccessKey: value.AccessKey, SecretKey: value.SecretKey}
}

// isArchived reports whether this node's events go to an archive. It also returns true if the archive setting can't be read.
func (n *process) isArchived() bool {
	stored, err := n.storedArchive()
	return n.settings.ArchiveURL != "" || stored.InUse() || err != nil
}

// newBucketPool returns a transport for the archive's bucket. Like the transport for webhooks, it refuses private addresses
// unless the operator has allowed them.
func (n *process) newBucketPool(timeout time.Duration) http.RoundTripper {
	pool := origin.New(origin.Options{
		AllowPrivate:  n.settings.AllowPrivate,
		RootCAs:       n.settings.OriginCAs,
		HeaderTimeout: timeout,
		Registerer:    prometheus.NewRegistry(),
	})
	n.stack.Push("connections to the archive", func(context.Context) error {
		pool.CloseIdle()
		return nil
	})
	return pool.Transport()
}

// bucketTransport uses a separate connection pool with a longer timeout for large uploads. A pool's timeout includes the upload.
// If all requests had the long timeout, a service that never responds would go unreported for hours.
type bucketTransport struct{ small, large http.RoundTripper }

var errPrivateBucket = errors.New("the bucket has a private IP address; to use it, start the node with --archive-url or --allow-private-origins")

func (t bucketTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	pool := t.small
	if r.ContentLength > 1<<20 {
		pool = t.large
	}

	response, err := pool.RoundTrip(r)
	if errors.Is(err, origin.ErrPrivateAddress) {
		return nil, errPrivateBucket
	}
	return response, err
}
