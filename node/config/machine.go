package config

const mostSpoolBytes = 10_000_000_000

// spoolShare returns the default of --spool-max-bytes: a quarter of the disk.
func spoolShare(disk int64) int64 {
	if disk <= 0 {
		return mostSpoolBytes
	}
	return min(max(disk/4, leastSpoolBytes), mostSpoolBytes)
}
