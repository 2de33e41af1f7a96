// Package pagetest tests the pages of package ui as a node serves them: with the real API, catalog and
// access control. Package fake has samples of the rest.
package pagetest

import (
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(withBrowser{m}) }

// withBrowser stops the browser after the tests.
type withBrowser struct{ *testing.M }

func (m withBrowser) Run() int {
	defer func() { stopBrowser() }()
	return m.M.Run()
}
