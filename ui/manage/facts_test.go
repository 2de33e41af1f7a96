package manage

import (
	"slices"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

func TestDifferencesHaveTheKeysOfBothVersionsButNoHashes(t *testing.T) {
	saved := &catalog.Package{Name: "pings", Events: &catalog.EventAccess{Restricted: true, TokenHashes: []string{"abc", "def"}}}
	edited := &catalog.Package{Name: "pings", Routes: []catalog.Route{{IncomingPath: "/a", OutgoingURL: new("https://x.example"), RedirectStatus: 301}}}

	want := []page.Difference{{Label: "Accepted tokens", Now: "2"}, {Label: "Routes", Yours: "[/a]: https://x.example\n[/a].redirect_status: 301"}}
	if got := differences(factsOf(saved, edited)); !slices.Equal(got, want) {
		t.Errorf("differences (label, saved value, edited value): got %q, want %q", got, want)
	}
}

func TestAFormIsRecognizedInThePackageThatItBroughtBack(t *testing.T) {
	sent := &catalog.Package{ID: "new", Name: "glider", Installer: &catalog.Installer{}}
	saved := &catalog.Package{
		ID: "old", Name: "glider", Installer: &catalog.Installer{Main: new(true)},
		Notes: []catalog.Note{{Text: "Talk"}}, Withdrawn: []catalog.Withdrawal{{Version: "1.0"}},
	}
	if !isCreatedFrom(saved, sent) {
		t.Error("the same form isn't recognized")
	}

	sent.Apt = true
	if isCreatedFrom(saved, sent) {
		t.Error("a form with another setting is taken for the same")
	}
}
