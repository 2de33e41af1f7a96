package config

// diskSize returns 0 for an unknown size. No node runs on Windows.
func diskSize(string) int64 { return 0 }
