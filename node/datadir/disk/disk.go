// Package disk identifies file systems, so that a node can detect a backup that was saved on the same disk as its data.
// Comparing paths isn't enough: the backup command may run on another machine, or outside the node's container.
package disk

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"slices"
	"strings"
)

// ID identifies the file system of an existing path. The ID is unique across machines, and valid until the next reboot. It is
// "" if the file system is unknown. Compare IDs with [Among].
func ID(path string) string {
	device, ok := deviceOf(path)
	if !ok {
		return ""
	}

	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return encode(device, string(boot), installation())
}

// installation identifies the installed system.
func installation() string {
	if id, _ := os.ReadFile("/etc/machine-id"); len(id) > 0 {
		return string(id)
	}
	name, _ := os.Hostname()
	return name
}

// encode returns an ID with two parts: the device hashed with the boot ID, and the device hashed with the installed system. The
// boot ID identifies a machine better: containers share it with their host, and servers made from one image don't share it. But
// it exists only on Linux, and a systemd unit can hide it with ProcSubset=pid.
func encode(device, boot, system string) string {
	on := func(machine string) string {
		if machine == "" {
			return ""
		}
		sum := sha256.Sum256([]byte("tallygate disk " + device + " " + machine))
		return hex.EncodeToString(sum[:12])
	}
	return on(boot) + "." + on(system)
}

// Among reports whether one of ids is the same file system as id.
func Among(ids []string, id string) bool {
	boot, system, _ := strings.Cut(id, ".")
	return slices.ContainsFunc(ids, func(other string) bool {
		otherBoot, otherSystem, _ := strings.Cut(other, ".")
		if boot != "" && otherBoot != "" {
			return boot == otherBoot
		}
		return system != "" && system == otherSystem
	})
}
