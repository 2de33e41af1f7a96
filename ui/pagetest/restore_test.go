package pagetest

import (
	"testing"

	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestFirstPagesOfAnEmptyNodeMentionRestoring(t *testing.T) {
	const hint = "Restore a backup"
	empty, used := open(t, with(withSteps, bare)).as(fake.Operator), open(t, withSteps).as(fake.Operator)
	for _, path := range []string{"/setup/account", "/setup", "/"} {
		equal(t, "link on "+path, empty.see(path).link(hint), "/manual/reference/backups#restore")
		used.see(path).lacks(hint)
	}

	empty.as(fake.Member).see("/").lacks(hint)
}
