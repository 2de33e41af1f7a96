package routing_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/routingtest"
)

func TestRequiredOptions(t *testing.T) {
	complete := routingtest.Options(t, tableOf(t, testCatalog()))
	g, err := routing.New(complete)
	require.NoError(t, err)
	for target, want := range map[string]int{"/plain": 302, "/safe/a": 302, "/ping/1": 200, "/simple/onlypy/": 404} {
		if res := send(t, g, "GET", target, "", ownHost); res.StatusCode != want {
			t.Errorf("%s: got status %d, want %d", target, res.StatusCode, want)
		}
	}

	var already prometheus.AlreadyRegisteredError
	if _, err := routing.New(complete); !errors.As(err, &already) {
		t.Errorf("metrics registered twice: got error %v, want AlreadyRegisteredError", err)
	}

	// The complete options set what is required, and nothing else.
	for i := range reflect.TypeFor[routing.Options]().NumField() {
		opts := complete
		field := reflect.ValueOf(&opts).Elem().Field(i)
		if field.IsZero() {
			continue
		}
		field.SetZero()

		name := reflect.TypeFor[routing.Options]().Field(i).Name
		_, err := routing.New(opts)
		assert.EqualError(t, err, "routing: missing options: "+name, "without %s", name)
	}
}
