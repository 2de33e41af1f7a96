package operate

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/ui/page"
)

func TestBarsNeedDistinctNames(t *testing.T) {
	for types, rows := range map[string]string{"INTEGER VARCHAR BIGINT": "2025,a,1 2026,a,2", "DATE BIGINT": "2026-03-02,1 2026-03-09,2"} {
		if newColumnChart(resultOf(types, rows)) != nil {
			t.Errorf("%s has bars", rows)
		}
	}
}

func TestANullBarIsNotZero(t *testing.T) {
	c := newColumnChart(resultOf("VARCHAR BIGINT", "a,3 b,NULL"))
	assert.Equal(t, "b: NULL", c.Columns[1].Title, "title of the second bar")
}

func TestOnlyExtremeNumbersHaveExponents(t *testing.T) {
	result := resultOf("DOUBLE FLOAT DOUBLE DOUBLE VARCHAR", "7.654321e+06,-2.5e-05,1e+30,NULL,1e+06")
	expandExponents(result)
	got := slicesx.Map(result.Rows[0], cellLabel)
	assert.Equal(t, []string{"7654321", "-0.000025", "1e+30", "NULL", "1e+06"}, got)
}

func TestErrorsAreSplitAtTheExcerpt(t *testing.T) {
	for message, excerpt := range map[string]string{"Use IN.": "", "No such column.\n\n": "LINE 1: x\n        ^"} {
		r := sqlResult{Detail: message + excerpt}
		assert.Equal(t, message, r.Message(), "Message")
		assert.Equal(t, excerpt, r.Excerpt(), "Excerpt")
	}
}

func TestOnlyClustersHaveAnExampleAboutNodes(t *testing.T) {
	for _, single := range []bool{true, false} {
		has := slices.ContainsFunc(sqlExamples(page.Terms{Single: single}), func(e sql.Example) bool { return e.Name == "Events per node" })
		if has == single {
			t.Errorf("single server: %t, example: %t", single, has)
		}
	}
}
