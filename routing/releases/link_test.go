package releases

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLinksToOtherHostsAreFollowed(t *testing.T) {
	const project, bucket = Project("https://gitlab.test/acme/rocket/-"), "https://bucket.test/a?signed"
	l := newLeader(t, routes["GitLab"])
	err := l.opts.Store.Save(t.Context(), 1, project.secretName(), &List{Marked: "cli/v1.1", Releases: []Release{
		{Tag: "cli/v1.1", Files: []File{{Name: "bin/a", URL: bucket}, {Name: "b"}}},
		{Tag: "v1.0", Gone: true, Files: []File{{Name: "a", URL: bucket}}},
	}})
	require.NoError(t, err)

	for location, want := range map[string]string{
		project.Page() + "/cli%2Fv1.1/downloads/bin/a":                  bucket,
		project.Page() + "/permalink/latest/downloads/bin/a":            bucket,
		project.Page() + "/cli%2Fv1.1/downloads/b":                      "",
		project.Page() + "/v1.0/downloads/a":                            "",
		project.Page() + "/v2.0/downloads/a":                            "",
		"https://gitlab.test/acme/other/-/releases/v1.0/downloads/a":    "",
		"https://github.com/acme/rocket/releases/download/cli/v1.1/bin": "",
	} {
		if got, want := l.lists.FollowLink(l.known(0).Package, location), cmp.Or(want, location); got != want {
			t.Errorf("%s: got %s, want %s", location, got, want)
		}
	}
}

func TestTheFirstDownloadAsksForTheReleasesOfItsOwnProject(t *testing.T) {
	const project, bucket = Project("https://gitlab.test/acme/rocket/-"), "https://bucket.test/a"
	l := newLeader(t, routes["GitLab"])

	var asked []Project
	lists := NewLists(l.opts.Store, func(ctx context.Context, q Question) (time.Duration, error) {
		asked = append(asked, q.Project)
		list := &List{Releases: []Release{{Tag: "v1.0", Files: []File{{Name: "a", URL: bucket}}}}}
		return interval, l.opts.Store.Save(ctx, 1, q.Project.secretName(), list)
	})

	p := l.known(0).Package
	lists.FollowLink(p, "https://gitlab.test/acme/other/-/releases/v1.0/downloads/a")
	require.Equal(t, bucket, lists.FollowLink(p, project.Page()+"/v1.0/downloads/a"))
	require.Equal(t, []Project{project}, asked)
}
