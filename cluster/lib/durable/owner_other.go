//go:build !unix

package durable

// GiveToOwner does nothing, because no node runs on this system.
func GiveToOwner(_, _ string) error { return nil }
