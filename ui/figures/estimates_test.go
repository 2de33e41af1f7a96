package figures

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/sheet"
)

func TestPagesAndFilesKnowEachSizeOfTheAPI(t *testing.T) {
	field, _ := reflect.TypeFor[report.Estimates]().FieldByName("Size")
	for size := range strings.SplitSeq(field.Tag.Get("enum"), ",") {
		assert.NotEmpty(t, sizeLabels[size], "label of the size %q on pages", size)
		assert.Equal(t, size, string(sheet.Text(size)), "the size in files")
	}
}
