package config

import (
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
)

// expand replaces $NAME and ${NAME} in the address of a listener with environment variables. Hosting
// platforms pass the port in one, and the container image has no shell that could do this.
func (v *validator) expand(field, value string) (expanded string, ok bool) {
	ok = true
	expanded = os.Expand(value, func(name string) string {
		text := strings.TrimSpace(os.Getenv(name))
		if text == "" {
			v.wrong(field, value, fmt.Sprintf("the environment variable %s is not set; set it, or write the address without it, such as :8080", name))
			ok = false
		}
		return text
	})
	return expanded, ok
}

// unusedPort warns if a hosting platform seems to expect the node on a port where it doesn't listen.
func (v *validator) unusedPort() {
	port := strings.TrimSpace(os.Getenv("PORT"))
	isUsed := slices.ContainsFunc(v.listeners, func(address string) bool {
		_, used, _ := net.SplitHostPort(address)
		return used == port
	})
	if goodPort(port) && !isUsed {
		v.warnings = append(v.warnings, fmt.Errorf("PORT is %s, but nothing listens there; if your platform sends requests to that port, set --gateway-listen ':$PORT'", port))
	}
}
