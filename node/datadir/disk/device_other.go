//go:build !unix

package disk

// deviceOf always fails, because nodes don't run on these systems.
func deviceOf(string) (device string, ok bool) { return "", false }
