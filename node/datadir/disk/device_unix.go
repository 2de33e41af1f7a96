//go:build unix

package disk

import (
	"fmt"
	"syscall"
)

func deviceOf(path string) (device string, ok bool) {
	var stat syscall.Stat_t
	err := syscall.Stat(path, &stat)
	return fmt.Sprint(stat.Dev), err == nil // the type of Dev differs between systems
}
