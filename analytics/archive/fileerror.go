package archive

import (
	"fmt"
	"strings"
)

// fileError adds the failed step and the file name to an error, because a bucket may say only "Access Denied". It returns err
// unchanged if err is nil or already names the file, as most file system errors do.
func fileError(step, name string, err error) error {
	if err == nil || strings.Contains(err.Error(), name) {
		return err
	}
	return fmt.Errorf("%s %s: %w", step, name, err)
}
