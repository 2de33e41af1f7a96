//go:build unix

package fileowner

import "syscall"

func idOf(path string) (id int, ok bool) {
	var stat syscall.Stat_t
	err := syscall.Stat(path, &stat)
	return int(stat.Uid), err == nil
}
