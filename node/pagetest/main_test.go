// Package pagetest tests the pages of package ui as a node serves them: with the real API, catalog and
// access control. Package fake has samples of the rest.
package pagetest

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }
