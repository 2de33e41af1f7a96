package harness

import (
	"slices"
	"strings"
)

// listFlags are the flags of `tallygate run` that can be repeated.
var listFlags = []string{
	"acme-directory", "credential-helper", "dns-caa", "dns-countries", "dns-regions", "dns-resolver", "join", "proxy-protocol",
	"public-address", "trusted-proxies",
}

// withoutOverridden returns the flags of `tallygate run` without those that a later flag overrides. Tests add their own flags to
// shared ones, and a node refuses two values for one setting.
func withoutOverridden(args []string) (kept []string) {
	isOverridden := false
	for i, arg := range args {
		if name := flagName(arg); name != "" {
			isRepeated := slices.ContainsFunc(args[i+1:], func(later string) bool { return flagName(later) == name })
			isOverridden = isRepeated && !slices.Contains(listFlags, name)
		}
		if !isOverridden {
			kept = append(kept, arg)
		}
	}
	return kept
}

// flagName returns NAME for --NAME, --NAME=VALUE and --no-NAME, and "" for a value.
func flagName(arg string) string {
	flag, ok := strings.CutPrefix(arg, "--")
	if !ok {
		return ""
	}

	name, _, _ := strings.Cut(flag, "=")
	return strings.TrimPrefix(name, "no-")
}
