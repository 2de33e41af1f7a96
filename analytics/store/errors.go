package store

import (
	"fmt"
	"strings"
)

// fileError wraps err with the failed step and the file's name, and returns nil if err is nil. It omits the name if err contains
// it already, as errors from package os and some from DuckDB do.
func fileError(step, file string, err error) error {
	switch {
	case err == nil:
		return nil
	case strings.Contains(err.Error(), file):
		return fmt.Errorf("%s: %w", step, err)
	default:
		return fmt.Errorf("%s %s: %w", step, file, err)
	}
}
