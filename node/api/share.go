package api

import (
	"iter"
	"net/http"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Share is a link that shows the statistics of an owner, a package or a segment to anyone who has it.
type Share struct {
	ID            string `json:"id"`
	PackageID     string `json:"package_id,omitempty"`
	SegmentID     string `json:"segment_id,omitempty"`
	AllPackages   bool   `json:"all_packages,omitempty" doc:"The link shows all of the owner's packages"`
	Query         string `json:"query,omitempty" doc:"Filters that narrow the link"`
	Installations bool   `json:"installations,omitempty" doc:"The link also shows active installations"`
	PublicCounts  bool   `json:"public_counts,omitempty" doc:"The link also shows the downloads that other services have counted"`
	CreatedAt     Time   `json:"created_at"`

	Path string `json:"path,omitempty" doc:"Path of the link, relative to the admin URL. Returned only when the link is created"`
}

// SharePrefix is the prefix of a link's secret.
const SharePrefix = "tgv_"

// SharedPath is the path of shared links, followed by the secret.
const SharedPath = "/shared/"

func (a *API) shares() {
	const tag, path = "Share links", "/v1/owners/{owner}/shares"
	shares := resource[catalog.Share, Share]{
		find: named[catalog.Share](catalog.KindShare, "share_id"),
		show: func(_ *Call, s *catalog.Share) Share {
			return Share{
				ID: s.ID, PackageID: s.PackageID, SegmentID: s.SegmentID, AllPackages: s.AllPackages, Query: s.Query,
				Installations: s.Installations, PublicCounts: s.PublicCounts, CreatedAt: Time(s.CreatedAt),
			}
		},
		put: func(s *catalog.Share) catalog.Op { return catalog.Op{Share: s} },
	}

	list(a, shares, operation{subject: ofOwner, path: path, id: "getShares", summary: "List share links, which show statistics without signing in", tag: tag, ours: true},
		func(c *Call) iter.Seq[*catalog.Share] { return c.view.SharesOf(c.owner) })

	createSecret(a, shares, operation{subject: ofOwner, path: path, id: "createShare", summary: "Create a share link for the statistics of all packages, one package or a saved filter", tag: tag, ours: true}, SharePrefix,
		func(c *Call, id, hash string, b *struct {
			PackageID     string `json:"package_id,omitempty" doc:"Exactly one of package_id, segment_id and all_packages is set"`
			SegmentID     string `json:"segment_id,omitempty"`
			AllPackages   bool   `json:"all_packages,omitempty" doc:"Show all of the owner's packages with their names, including future ones"`
			Query         string `json:"query,omitempty" doc:"Filters that narrow a link to a package or to all packages, as in a saved filter: country=DE&client!=pip"`
			Installations *bool  `json:"installations,omitempty" doc:"Also show active installations. Default: true"`
			PublicCounts  bool   `json:"public_counts,omitempty" doc:"Also show the downloads that other services have counted, with the names of their sources. Default: false"`
		},
		) (*catalog.Share, error) {
			query, _, err := c.filterReader().Segment(b.Query, true) // an ignored parameter would make the link show more
			if err != nil {
				return nil, invalidParameter("query", err.Error())
			}

			s := &catalog.Share{ID: id, Owner: c.owner, PackageID: b.PackageID, SegmentID: b.SegmentID, AllPackages: b.AllPackages, Query: query, Hash: hash}
			s.Installations = b.Installations == nil || *b.Installations
			s.PublicCounts = b.PublicCounts
			return s, nil
		},
		func(s *Share, secret string) { s.Path = SharedPath + secret })

	change := operation{subject: ofOwner, method: http.MethodPut, path: path + "/{share_id}", id: "updateShare", summary: "Choose whether a share link shows active installations and public counts", tag: tag, ours: true}
	update(a, shares, change, func(_ *Call, s *catalog.Share, b *struct {
		Installations *bool `json:"installations,omitempty" doc:"Also show active installations. Default: unchanged"`
		PublicCounts  *bool `json:"public_counts,omitempty" doc:"Also show the downloads that other services have counted. Default: unchanged"`
	},
	) ([]catalog.Op, error) {
		if b.Installations != nil {
			s.Installations = *b.Installations
		}
		if b.PublicCounts != nil {
			s.PublicCounts = *b.PublicCounts
		}
		return nil, nil
	})

	remove(a, shares, operation{subject: ofOwner, path: path + "/{share_id}", id: "deleteShare", summary: "Revoke a share link", tag: tag, ours: true})
}
