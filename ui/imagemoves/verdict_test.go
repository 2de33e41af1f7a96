package imagemoves

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/tools/imagemove"
)

func TestVerdictsInWords(t *testing.T) {
	const copyIt, edit = "How to copy it", "Edit the image"
	for _, c := range []struct {
		verdict      imagemove.Verdict
		text, action string
	}{
		{imagemove.Verdict{}, "exists; no tag in use", ""},
		{imagemove.Verdict{Found: 1, Uncompared: 1}, "its only tagThe content of 1 tag couldn’t be compared with Docker Hub.", ""},
		{imagemove.Verdict{Found: 2, Digests: []string{"sha256:a"}}, "all 2 tagsquay.io lacks 1 digest", copyIt},
		{imagemove.Verdict{Obstacle: imagemove.NoImage}, "quay.io has no image inc/app.", copyIt},
		{imagemove.Verdict{Obstacle: imagemove.NoTags, Tags: strings.Fields("a b c d e"), Has: strings.Fields("v w x y")}, "no tag a, b, c, d or 1 more. It has v, w, x and y.", copyIt},
		{imagemove.Verdict{Obstacle: imagemove.NoTags, Tags: []string{"a"}, Has: strings.Fields("v w x y z"), Err: io.EOF}, "no tag a. Docker Hub can’t be checked", copyIt},
		{imagemove.Verdict{Obstacle: imagemove.OtherContent, Tags: []string{"a"}}, "quay.io has a different digest for a than Docker Hub", copyIt},
		{imagemove.Verdict{Obstacle: imagemove.NoPlatforms, Tags: []string{"a"}}, "quay.io lacks the images of some platforms of a", copyIt},
		{imagemove.Verdict{Obstacle: imagemove.NotPublic}, "quay.io denies access", copyIt},
		{imagemove.Verdict{Obstacle: imagemove.NoPassword}, "--registry quay.io --owner acme --username NAME --password-stdin --serve-private", "Enter a password"},
		{imagemove.Verdict{Obstacle: imagemove.Limited}, "the rate limit of quay.io", ""},
		{imagemove.Verdict{Obstacle: imagemove.Unreachable, Err: errors.New("the registry of this image is down")}, "Not checked. The new registry is down.", ""},
		{imagemove.Verdict{Obstacle: imagemove.OutOfTime}, "Not checked in time", ""},
		{imagemove.Verdict{Obstacle: imagemove.TooManyTags}, "or more of its tags", edit},
		{imagemove.Verdict{Obstacle: imagemove.Copies}, "failover registries or mirrors", edit},
	} {
		c.verdict.Package = &catalog.Package{Owner: "acme", Image: &catalog.Image{Registry: "docker.io", Repository: "acme/app"}}
		c.verdict.Moved = &catalog.Package{Image: &catalog.Image{Registry: "quay.io", Repository: "inc/app", PrivatePulls: catalog.PrivatePulls{ServeStored: true}}}
		r := describe(c.verdict)
		got := r.Text + r.Warning + r.Command.Text
		assert.Contains(t, got, c.text, "text for the obstacle %q", c.verdict.Obstacle)
		assert.Equal(t, c.action, r.Action, "action for the obstacle %q", c.verdict.Obstacle)
	}
}
