package pagetest

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/node/pagetest/fake"
)

func TestSharePackageWithUsers(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	d := s.page("/packages/acme/docker/server?tab=settings", http.StatusOK)
	link := ""
	for _, a := range d.all("a") {
		if strings.HasPrefix(attr(a, "href"), "/packages/access") {
			link = attr(a, "href")
		}
	}
	if link == "" {
		t.Fatal("no link to the access page")
	}
	if d := s.page(link, http.StatusOK); !d.says("kim") {
		t.Error("users with access aren't listed")
	}
	id := strings.TrimPrefix(link, "/packages/access?package=")
	if d := s.send("/packages/access", url.Values{"package": {id}, "member": {"Kim"}, "role": {"admin"}}); d.text("h1") != "Access" || len(d.all("#refused")) > 0 {
		t.Error("granting access was refused")
	}
	if d := s.send("/packages/access", url.Values{"package": {id}, "member": {"nobody"}, "role": {"admin"}}); len(d.all("#refused")) == 0 {
		t.Error("access was granted to a user who doesn't exist")
	}
	if d := s.send("/packages/access/remove", url.Values{"package": {id}, "member": {"kim"}}); len(d.all("#refused")) > 0 {
		t.Error("removing access was refused")
	}
}
