package config

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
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

const variablePrefix = "TALLYGATE_"

// foreignVariable matches the names, without the prefix, of variables that aren't meant as settings: the variables that
// Kubernetes sets for services named tallygate or tallygate-…, the variables for tests, and the version in a deployment.
var foreignVariable = regexp.MustCompile(`(^|_)(PORT$|PORT_[0-9]+_|SERVICE_HOST$|SERVICE_PORT_)|^(E2E|TEST)_|^VERSION$`)

// MistypedVariables returns a warning for each environment variable that no command of app reads, and whose name resembles the
// variable for one of command's settings.
func MistypedVariables(app *kong.Application, command *kong.Node) (warnings []error) {
	settings := append(variablesOf(command), "ADMIN_TOKEN")
	known := slices.Concat(variablesOf(app.Node), settings, []string{"PASSPHRASE"})

	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		fullName, _, _ := strings.Cut(variable, "=")
		name, isOurs := strings.CutPrefix(fullName, variablePrefix)
		if !isOurs || slices.Contains(known, name) || foreignVariable.MatchString(name) {
			continue
		}
		if meant := closest(strings.ToUpper(name), settings); meant != "" {
			warnings = append(warnings, fmt.Errorf("unknown variable %s is ignored (did you mean %s?)", fullName, variablePrefix+meant))
		}
	}
	return warnings
}

// variablesOf returns the names, without the prefix, of the variables of a command and its subcommands.
func variablesOf(command *kong.Node) (names []string) {
	for _, flag := range command.Flags {
		for _, variable := range flag.Envs {
			names = append(names, strings.TrimPrefix(variable, variablePrefix))
		}
	}
	for _, child := range command.Children {
		names = append(names, variablesOf(child)...)
	}
	return names
}
