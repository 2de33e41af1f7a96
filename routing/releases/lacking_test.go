package releases

import "testing"

func TestVersionInTheNumberOfADistributionMakesNoFileLacking(t *testing.T) {
	release := func(version string) Release {
		return Release{Tag: "v" + version, Files: []File{{Name: "rocket_" + version + "_ubuntu22.04.deb"}, {Name: "rocket_" + version + "_deb12.deb"}}}
	}

	l := &List{Releases: []Release{release("3.0"), release("2.0")}}
	if before, names := l.Lacking(&l.Releases[0]); before == nil || len(names) > 0 {
		t.Errorf("3.0 lacks %q of %v", names, before)
	}
}
