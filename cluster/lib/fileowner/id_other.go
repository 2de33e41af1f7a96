//go:build !unix

package fileowner

func idOf(string) (id int, ok bool) { return 0, false }
