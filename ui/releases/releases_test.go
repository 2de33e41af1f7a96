package releases

import (
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"testing"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/ranking"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
	"github.com/tallygate/tallygate/ui/figures"
	"github.com/tallygate/tallygate/ui/page"
)

func TestRowsAddUpTheWeeksOfAllTags(t *testing.T) {
	s := &Pages{Site: page.New(page.Options{}, nil, nil)}
	weeks := []report.ValueSeries{{Key: "1.2.0", Counts: []int64{1, 20}}, {Key: "1.3.0", Counts: []int64{50, 0}}, {Key: "1.2.0-alpine", Counts: []int64{9, 0, 5}}}
	want := make([]int64, ranking.MinWeeks)
	copy(want, []int64{10, 20, 5})
	got := s.row(&catalog.Package{Type: catalog.Docker}, withdraw.Release{Version: "1.2.0", Pre: true}, nil, weeks)
	if !reflect.DeepEqual(got.Spark, figures.NewSpark(want)) || !got.Pre || got.Who != "" {
		t.Errorf("got %+v, want a pre-release with the counts %v", got, want)
	}
}

func TestFormsKeepCorrectionsThatTheyLack(t *testing.T) {
	before := &catalog.Installer{Files: map[string]string{"darwin/arm64": "kept", "darwin/amd64": "cleared"}}
	got := readInstaller(&http.Request{PostForm: url.Values{"darwin/amd64": {""}, "main": {"on"}}}, before)
	if !maps.Equal(got.Files, map[string]string{"darwin/arm64": "kept"}) || !*got.Main || before.Files["darwin/amd64"] != "cleared" {
		t.Errorf("got %+v from %+v", got, before)
	}
}
